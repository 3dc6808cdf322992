package wholenode

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

const (
	// A node compares its kept tables again after keptPause, and keptPauseFactor times as long as the comparison has taken.
	keptPause       = time.Second
	keptPauseFactor = 20
	// keptErrorPause is the time after which a comparison that has failed is repeated.
	keptErrorPause = time.Minute
	// keptStepBytes is how much a comparison reads between two pauses.
	keptStepBytes = 1 << 20
	// maxLoggedKeys limits the keys that the log names as examples.
	maxLoggedKeys = 10
)

// noteKept implements storage.Options.OnKept.
func (p *Parts) noteKept(k *storage.Kept) error {
	if k.Lost.Overlaps(kvstore.AllControl()) { // only a salvage discards these
		return errors.New("dynamo salvage was interrupted; run it again")
	}
	p.kept = k
	return nil
}

// keeper removes the kept tables of a node when its store has all their versions again.
type keeper struct {
	parts  *Parts
	logger *slog.Logger
	latest core.Kept // what the node was told
}

// run compares the tables with the store until they are removed, or ctx ends.
func (k *keeper) run(ctx context.Context) {
	for pause := keptPause; k.latest.State() != core.KeptNone; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		began := time.Now()
		err := k.compare(ctx)
		pause = keptPause + keptPauseFactor*time.Since(began)
		if err != nil && ctx.Err() == nil {
			k.logger.Error("cannot compare the kept tables with the store; if the error persists, use dynamo salvage", "error", err)
			pause = keptErrorPause
		}
	}
}

// compare compares once, unless the node still copies, and tells the node the result.
func (k *keeper) compare(ctx context.Context) error {
	p, status := k.parts, k.parts.Runtime.Status()
	if !node.MayCompareKept(&status) {
		return nil
	}
	var examples []string
	missing := 0
	result, err := node.CompareKept(p.Engine, paced(ctx, p.kept.Discarded), &status, time.Duration(time.Now().UnixNano()), func(key kvstore.Key) {
		if missing++; missing <= maxLoggedKeys {
			examples = append(examples, key.String())
		}
	})
	unchanged := k.latest.Compared && result.State() == k.latest.State() && slices.Equal(result.Missing, k.latest.Missing)
	if err != nil || unchanged {
		return err
	}
	if err := storage.Commit(p.Engine, kvstore.Sync); err != nil { // the comparison may have read records that are not durable
		return err
	}
	switch result.State() {
	case core.KeptNone:
		if err := p.kept.Remove(); err != nil {
			return err
		}
		k.logger.Info("the kept tables were removed")
	case core.KeptNeeded:
		k.logger.Error("the kept tables have data that the node could not copy again; stop the node and use dynamo salvage, or remove the folder to discard the data",
			"keys", missing, "key", examples, "guarded_keys", result.Guarded)
	case core.KeptWaiting:
	}
	k.latest = result
	p.Runtime.SetKept(result)
	return nil
}

// paced returns discarded records that are read at the default rate of background work, until ctx ends.
func paced(ctx context.Context, d kvstore.Discarded) kvstore.Discarded {
	bytes := 0
	return d.Through(func(key, value []byte) ([]byte, []byte, error) {
		if bytes += len(key) + len(value); bytes >= keptStepBytes {
			storage.AtRate(storage.DefaultBackgroundBytes).Step(bytes, ctx.Done())
			bytes = 0
		}
		return key, value, ctx.Err()
	})
}
