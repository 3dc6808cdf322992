package poll

import (
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dynamo-kv/dynamo/internal/osutil/watchdog"
)

// maxReady limits the sockets that one call of epoll returns. A round makes no further call after so many reads.
const maxReady = 64

// maxSpare limits the goroutines that wait to run a poller. With new ones only, a node whose pipelines write a key twice would
// spend a tenth of its time on growing their stacks.
const maxSpare = 64

// Limits are the times for which one part of a poller's work may delay the others.
type Limits struct {
	// Round is the time after which a round leaves its remaining connections to the next one.
	Round time.Duration
	// Call limits a call of afterRound, and the read of one connection. After once or twice this time, the poller
	// continues on another goroutine.
	Call time.Duration
}

// Group has some pollers, which start with their first connections. It is safe for concurrent use.
type Group struct {
	limits     Limits
	afterRound func() (again bool)
	running    sync.WaitGroup // all goroutines
	toSpare    chan *poller   // spare goroutines wait for it
	spare      atomic.Int32   // their number
	closed     chan struct{}
	endSpare   func() // closes closed

	mu      sync.Mutex // guards the fields below
	pollers []*poller  // nil elements have not started
	next    int        // the poller for the next connection
}

// NewGroup returns a Group with n pollers. Each calls afterRound when it has read the connections that had data.
// If afterRound returns true, it is called again soon, even if no connection has data.
func NewGroup(n int, limits Limits, afterRound func() (again bool)) *Group {
	g := &Group{limits: limits, afterRound: afterRound, pollers: make([]*poller, n), toSpare: make(chan *poller), closed: make(chan struct{})}
	g.endSpare = sync.OnceFunc(func() { close(g.closed) })
	return g
}

// Watch returns the Watch of a connection that the caller reads. After Watch.Rest, read is called once, when the
// connection has data or has ended. It may also be called when there is nothing to read. Watch returns nil if the
// connection cannot be polled.
func (g *Group) Watch(conn syscall.RawConn, read func()) *Watch {
	p := g.nextPoller()
	if p == nil {
		return nil
	}
	w := &Watch{poller: p, conn: conn, read: read}
	if conn.Control(func(fd uintptr) { w.fd = int32(fd); p.add(w) }) != nil {
		return nil
	}
	return w
}

func (g *Group) nextPoller() *poller {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.next = (g.next + 1) % len(g.pollers)
	if g.pollers[g.next] == nil {
		sockets, err := newSocketSet()
		if err != nil { // for example, the process has no free file descriptor; the next connection tries again
			return nil
		}
		p := &poller{group: g, sockets: sockets, watches: map[int32]*Watch{}}
		p.calls = watchdog.New(g.limits.Call, p.overdue)
		g.pollers[g.next] = p
		g.start(p)
	}
	return g.pollers[g.next]
}

// start runs a poller on a spare goroutine, or on a new one.
func (g *Group) start(p *poller) {
	select {
	case g.toSpare <- p:
	default:
		g.running.Go(func() {
			for p := p; p != nil; p = g.awaitPoller() {
				p.run()
			}
		})
	}
}

// awaitPoller makes the caller a spare goroutine, and returns its next poller. It returns nil if there are enough spare
// goroutines, or when the group is closed.
func (g *Group) awaitPoller() *poller {
	defer g.spare.Add(-1)
	if g.spare.Add(1) > maxSpare {
		return nil
	}
	select {
	case p := <-g.toSpare:
		return p
	case <-g.closed:
		return nil
	}
}

// Close ends the pollers and waits for all goroutines. All watches must have ended. It is idempotent.
func (g *Group) Close() {
	g.mu.Lock()
	for _, p := range g.pollers {
		if p != nil {
			p.sockets.close()
		}
	}
	clear(g.pollers)
	g.mu.Unlock()
	g.endSpare()
	g.running.Wait()
}

