package runtime

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxChanges is the maximum number of changes that wait for a watcher. Every member of the
// largest cluster can change once before a change is dropped.
const maxChanges = id.MaxMembers

// Change is a change of a peer's status, and the time when this node noticed it.
type Change struct {
	core.StatusChange
	Time time.Time
}

// Watches has the watchers of a node. They stay when the node restarts with another Runtime.
type Watches struct {
	mu  sync.Mutex
	all []*Watch // oldest first
}

// Watch is one watcher's queue of changes. If it is full, the oldest change is dropped, so that
// a slow watcher still gets the latest ones.
type Watch struct {
	list *Watches
	done <-chan struct{} // closed when no more changes follow
	wake chan struct{}   // capacity 1; has an element if there may be changes

	mu      sync.Mutex // guards the fields below
	changes []Change
	missed  int // changes dropped since the latest one that Next returned
}

// Add returns a queue that gets all changes from now on, until done is closed. The caller must
// close it.
func (l *Watches) Add(done <-chan struct{}) *Watch {
	w := &Watch{list: l, done: done, wake: make(chan struct{}, 1)}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, w)
	return w
}

// put passes a change to all watchers.
func (l *Watches) put(c Change) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.all {
		w.put(c)
	}
}

// Close removes the queue. It is idempotent.
func (w *Watch) Close() {
	w.list.mu.Lock()
	defer w.list.mu.Unlock()
	w.list.all = slices.DeleteFunc(w.list.all, func(o *Watch) bool { return o == w })
}

// Next waits for a change. missed is the number of changes that were dropped before it. ok is
// false when ctx has ended, or when the node has stopped and all changes have been returned.
func (w *Watch) Next(ctx context.Context) (c Change, missed int, ok bool) {
	for ctx.Err() == nil {
		if c, missed, ok = w.take(); ok {
			return c, missed, true
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
		case <-w.done:
			return w.take()
		}
	}
	return Change{}, 0, false
}

func (w *Watch) take() (c Change, missed int, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.changes) == 0 {
		return Change{}, 0, false
	}
	c, missed = w.changes[0], w.missed
	w.changes, w.missed = w.changes[1:], 0
	return c, missed, true
}

// put adds a change. It does not block.
func (w *Watch) put(c Change) {
	w.mu.Lock()
	if len(w.changes) == maxChanges {
		w.changes = w.changes[1:]
		w.missed++
	}
	w.changes = append(w.changes, c)
	w.mu.Unlock()
	select {
	case w.wake <- struct{}{}:
	default: // the watcher is already being woken
	}
}

// reportOlder logs peers whose programs are too old for the cluster.
func (r *Runtime) reportOlder(peers []id.Node) {
	for _, n := range peers {
		r.logger.Warn("a peer runs a release that is too old for this cluster, and counts as dead; install the release of the other nodes", "peer", n)
	}
}

// reportStatusChanges logs changes of peers' status and passes them to the watchers. Status
// already shows them.
func (r *Runtime) reportStatusChanges(changes []core.StatusChange) {
	if len(changes) == 0 {
		return
	}
	now := time.Now()
	for _, c := range changes {
		log := r.logger.Info
		if (c.From == core.Dead || c.To == core.Dead) && !c.Announced {
			log = r.logger.Warn // operators look for dead peers in the log
		}
		log("the status of a peer has changed", "peer", c.Peer, "from", c.From, "to", c.To)
		r.watches.put(Change{c, now})
	}
}
