package serve

import (
	"cmp"
	"path/filepath"

	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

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
