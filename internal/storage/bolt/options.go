package bolt

import (
	"errors"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Name is the engine's name in the configuration.
const Name = "bolt"

const (
	// fileName is the name of the file in the engine's folder.
	fileName = "data.bolt"
	// mapBytes is the address space that is reserved for the file. A larger file is
	// mapped again in steps of a gigabyte.
	mapBytes = 1 << 30
	// growBytes is the step in which the file grows. Each step needs a sync. It has
	// space for thousands of small writes.
	growBytes = 16 << 20
	// diskNeed is the space for that step, and for copied pages that fit into no gap of the file. A page can hold several large values.
	diskNeed = 4 * growBytes
)

// Options configure an engine. It always uses the file system of the operating system.
type Options struct {
	storage.Options
	Folder string // the engine's own folder
	Create bool   // make a new store; otherwise Folder must have one
	// MaxBytes is the largest size of the file. A commit that needs more stops the
	// engine. 0 means no limit.
	MaxBytes int
}

// Driver describes this engine for storage.Open.
func Driver() storage.Driver {
	return storage.Driver{
		Name:     Name,
		Durable:  true,
		CopyRoom: copyRoom,
		Check:    Check,
		Need:     diskNeed,
		Reuses:   true,
		Open: func(dir string, create bool, o storage.Options) (storage.Engine, error) {
			if o.FS != vfs.OS() {
				return nil, errors.New("bolt: only the operating system's file system is supported; use another engine on this one")
			}
			return Open(Options{Options: o, Folder: dir, Create: create})
		},
	}
}

// copyRoom estimates the largest size of the store while keys are written in order.
// When a page is split, one half is never filled again. A pair that is larger than a
// page wastes the rest of its last one.
func copyRoom(keys, bytes uint64) uint64 {
	const page = 4 << 10
	return min(bytes*5/2, bytes+2*page*keys) + 96*keys + 4*growBytes
}
