package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// keysPerLine is the number of keys between two lines of progress.
const keysPerLine = 1_000_000

// preload restores the keys that puts will not write. It sends them in the order of a backup.
func (m *moves) preload() error {
	keys := make([]kvstore.Key, max(0, m.keys-volumePuts))
	for i := range keys {
		keys[i] = kvstore.NewKey(keyOf(i))
	}
	return m.restoreKeys(keys)
}

// newValue returns a value of the kind and size that the load writes.
func (l load) newValue(rng *rand.Rand) []byte {
	if l.json {
		return bench.AppendSession(nil, l.size, rng)
	}
	b := make([]byte, l.size)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// restoreKeys restores keys with new values.
func (m *moves) restoreKeys(keys []kvstore.Key) error {
	if len(keys) == 0 {
		return nil
	}
	slices.SortFunc(keys, kvstore.Key.Compare)
	ctx, cancel := m.stepContext()
	defer cancel()
	status, err := m.cluster[0].Status(ctx)
	if err != nil {
		return err
	}
	nodes := backup.NewNodes(&status, m.cluster[0].Addr, nodehttp.Options{}, func(line string) { fmt.Fprintln(os.Stderr, line) })
	defer nodes.Close()
	rng, now := rand.New(rand.NewPCG(1, 1)), time.Now().UnixNano()
	records := func(yield func(backup.Record) bool) {
		for i, key := range keys {
			if i > 0 && i%keysPerLine == 0 {
				fmt.Fprintf(os.Stderr, "%d of %d keys are restored\n", i, len(keys))
			}
			if !yield(backup.Record{Key: key, Digest: 1, Values: []backup.Value{{Data: m.newValue(rng), Timestamp: now}}}) {
				return
			}
		}
	}
	done, err := backup.WriteRecords(ctx, &backup.RestoreOptions{Nodes: nodes, Progress: func(uint64, int64, int64) {}}, records)
	if err == nil && done.Written != uint64(len(keys)) {
		err = fmt.Errorf("only %d of %d keys were restored", done.Written, len(keys))
	}
	return err
}
