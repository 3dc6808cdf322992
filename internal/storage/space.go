package storage

import (
	"errors"
	"fmt"
	"syscall"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// ErrRoomUnknown is returned by Room if the storage has no limit, or if the system does
// not report its free space. Trying again does not help.
var ErrRoomUnknown = errors.New("the free space is unknown")

// Room returns how much space is left for an engine that Open has opened with these
// options. For a durable engine this is the free space of the file system, otherwise
// the rest of Options.MemoryBytes.
func Room(o Options, e Engine, drivers ...Driver) (kvstore.SpaceReport, error) {
	driver, err := o.driver(drivers)
	if err != nil {
		return kvstore.SpaceReport{}, err
	}
	if !driver.Durable {
		if o.MemoryBytes == 0 {
			return kvstore.SpaceReport{}, ErrRoomUnknown
		}
		stats := e.Stats()
		limit, taken := uint64(o.MemoryBytes), uint64(stats.MemoryBytes+stats.Headroom)
		return kvstore.SpaceReport{Left: limit - min(taken, limit), Total: limit, KeepsHeadroom: true}, nil
	}
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	usage, err := o.FS.GetDiskUsage(o.Dir)
	switch {
	case errors.Is(err, pebblevfs.ErrUnsupported), errors.Is(err, syscall.ENOSYS), err == nil && usage.TotalBytes == 0:
		return kvstore.SpaceReport{}, ErrRoomUnknown
	case err != nil:
		return kvstore.SpaceReport{}, fmt.Errorf("cannot get the free disk space of %s: %w", o.Dir, err)
	}
	report := kvstore.SpaceReport{Left: usage.AvailBytes, Total: usage.TotalBytes, Need: driver.Need}
	if driver.Reuses {
		stats := e.Stats()
		report.Reusable, report.FileBytes = uint64(stats.ReusableBytes), uint64(stats.DiskBytes)
	}
	return report, nil
}
