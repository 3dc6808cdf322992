package blocking

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// ListenTime is the time after which a line listens anew. So long a client can wait beside an element, if the owners have restarted or
	// their messages were lost.
	ListenTime = 3 * time.Second

	// retryPause is the time between two tries of a client while they fail.
	retryPause = 250 * time.Millisecond

	// An owner may report a write that is never decided. So after a change that no try has found, a line pauses before it listens again.
	firstPause = time.Millisecond
	lastPause  = 100 * time.Millisecond

	// wokenPerReply is the number of further clients that try when one has got an element. A long list then reaches all clients in a few
	// rounds, and a single element costs few tries.
	wokenPerReply = 2
)

type lineName struct {
	database kvstore.Database
	key      string
	rivals   string // see exec.Wait
}

// line has the clients that wait for the same elements of a key. It always has an active client, or listens, or waits for a retry.
type line struct {
	lineName
	clients []*Client // in the order of their arrival
	active  []*Client // those that are due or trying, in the same order

	isListening bool // that includes the pause before it
	awaitsRetry bool
	seen        clientop.Listening // what a try had found when the line last began to listen
	pause       time.Duration      // before that
}

func (w *Waitlist) lineOf(name lineName) *line {
	if w.lines[name] == nil {
		w.lines[name] = &line{lineName: name}
	}
	return w.lines[name]
}

// hasRivals reports whether an element goes to only one of the clients.
func (l *line) hasRivals() bool { return l.rivals != "" }

// position returns the index that a client has or would have among some that are in the order of their arrival.
func position(clients []*Client, c *Client) (i int, found bool) {
	return slices.BinarySearchFunc(clients, c, func(a, b *Client) int { return cmp.Compare(a.serial, b.serial) })
}

// without removes a client from some that are in the order of their arrival.
func without(clients []*Client, c *Client) []*Client {
	switch i, found := position(clients, c); {
	case !found:
		return clients
	case i == 0: // usually so, and the others need not move
		clients[0] = nil
		return clients[1:]
	default:
		return slices.Delete(clients, i, i+1)
	}
}

// noteActivity puts a client among the active ones of its lines, or removes it there.
func (w *Waitlist) noteActivity(c *Client) {
	for _, l := range c.lines {
		if !c.isDue && !c.isTrying {
			l.active = without(l.active, c)
		} else if i, found := position(l.active, c); !found {
			l.active = slices.Insert(l.active, i, c)
		}
	}
	w.changed = append(w.changed, c.lines...)
}

// makeDue lets a client try, after its present try if it has one.
func (w *Waitlist) makeDue(c *Client) {
	c.isDue = true
	w.noteActivity(c)
}

// remove takes a client out of its lines. It must not be trying.
func (w *Waitlist) remove(c *Client) {
	c.isDue = false
	w.noteActivity(c)
	for _, l := range c.lines {
		l.clients = without(l.clients, c)
		switch {
		case len(l.clients) == 0:
			delete(w.lines, l.lineName)
		case !l.isListening && l.hasRivals(): // the client was woken for the others too
			w.wake(l, wokenPerReply)
		}
	}
	w.waits -= len(c.lines)
	w.stats.Clients--
	c.lines = nil
}

// wake lets n further clients of a line try, or all if they are not rivals. It leaves out those that wait for a retry.
func (w *Waitlist) wake(l *line, n int) {
	for _, c := range l.clients {
		if n == 0 && l.hasRivals() {
			return
		}
		if !c.isDue && c.failure == nil {
			w.makeDue(c)
			n--
		}
	}
}

// retryLater wakes a line after a failure.
func (w *Waitlist) retryLater(l *line) {
	if l.awaitsRetry {
		return
	}
	l.awaitsRetry = true
	w.after(retryPause, func(time.Duration) {
		l.awaitsRetry = false
		if !l.isListening {
			w.wake(l, 1)
		}
		for _, c := range l.clients {
			if c.failure != nil && !c.isTrying {
				w.makeDue(c)
			}
		}
	})
}

// listenAfter lets a line listen for a change from what a try has found, unless it listens already.
func (w *Waitlist) listenAfter(now time.Duration, l *line, seen clientop.Listening) {
	if l.isListening {
		return // the other clients may have found an older value
	}
	l.isListening = true
	if seen != l.seen {
		l.pause = 0
	}
	l.seen = seen
	if l.pause == 0 {
		w.listen(now, l)
	} else {
		w.after(l.pause, func(now time.Duration) { w.listen(now, l) })
	}
	l.pause = min(max(firstPause, 2*l.pause), lastPause)
}

func (w *Waitlist) listen(now time.Duration, l *line) {
	if len(l.clients) == 0 {
		return
	}
	listening := l.seen
	if l.hasRivals() {
		listening.Rivals = max(1, uint64(ring.Hash([]byte(l.rivals))))
		listening.Waited = now - l.clients[0].arrived
	}
	request := &clientop.Request{
		Op: clientop.OpGuardedListen, Key: kvstore.NewKey(l.key), Guarded: &clientop.Guarded{Database: l.database, Listening: &listening},
	}
	done := func(code contract.Code) {
		w.step(func(now time.Duration) { w.finishListening(now, l, code) })
	}
	w.work.Listens = append(w.work.Listens, Listen{request, done})
}

func (w *Waitlist) finishListening(now time.Duration, l *line, code contract.Code) {
	switch code {
	case contract.CodeTimeout:
		w.listen(now, l)
	case contract.CodeOK:
		l.isListening = false
		w.wake(l, 1)
	default:
		l.isListening = false
		w.retryLater(l)
	}
}
