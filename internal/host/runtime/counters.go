package runtime

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// countWait is the maximum time that Counters waits for the loops. A loop that waits for its
// disk must not block the metrics that show this. Counters then uses the loop's previous
// numbers.
const countWait = 500 * time.Millisecond

// refused counts the requests that were refused before they reached a loop.
type refused struct {
	requests [clientop.Ops][contract.Codes]atomic.Uint64
	peers    atomic.Uint64 // requests of peers
	expired  atomic.Uint64 // client requests that had timed out or were abandoned before they started
}

func (r *refused) count(op clientop.Op, code contract.Code) { r.requests[op][code].Add(1) }

// add adds the counts to those of the loops.
func (r *refused) add(to *telemetry.Counters) {
	for op := range r.requests {
		for code := range r.requests[op] {
			n := r.requests[op][code].Load()
			to.Requests[op][code] += n
			if contract.Code(code) == contract.CodeOverloaded {
				to.Limits[telemetry.LimitClients] += n
			}
		}
	}
	to.Limits[telemetry.LimitPeers] += r.peers.Load()
	to.ExpiredRequests += r.expired.Load()
}

// Counters returns the counters of the node's machines and queues since the start. Each loop
// copies its own counters between two steps.
func (r *Runtime) Counters() telemetry.Counters {
	r.counts.Lock()
	defer r.counts.Unlock()
	loops := r.allLoops()
	copied := make(chan struct{}, len(loops)+1)
	waits := 0
	if r.countKeys(copied) {
		waits++
	}
	for _, l := range loops {
		if !l.copying.Swap(true) && l.do(func(core.Now, *core.Out) { l.copyCounters(copied) }) {
			waits++
		}
	}
	limit := time.NewTimer(countWait)
	defer limit.Stop()
	for ; waits > 0; waits-- {
		select {
		case <-copied:
		case <-limit.C:
			waits = 1
		case <-r.stop:
			waits = 1
		}
	}
	var sum telemetry.Counters
	for _, l := range loops {
		if c := l.counters.Load(); c != nil {
			sum.Add(c)
		}
	}
	r.refused.add(&sum)
	sum.Keys = r.keys.of(0).Keys
	return sum
}

// ShardCounters returns the counters of the shards and of refused requests, or nil if the node stops. Unlike Counters it
// does not read the disk, and it waits for all shards, so no number is old.
func (r *Runtime) ShardCounters() *telemetry.Counters {
	sum := new(telemetry.Counters)
	for _, l := range r.shards {
		copied := make(chan *telemetry.Counters, 1)
		if !l.do(func(core.Now, *core.Out) { copied <- l.count() }) {
			return nil
		}
		select {
		case c := <-copied:
			sum.Add(c)
		case <-r.stop:
			return nil
		}
	}
	r.refused.add(sum)
	return sum
}

// count returns a copy of the loop's counters.
func (l *loop) count() *telemetry.Counters {
	c := &telemetry.Counters{Durations: l.durations, Drains: l.drains}
	l.machine.Count(c)
	return c
}

// copyCounters copies the loop's counters for other goroutines, and then sends to done.
func (l *loop) copyCounters(done chan<- struct{}) {
	l.counters.Store(l.count())
	l.copying.Store(false)
	done <- struct{}{}
}

// allLoops returns the loops of the shards, followed by the control loop.
func (r *Runtime) allLoops() []*loop {
	return append(slices.Clip(r.shards), r.control)
}

// Queued has the numbers of requests that wait for the loops.
type Queued struct {
	Clients, Peers           int // in all loops together
	MostClients, MostPeers   int // the highest number in one loop, without reads of rows, which have another limit
	ClientsLimit, PeersLimit int // of each loop
}

// Queued returns how many requests wait for the loops now.
func (r *Runtime) Queued() Queued {
	q := Queued{ClientsLimit: maxClients, PeersLimit: maxPeers}
	for _, l := range r.allLoops() {
		n, rows := l.queue.lengths()
		q.Clients += n.clients + rows.clients
		q.Peers += n.peers + rows.peers
		q.MostClients, q.MostPeers = max(q.MostClients, n.clients), max(q.MostPeers, n.peers)
	}
	return q
}
