package runtime

import (
	"math"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// maxPrefetches limits the concurrent prefetches of clients, and separately those of background work. It is more than a
	// disk can do at once.
	maxPrefetches = 64

	// maxWaitingPrefetches is the number of waiting prefetches at which further requests are refused. A cloud volume needs
	// seconds for them.
	maxWaitingPrefetches = 16384

	// neverRefused replaces that limit where the caller has its own.
	neverRefused = math.MaxInt
)

// prefetcher keeps a slow disk from blocking the loops. A machine reads its store within a step, so a read from the disk would
// delay all requests of the shard. While reads are slow, each step therefore waits for its core.Prefetch, which runs on another
// goroutine. For a request or a message, the loop asks the shard for that prefetch. For other steps, the shard returns it as an effect.
type prefetcher struct {
	engine              Engine
	clients, background workers
	turns               diskTurns
	closed              atomic.Bool

	clientReads     readSpeed     // point reads of client prefetches and of loops
	backgroundReads readSpeed     // all other reads
	gets            atomic.Uint64 // since the start
	getTime         atomic.Int64  // of these gets, in nanoseconds
}

func newPrefetcher(e Engine) *prefetcher {
	p := &prefetcher{engine: e, clients: workers{limit: maxPrefetches}, background: workers{limit: maxPrefetches}}
	// The first steps load hundreds of hash trees with empty caches. If these reads are fast, they soon correct the estimate.
	p.backgroundReads.cold.Store(2 * coldPerMillion)
	return p
}

func (p *prefetcher) workersFor(forClient bool) *workers {
	if forClient {
		return &p.clients
	}
	return &p.background
}

// close waits for the running prefetches. The waiting ones end without reading. The loops must have ended.
func (p *prefetcher) close() {
	p.closed.Store(true)
	p.clients.close()
	p.background.close()
}

// fetch executes a prefetch.
func (s *shardStore) fetch(read core.Prefetch, forClient bool) {
	switch {
	case s.closed.Load():
	case forClient:
		s.turns.clients.Add(1)
		read(clientReader{s})
		s.turns.clients.Add(-1)
	default:
		read(backgroundReader{s})
	}
}

// prefetchForClient takes over a request that must wait for the disk, and reports whether it did. The request joins the
// queue again after its prefetch.
func (l *loop) prefetchForClient(q *clientop.Request) bool {
	if l.out.PrefetchMode != core.PrefetchAll || q.Prefetched {
		return false
	}
	read := l.shard.PrefetchForClient(q)
	if read == nil {
		return false
	}
	added := l.store.clients.add(maxWaitingPrefetches, func(waited bool) {
		if waited && isLateForPrefetch(l.runtime.clock.lap(), q) {
			l.runtime.refuseRequest(q, contract.CodeOverloaded)
			return
		}
		l.store.fetch(read, true)
		l.submitPrefetched(q)
	})
	if !added {
		l.runtime.refuseRequest(q, contract.CodeOverloaded)
	}
	return true
}

func (l *loop) submitPrefetched(q *clientop.Request) {
	q.Prefetched = true
	if !l.submit(q) {
		l.runtime.refuseRequest(q, l.runtime.whyRefused())
	}
}

// prefetchForPeer is prefetchForClient for a message.
func (l *loop) prefetchForPeer(in input) bool {
	mode, e := l.out.PrefetchMode, in.message
	if mode == core.PrefetchNothing || in.prefetched {
		return false
	}
	forClient := !node.IsBackground(e)
	if forClient && mode != core.PrefetchAll {
		return false
	}
	read := l.shard.PrefetchForPeer(e)
	if read == nil {
		return false
	}
	maxWaiting := maxWaitingPrefetches
	if e.Reply {
		maxWaiting = neverRefused
	}
	l.runtime.deliver(e, func(e *core.Envelope) bool {
		return l.store.workersFor(forClient).add(maxWaiting, func(bool) {
			if l.runtime.clock.lap() < e.Deadline { // otherwise the shard drops the message
				l.store.fetch(read, forClient)
			}
			l.runtime.deliver(e, l.queue.addPrefetched)
			l.wake()
		})
	})
	return true
}

// beginPrefetch begins a prefetch that the shard has returned as an effect.
func (l *loop) beginPrefetch(j core.PrefetchJob) {
	done := func(now core.Now, out *core.Out) { l.shard.Prefetched(now, j, out) }
	added := l.store.workersFor(j.ForClient).add(maxWaitingPrefetches, func(bool) {
		l.store.fetch(j.Read, j.ForClient)
		l.do(done)
	})
	if !added {
		l.do(done) // a job cannot be refused, so the loop reads by itself, which slows its clients down
	}
}
