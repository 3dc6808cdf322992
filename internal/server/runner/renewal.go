package runner

import (
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Renewal keeps the WATCH of a connection valid. It reads the watched keys that are missing again and again, before their owners
// can forget a write. So a WATCH lasts until Stop, unless these reads fail.
type Renewal struct {
	runner     *Runner
	database   kvstore.Database
	connection clientop.Connection
	stopped    chan struct{}

	mu      sync.Mutex
	watches []*exec.Watch // never change; a renewal replaces them by copies, because a transaction may still use them
}

// KeepWatching starts the Renewal of some watches that have begun.
func (r *Runner) KeepWatching(database kvstore.Database, connection clientop.Connection, watches []*exec.Watch) *Renewal {
	n := &Renewal{runner: r, database: database, connection: connection, stopped: make(chan struct{}), watches: watches}
	if slices.ContainsFunc(watches, (*exec.Watch).IsMissing) {
		r.running.Go(n.run)
	}
	return n
}

// Watches returns the watches as the latest renewal has left them. The caller must not change them.
func (n *Renewal) Watches() []*exec.Watch {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.watches
}

// Stop ends the renewal. Call it once.
func (n *Renewal) Stop() { close(n.stopped) }

func (n *Renewal) run() {
	r := n.runner
	memory, least := schedule.RemovalMemory(n.database), time.Duration(0)
	for {
		open, until := openWatches(n.Watches(), r.now().Mono)
		if len(open) == 0 {
			return
		}
		select {
		case <-time.After(max(until-r.now().Mono-memory*2/3, least)):
		case <-n.stopped:
			return
		case <-r.stopped:
			return
		}
		for positions := range slices.Chunk(open, schedule.MaxStepsAtOnce) {
			n.renew(positions)
		}
		least = memory / 8 // a watch is still due if its read has failed, or its key has changed
	}
}

// openWatches returns the positions of the watches of missing keys that can still be renewed, and the earliest of their limits.
func openWatches(watches []*exec.Watch, now time.Duration) (positions []int, until time.Duration) {
	until = core.Never
	for i, w := range watches {
		if w.IsMissing() && now < w.Until() {
			positions = append(positions, i)
			until = min(until, w.Until())
		}
	}
	return positions, until
}

// renew reads the keys of the watches at some positions, and waits for the results.
func (n *Renewal) renew(positions []int) {
	watches := slices.Clone(n.Watches())
	var reads sync.WaitGroup
	var jobs []*schedule.Job
	for _, i := range positions {
		watches[i] = new(*watches[i])
		reads.Add(1)
		jobs = append(jobs, &schedule.Job{
			Command: watches[i].Renew(), Database: n.database, Connection: n.connection, Quick: true,
			Done: func(schedule.Result) { reads.Done() },
		})
	}
	n.runner.Go(n.runner.Add(jobs...))
	reads.Wait()

	n.mu.Lock()
	defer n.mu.Unlock()
	n.watches = watches
}
