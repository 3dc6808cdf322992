// Package salvage does the work of dynamo salvage: it puts what can be read of damaged tables back into the store of a
// stopped node. node.Salvage decides what becomes of each record. The package also reads data that a node has set aside.
package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/pebble"
)

// maxAttempts limits how often a salvage begins again because it meets a further damaged table.
const maxAttempts = 16

// Progress says how far a salvage is. It verifies tables first, and then reads records.
type Progress struct{ Verified, Tables, Records int }

// Result says what a salvage has done.
type Result struct {
	node.Salvaged
	Node   id.Node
	Folder string // has the damaged tables; empty: there were none
}

// Run salvages the data directory o.Dir. It removes no damaged table, and can be repeated after an error.
func Run(ctx context.Context, o storage.Options, progress func(Progress)) (r Result, err error) {
	for range maxAttempts {
		if err = r.attempt(ctx, o, progress); !errors.Is(err, storage.ErrReopen) {
			break
		}
	}
	return r, err
}

// attempt opens the store, which discards its damage, and restores the kept records.
func (r *Result) attempt(ctx context.Context, o storage.Options, progress func(Progress)) (err error) {
	var kept *storage.Kept
	o.Discard = r.discard
	o.OnKept = func(k *storage.Kept) error {
		kept = k
		return nil
	}
	o.Salvage = func(verified, tables int) error {
		progress(Progress{Verified: verified, Tables: tables})
		return ctx.Err()
	}
	dir, err := storage.HoldOffline(o, engines.Drivers()...)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, dir.Close()) }()
	r.Node = dir.Identity().Node
	e, err := open(dir)
	if err != nil {
		return err
	}
	if kept == nil {
		return e.Close()
	}
	records := 0
	err = r.on(e).Restore(kept.Through(func(key, value []byte) ([]byte, []byte, error) {
		records++
		progress(Progress{Records: records})
		return key, value, ctx.Err()
	}), &r.Salvaged)
	if err := cmp.Or(e.Close(), err); err != nil { // Close makes the records durable
		return err
	}
	r.Folder, err = kept.SetAside()
	return err
}

// open opens the engine of a directory, if it can be salvaged.
func open(dir *storage.Offline) (storage.Engine, error) {
	engine := dir.Identity().Engine
	if name, _ := storage.PlainName(engine); name != pebble.Name {
		return nil, fmt.Errorf("%s has the engine %s, and only pebble can be salvaged; dynamo doctor says what is damaged", dir.Path(), name)
	}
	if err := dir.Unlock(); err != nil {
		return nil, err
	}
	return dir.Open(engine)
}

// discard implements storage.Options.Discard.
func (r *Result) discard(e storage.Engine, damaged kvstore.Discarded) (kvstore.Lost, error) {
	lost, err := r.on(e).Discard(damaged)
	return lost, cmp.Or(err, storage.Commit(e, kvstore.Sync))
}

// on returns a salvage of an open engine.
func (r *Result) on(e storage.Engine) *node.Salvage {
	commit := func(batch ...kvstore.Write) error { return storage.Commit(e, kvstore.NoSync, batch...) }
	return &node.Salvage{Store: e, Commit: commit, Self: r.Node, Name: rand.Uint64() | 1}
}
