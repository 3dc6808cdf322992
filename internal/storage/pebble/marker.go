package pebble

import (
	"strings"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// markerPrefix begins the names of pebble's marker files. These are empty, and their
// name contains the name of the current manifest or format.
const markerPrefix = "marker."

// markerFS syncs a directory before pebble creates a marker in it.
//
// Pebble creates a new manifest and its marker, and then syncs the directory once. If
// the file system does not keep the order of these changes, which the standard permits,
// a power cut can leave the marker without the manifest. Then the store could not be
// opened. New manifests are rare, so one more sync does not matter.
type markerFS struct{ vfs.FS }

// Create implements vfs.FS.
func (m markerFS) Create(name string, c vfs.Category) (vfs.File, error) {
	if strings.HasPrefix(m.PathBase(name), markerPrefix) {
		if err := vfs.SyncDir(m.FS, m.PathDir(name)); err != nil {
			return nil, err
		}
	}
	return m.FS.Create(name, c)
}

// Unwrap returns the underlying file system.
func (m markerFS) Unwrap() vfs.FS { return m.FS }
