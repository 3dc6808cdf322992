package poll

import (
	"sync"
	"sync/atomic"
	"syscall"
)

// maxReady limits the sockets that one call of epoll returns. A round makes no further call after so many reads.
const maxReady = 64

// maxSpare limits the goroutines that wait to run a poller. With new ones only, a node whose pipelines write a key twice would
// spend a tenth of its time on growing their stacks.
const maxSpare = 64

// Group has some pollers, which start with their first connections. It is safe for concurrent use.
type Group struct {
	afterRound func()
	running    sync.WaitGroup // all goroutines
	toSpare    chan *poller   // spare goroutines wait for it
	spare      atomic.Int32   // their number
	closed     chan struct{}
	endSpare   func() // closes closed

	mu      sync.Mutex // guards the fields below
	pollers []*poller  // nil elements have not started
	next    int        // the poller for the next connection
}

// NewGroup returns a Group with n pollers. Each calls afterRound when it has read the connections that had data. Its
// connections wait until afterRound returns.
func NewGroup(n int, afterRound func()) *Group {
	g := &Group{afterRound: afterRound, pollers: make([]*poller, n), toSpare: make(chan *poller), closed: make(chan struct{})}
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
	sockets *socketSet // of the connections that have no goroutine of their own
	ready   []int32    // sockets of this round that were not read yet; only the goroutine of the poller uses it

	mu      sync.Mutex // guards watches
	watches map[int32]*Watch
}

// run is the goroutine of the poller, until a connection takes it or the group is closed.
func (p *poller) run() {
	taken := false
	for ok := true; ok; p.ready, ok = p.sockets.wait() {
		for reads := 1; len(p.ready) > 0; reads++ {
			w := p.find(p.ready[0])
			p.ready = p.ready[1:]
			if w != nil && w.resume(&taken) {
				if w.read(); taken {
					return
				}
			}
			if len(p.ready) == 0 && reads < maxReady {
				p.ready = p.sockets.readyNow() // what has arrived meanwhile joins the round
			}
		}
		p.group.afterRound()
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
	// taken tells the poller that Detach has taken its goroutine. It is nil if the connection has a goroutine of its own.
	taken *bool

	mu      sync.Mutex // guards the fields below
	resting bool
	closed  bool
}

// resume ends the rest, and reports whether the caller must call read.
func (w *Watch) resume(taken *bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.resting {
		return false
	}
	w.resting, w.taken = false, taken
	return true
}

// IsShared reports whether the present goroutine is that of the poller, which calls afterRound soon.
func (w *Watch) IsShared() bool { return w != nil && w.taken != nil }

// Detach makes the present goroutine that of the connection, so that it may wait or work for long.
func (w *Watch) Detach() {
	if !w.IsShared() {
		return
	}
	*w.taken, w.taken = true, nil
	_ = w.poller.sockets.remove(w.conn) // a closed socket was removed by the system
	w.poller.group.start(w.poller)
}

// Rest leaves the connection to the poller. If it returns true, the caller must return without using the connection again.
// Otherwise the connection is closed or cannot be polled, and the caller continues to read it.
func (w *Watch) Rest() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.resting = !w.closed && (w.taken != nil || w.poller.sockets.add(w.conn) == nil)
	return w.resting
}

// Closed must be called after the connection was closed, because epoll does not report that. If the connection rests,
// it calls read on a new goroutine.
func (w *Watch) Closed() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	if w.resume(nil) {
		w.poller.group.running.Go(w.read)
	}
}

// End detaches the connection, and forgets it.
func (w *Watch) End() {
	if w != nil {
		w.Detach()
		w.poller.remove(w)
	}
}