// poller reads connections, on one goroutine at a time.
type poller struct {
	group   *Group
	sockets *socketSet // of the resting connections, and of others until they are reported
	round   round      // only the goroutine of the poller uses it
	// calls has a step for each call of read and of afterRound. Whoever ends the step decides where the poller continues.
	calls *watchdog.Watchdog

	mu        sync.Mutex // guards the fields below
	watches   map[int32]*Watch
	preferred []*Watch
}

// run is the goroutine of the poller, until a call keeps it or the group is closed.
func (p *poller) run() {
	for again, ok := false, true; ok; ok = p.beginRound(again) {
		for fd, more := p.nextSocket(); more; fd, more = p.nextSocket() {
			w := p.find(fd)
			call := p.calls.Begin()
			if w != nil && w.resume(call) {
				w.read()
			}
			if !p.calls.End(call) {
				return
			}
		}
		call := p.calls.Begin()
		if again = p.group.afterRound(); !p.calls.End(call) {
			for again {
				again = p.group.afterRound()
			}
			return
		}
	}
}

// leave leaves the present goroutine to a call, and continues on another one. It does nothing if the call has ended.
func (p *poller) leave(call watchdog.Step) {
	if p.calls.End(call) {
		p.group.start(p)
	}
}

// overdue leaves a call that takes too long, unless the group is closed.
func (p *poller) overdue(call watchdog.Step, _ time.Duration) {
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	if slices.Contains(p.group.pollers, p) {
		p.leave(call)
	}
}

func (p *poller) add(w *Watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watches[w.fd] = w
}

func (p *poller) find(fd int32) *Watch {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.watches[fd]
}

func (p *poller) remove(w *Watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.preferred = slices.DeleteFunc(p.preferred, func(other *Watch) bool { return other == w })
	if p.watches[w.fd] == w { // a newer connection may have the number of a closed one
		delete(p.watches, w.fd)
	}
}

// Watch is a connection of a poller. Either it rests, or one goroutine reads it. Only that goroutine may call its methods,
// except Closed. A nil Watch is a connection that always keeps its goroutine.
type Watch struct {
	poller *poller
	conn   syscall.RawConn
	fd     int32
	read   func()
	call   watchdog.Step // in which the poller has last called read

	mu      sync.Mutex // guards the fields below
	resting bool
	inSet   bool // the socket is in poller.sockets
	closed  bool
}

// resume ends the rest, and reports whether the caller must call read. If another goroutine reads the connection, resume
// stops the reports about its socket.
func (w *Watch) resume(call watchdog.Step) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.resting {
		w.resting, w.call = false, call
		return true
	}
	if w.inSet {
		w.inSet = false
		_ = w.poller.sockets.remove(w.conn) // a closed socket was removed by the system
	}
	return false
}

// Prefer lets the poller read the connection in each round in which it has data, however many others have data too.
func (w *Watch) Prefer() {
	if w != nil {
		w.poller.mu.Lock()
		defer w.poller.mu.Unlock()
		w.poller.preferred = append(w.poller.preferred, w)
	}
}

// IsShared reports whether the present goroutine is that of the poller. Then a call of afterRound follows soon.
func (w *Watch) IsShared() bool { return w != nil && w.poller.calls.Runs(w.call) }

// Detach makes the present goroutine that of the connection, so that it may wait or work for long.
func (w *Watch) Detach() {
	if w != nil {
		w.poller.leave(w.call)
	}
}

// Rest leaves the connection to the poller. If it returns true, the caller must return without using the connection again.
// Otherwise the connection is closed or cannot be polled, and the caller continues to read it.
func (w *Watch) Rest() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed {
		w.inSet = w.inSet || w.poller.sockets.add(w.conn) == nil
		w.resting = w.inSet
	}
	return w.resting
}

// Closed must be called after the connection was closed, because epoll does not report that. If the connection rests,
// it calls read on a new goroutine.
func (w *Watch) Closed() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	if w.resume(0) {
		w.poller.group.running.Go(w.read)
	}
}

// End detaches the connection, and forgets it.
func (w *Watch) End() {
	if w != nil {
		w.Detach()
		w.resume(0) // removes the socket
		w.poller.remove(w)
	}
}
