package poll

import "time"

// round is the state of a poller between two calls of afterRound.
type round struct {
	began time.Time
	reads int
	ready []int32 // sockets with data that were not read yet; the next round begins with those that are left

	isFull    bool    // the round has reached a limit, and reads only the preferred sockets
	preferred []int32 // those that it has not read yet
}

// beginRound finds the sockets of the next round. It waits for one, unless atOnce is set. It returns false if the group is closed.
func (p *poller) beginRound(atOnce bool) bool {
	ready := p.round.ready
	isOpen := true
	switch {
	case len(ready) > 0:
		// The previous round has left these. If epoll were asked again, it could report the same busy sockets first each time.
	case atOnce:
		ready = p.sockets.readyNow()
	default:
		ready, isOpen = p.sockets.wait()
	}
	p.round = round{began: time.Now(), ready: ready}
	return isOpen
}

// nextSocket returns the socket to read next. more is false at the end of the round.
func (p *poller) nextSocket() (fd int32, more bool) {
	r := &p.round
	if !r.isFull && r.hasReachedLimit(p.group.limits.Round) {
		// Thousands of clients may wait for their turn. A peer that waited behind them would delay the clients of other nodes too.
		r.isFull = true
		r.preferred = p.preferredSockets()
	}
	if r.isFull {
		return takeFirst(&r.preferred)
	}
	if len(r.ready) == 0 && r.reads > 1 {
		// What has arrived meanwhile joins the round. After a single socket another one is unlikely, so that saves a system call.
		r.ready = p.sockets.readyNow()
	}
	r.reads++
	return takeFirst(&r.ready)
}

// hasReachedLimit reports whether the round has taken too long, or must not ask epoll for further sockets.
func (r *round) hasReachedLimit(longest time.Duration) bool {
	if r.reads == 0 {
		return false // each round makes progress
	}
	if len(r.ready) == 0 && r.reads >= maxReady {
		return true
	}
	return time.Since(r.began) >= longest
}

func (p *poller) preferredSockets() []int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	sockets := make([]int32, len(p.preferred))
	for i, w := range p.preferred {
		sockets[i] = w.fd
	}
	return sockets
}

func takeFirst(sockets *[]int32) (fd int32, ok bool) {
	if len(*sockets) == 0 {
		return 0, false
	}
	fd = (*sockets)[0]
	*sockets = (*sockets)[1:]
	return fd, true
}
