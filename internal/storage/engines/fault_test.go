//go:build long || race

package engines_test

import (
	"os"
	"strings"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/testkit/faultfs"
)

// faultCounter counts the operations that change a disk.
type faultCounter struct{ n atomic.Int64 }

// failFrom returns a file system whose changes fail from change number at on. Locking
// counts as a change, because it creates a file.
func (c *faultCounter) failFrom(fs vfs.FS, at int, err error) vfs.FS {
	return faultfs.Watch(fs, func(op faultfs.Op) error {
		changes := faultfs.Mutates(op) || strings.HasSuffix(op.Path, "LOCK")
		if !changes || c.n.Add(1) < int64(at) {
			return nil
		}
		return &os.PathError{Op: "write", Path: op.Path, Err: err}
	})
}

// reached reports whether there were at least that many changes.
func (c *faultCounter) reached(at int) bool { return c.n.Load() >= int64(at) }
