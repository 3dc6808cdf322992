package runtime

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// maxRowReads is the maximum number of reads in a rowList. All watchers of a node that fails ask at once.
	maxRowReads = 16384
	// spareRanges is the number of further ranges, so that watchers cannot keep them out.
	spareRanges = 4096

	// rowTime is the time after which a drain takes no further read from a rowList, and rowsPerDrain limits their number.
	rowTime      = time.Millisecond
	rowsPerDrain = node.MaxDrain / 4

	// clientRowReads and peerRowReads are how many reads of a list may be prefetched at the same time. With more, each would
	// take so long on a busy node that its client gives up. Most reads of peers need no prefetch, and should not wait for one.
	clientRowReads, peerRowReads = 2, 8
)

// rowRead is a range or a step of a watch: a client's request, or else a peer's message. It may read clientop.MaxRangeRows records,
// and so cost as much as a hundred gets. These reads wait in lists of their own, and other requests go before them.
type rowRead struct {
	request *clientop.Request
	message *core.Envelope
}

// limit returns the length at which a rowList refuses the read.
func (r rowRead) limit() int {
	isRange := r.request != nil && r.request.Op == clientop.OpRange
	if r.message != nil {
		_, isRange = r.message.Msg.(*core.List)
	}
	if isRange {
		return maxRowReads + spareRanges
	}
	return maxRowReads
}

// rowList has the reads of clients, or those of peers. The mutex of its queue guards it.
type rowList struct {
	waiting []rowRead
	free    int // how many may be taken before others are done
}

func (l *rowList) hasWork() bool { return len(l.waiting) > 0 && l.free > 0 }

func readsRows(m core.Message) bool {
	switch m := m.(type) {
	case *core.List:
		return m.Rows != nil
	case *core.Follow:
		return true
	}
	return false
}

// addRows adds a read of rows. It returns false if too many wait, or if the node stops.
func (q *queue) addRows(r rowRead) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := &q.peerRows
	if r.request != nil {
		list = &q.clientRows
	}
	if q.closed || q.draining && r.request != nil || len(list.waiting) >= r.limit() {
		return false
	}
	list.waiting = append(list.waiting, r)
	q.fresh.Store(true)
	return true
}

// takeRows removes the first read of a list, if one may begin. The caller must then call rowsDone.
func (q *queue) takeRows(list *rowList) (r rowRead, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if ok = list.hasWork(); ok {
		r, list.waiting[0] = list.waiting[0], rowRead{}
		list.waiting, list.free = list.waiting[1:], list.free-1
	}
	return r, ok
}

// lengths returns the same as length, and how many reads of rows wait.
func (q *queue) lengths() (n, rows inputs) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting, inputs{clients: len(q.clientRows.waiting), peers: len(q.peerRows.waiting)}
}

func (q *queue) rowsDone(list *rowList) {
	q.mu.Lock()
	list.free++
	q.mu.Unlock()
}

// stepRows begins the next reads of a list, and returns how many there were.
func (l *loop) stepRows(now core.Now, list *rowList, out *core.Out) (n int) {
	for until := time.Duration(0); n < rowsPerDrain && (n == 0 || l.runtime.clock.lap() < until); n++ {
		r, ok := l.queue.takeRows(list)
		if !ok {
			break
		}
		if n == 0 {
			until = l.runtime.clock.lap() + rowTime
		}
		if r.request != nil {
			l.beginTiming(now, r.request)
		}
		switch fetch := l.rowsToPrefetch(r); {
		case fetch != nil && r.request != nil && isLateForPrefetch(now.Mono, r.request):
			l.runtime.refuseRequest(r.request, contract.CodeOverloaded)
		case fetch != nil:
			l.store.clients.add(neverRefused, func(bool) {
				l.store.fetch(fetch, true)
				l.requeue(r, list)
			})
			continue
		case r.request != nil:
			l.clients++
			l.machine.Submit(now, r.request, out)
		default:
			l.machine.Deliver(now, r.message, out)
		}
		l.queue.rowsDone(list)
	}
	return n
}

// isLateForPrefetch reports whether a request has waited for a quarter of its time. Admission would probably refuse it after the
// prefetch, and an overloaded node would do nothing but such prefetches.
func isLateForPrefetch(now time.Duration, q *clientop.Request) bool {
	return now-q.Arrived > (q.Deadline-q.Arrived)/4
}

// rowsToPrefetch returns what a read needs from a slow disk, or nil.
func (l *loop) rowsToPrefetch(r rowRead) core.Prefetch {
	switch {
	case l.out.PrefetchMode != core.PrefetchAll && l.store.clientReads.average.Load() <= int64(slowRowRead):
		return nil
	case r.request != nil:
		return l.shard.PrefetchForClient(r.request)
	}
	return l.shard.PrefetchForPeer(r.message)
}

// requeue queues a prefetched read like any other request.
func (l *loop) requeue(r rowRead, list *rowList) {
	if r.request == nil {
		l.runtime.deliver(r.message, l.queue.addPrefetched)
	} else {
		l.submitPrefetched(r.request)
	}
	l.queue.rowsDone(list)
	l.wake()
}
