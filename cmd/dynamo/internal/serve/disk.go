package serve

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// defaultDataVariable names the data directory if no setting does. The image sets it to its volume.
const defaultDataVariable = cli.EnvPrefix + "DEFAULT_DATA"

// useDefaultData gives the node this data directory, unless it has one. isFromFile says that neither a flag nor a variable has set it.
func (s *nodeSettings) useDefaultData(dir string, isFromFile bool) error {
	chosen := s.config.StoragePath
	if chosen == "" {
		s.config.StoragePath = dir
		return nil
	}
	if dir == "" || !isFromFile || s.config.StorageEngine == "memory" {
		return nil
	}
	// Earlier images have ignored the file's directory. The node would start empty there, and leave its data behind.
	if owner := storage.NodeOf(dir); owner != "" && string(owner) == s.id && storage.NodeOf(chosen) == "" {
		return fmt.Errorf("data is %s in the settings file, but the data of node %s is in %s; move its files to %s, or remove data from the file",
			chosen, owner, dir, chosen)
	}
	return nil
}

// diskBytes returns the size of the file system that has or will have a directory, or 0 if it is not known.
func diskBytes(dir string) int64 {
	for dir = cmp.Or(dir, "dynamo-data"); ; dir = filepath.Dir(dir) {
		if usage, err := vfs.OS().GetDiskUsage(dir); err == nil || dir == filepath.Dir(dir) {
			return int64(usage.TotalBytes)
		}
	}
}

// sizeHints raises the limit for hints to its share of the disk. A limit that was set remains.
func (s *nodeSettings) sizeHints(disk int64) {
	if !s.given["max-hint-bytes"] && s.config.StorageEngine != "memory" {
		s.config.MaxHintBytes = max(s.config.MaxHintBytes, disk/settings.HintShare)
	}
}
