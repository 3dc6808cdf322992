package batch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

// RemovalMemory returns for how long after a write the owners of a key certainly keep its record, even if the value is gone.
func RemovalMemory(database uint8) time.Duration {
	if database >= core.FirstCacheDatabase { // another node may have a limit for it
		return core.MinCacheTombstoneAge
	}
	return 2 * id.MaxMessageAge // a record stays for a minute longer, which leaves a margin for the drift of clocks
}

// NeedsAttempt reports whether the job runs in an Across, and not in the Queue of its key. The write of a Queue only has the condition
// that the key is missing, which also holds if it was created and deleted after the read.
func (j *Job) NeedsAttempt() bool { return len(j.Others) > 0 || j.WatchesMissing }

// KeepWatching reads the watched keys that are missing again and again, before their owners can forget a write. So a WATCH lasts until
// the caller calls stop, unless these reads fail.
func (r *Runner) KeepWatching(database uint8, connection clientop.Connection, watches []*onekey.Watch) (stop func()) {
	if !slices.ContainsFunc(watches, (*onekey.Watch).IsMissing) {
		return func() {}
	}
	ctx, stop := context.WithCancel(context.Background())
	r.running.Go(func() {
		memory, least := RemovalMemory(database), time.Duration(0)
		for {
			open, until := openWatches(watches, r.now().Mono)
			if len(open) == 0 {
				return
			}
			select {
			case <-time.After(max(until-r.now().Mono-memory*2/3, least)):
			case <-ctx.Done():
				return
			case <-r.stopped:
				return
			}
			r.renew(database, connection, open) //nolint:contextcheck // jobs of other clients share its requests, so stop must not cancel them
			least = memory / 8                  // a watch is still due if its read has failed, or its key has changed
		}
	})
	return stop
}

// openWatches returns the watches of missing keys that can still be renewed, and the earliest of their limits.
func openWatches(watches []*onekey.Watch, now time.Duration) (open []*onekey.Watch, until time.Duration) {
	until = core.Never
	for _, w := range watches {
		if w.IsMissing() && now < w.Until() {
			open = append(open, w)
			until = min(until, w.Until())
		}
	}
	return open, until
}

// renew reads the keys of some watches, and waits for the results.
func (r *Runner) renew(database uint8, connection clientop.Connection, watches []*onekey.Watch) {
	for some := range slices.Chunk(watches, maxStepsAtOnce) {
		var reads sync.WaitGroup
		var jobs []*Job
		for _, w := range some {
			reads.Add(1)
			jobs = append(jobs, &Job{Command: w.Renew(), Database: database, Connection: connection, Quick: true, Done: func(Result) { reads.Done() }})
		}
		r.Go(r.Add(jobs...))
		reads.Wait()
	}
}
