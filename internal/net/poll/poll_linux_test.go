package poll

import (
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// patient has limits that no test reaches.
var patient = Limits{Round: time.Hour, Call: time.Hour}

// fixture is a group with one poller. Its connections and rounds report to events.
type fixture struct {
	t      *testing.T
	group  *Group
	ln     net.Listener
	events chan string
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	events := make(chan string, 1000)
	read := false // in this round
	return fixtureOf(t, events, NewGroup(1, patient, func() bool {
		// While a socket is being closed, epoll may report it in any number of rounds. They must not fill the channel.
		if read && len(events) < cap(events)/2 {
			events <- "round"
		}
		read = true // a poller begins with an empty round
		return false
	}))
}

func fixtureOf(t *testing.T, events chan string, g *Group) *fixture {
	t.Helper()
	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t: t, ln: ln, events: events, group: g}
	t.Cleanup(func() {
		_ = ln.Close()
		f.group.Close()
	})
	return f
}

// pair is a resting connection and its client.
type pair struct {
	t              *testing.T
	client, server net.Conn
	watch          *Watch
}

// connect returns a connection that reports each byte, and calls after if that is not nil. At its end it reports "end".
func (f *fixture) connect(after func(*Watch)) *pair {
	f.t.Helper()
	p := &pair{t: f.t}
	var err error
	if p.client, err = (&net.Dialer{}).DialContext(f.t.Context(), "tcp", f.ln.Addr().String()); err != nil {
		f.t.Fatal(err)
	}
	if p.server, err = f.ln.Accept(); err != nil {
		f.t.Fatal(err)
	}
	raw, err := p.server.(*net.TCPConn).SyscallConn()
	if err != nil {
		f.t.Fatal(err)
	}
	ended := make(chan struct{})
	p.watch = f.group.Watch(raw, func() {
		for b := make([]byte, 1); ; {
			if _, err := p.server.Read(b); err != nil {
				f.events <- "end"
				p.watch.End()
				close(ended)
				return
			}
			if f.events <- string(b); after != nil {
				after(p.watch)
			}
			if p.watch.Rest() {
				return
			}
		}
	})
	if !p.watch.Rest() {
		f.t.Fatal("a new connection cannot rest")
	}
	f.t.Cleanup(func() {
		_ = p.client.Close()
		p.close()
		<-ended
	})
	return p
}

func (p *pair) send(text string) {
	p.t.Helper()
	if _, err := io.WriteString(p.client, text); err != nil {
		p.t.Fatal(err)
	}
}

func (p *pair) close() {
	_ = p.server.Close()
	p.watch.Closed()
}

// want checks the next events, except rounds.
func (f *fixture) want(events string) {
	f.t.Helper()
	for want := range strings.FieldsSeq(events) {
		got := <-f.events
		for got == "round" {
			got = <-f.events
		}
		if got != want {
			f.t.Fatalf("got the event %q, want %q", got, want)
		}
	}
}

// arrive waits until the system has passed what the client has sent to the server's socket.
func (p *pair) arrive() {
	p.t.Helper()
	own, err := newSocketSet()
	if err != nil {
		p.t.Fatal(err)
	}
	defer own.close()
	if err := own.add(p.watch.conn); err != nil {
		p.t.Fatal(err)
	}
	own.wait()
}

func TestConnectionsWithDataShareARound(t *testing.T) {
	f := newFixture(t)
	release := make(chan struct{})
	first, b, c := f.connect(func(*Watch) { <-release }), f.connect(nil), f.connect(nil)
	first.send("a")
	f.want("a")
	b.send("b")
	c.send("c")
	b.arrive()
	c.arrive()
	close(release)
	got := []string{<-f.events, <-f.events, <-f.events, <-f.events}
	slices.Sort(got[1:3])
	if want := []string{"round", "b", "c", "round"}; !slices.Equal(got, want) {
		t.Errorf("got the events %q, want %q", got, want)
	}
}

func TestDetachedConnectionDelaysNoOther(t *testing.T) {
	f := newFixture(t)
	release := make(chan struct{})
	slow, other := f.connect(func(w *Watch) { w.Detach(); <-release }), f.connect(nil)
	slow.send("ab")
	f.want("a")
	other.send("x")
	f.want("x")
	other.send("y")
	f.want("y") // and not b, because one goroutine at a time reads a connection
	close(release)
	f.want("b")
}

func TestCallsThatWaitDelayNoOtherConnection(t *testing.T) {
	events, release := make(chan string, 1000), make(chan struct{})
	var roundWaits atomic.Bool
	f := fixtureOf(t, events, NewGroup(1, Limits{Round: time.Hour, Call: time.Millisecond}, func() bool {
		if roundWaits.Swap(false) {
			events <- "waits"
			<-release
		}
		return false
	}))
	slow, other := f.connect(func(*Watch) { <-release }), f.connect(nil)
	slow.send("ab")
	f.want("a")
	other.send("x")
	f.want("x")
	f.connect(func(*Watch) { roundWaits.Store(true) }).send("r")
	f.want("r waits")
	other.send("y")
	f.want("y")
	close(release)
	f.want("b")
}

func TestGoroutinesOfDetachedConnectionsAreUsedAgain(t *testing.T) {
	f := newFixture(t)
	release := make(chan struct{})
	pairs := make([]*pair, maxSpare+10)
	for i := range pairs {
		pairs[i] = f.connect(func(w *Watch) { w.Detach(); <-release })
	}
	for range 2 {
		for _, p := range pairs {
			p.send("a")
			f.want("a")
		}
		eventually.Reaches(t, "the spare goroutines are used", f.group.spare.Load, func(n int32) bool { return n < maxSpare/2 })
		for range pairs {
			release <- struct{}{}
		}
		eventually.Reaches(t, "goroutines wait again", f.group.spare.Load, func(n int32) bool { return n > maxSpare/2 && n <= maxSpare })
	}
}

func TestEndIsReported(t *testing.T) {
	t.Run("after the data that came with it", func(t *testing.T) {
		f := newFixture(t)
		p := f.connect(nil)
		p.send("ab")
		_ = p.client.Close()
		f.want("a b end")
	})
	t.Run("when the server closes a resting connection", func(t *testing.T) {
		f := newFixture(t)
		f.connect(nil).close()
		f.want("end")
	})
	t.Run("when the server closes a connection that is being read", func(t *testing.T) {
		f := newFixture(t)
		release := make(chan struct{})
		p := f.connect(func(*Watch) { <-release })
		p.send("a")
		f.want("a")
		p.close()
		close(release)
		f.want("end")
	})
}

// Each poller reads its connection while the others are busy.
func TestPollersRunAtOnce(t *testing.T) {
	const pollers = 4
	f, release := fixtureOf(t, make(chan string, 1000), NewGroup(pollers, patient, func() bool { return false })), make(chan struct{})
	defer close(release)
	for range pollers {
		f.connect(func(*Watch) { <-release }).send("a")
		f.want("a")
	}
}

func TestRoundIsRepeatedWithoutData(t *testing.T) {
	events, rounds := make(chan string, 1000), 0
	f := fixtureOf(t, events, NewGroup(1, patient, func() bool {
		// While the socket is being closed, epoll may report it in any number of further rounds. They must not fill the channel.
		if rounds++; rounds <= 3 {
			events <- "again"
		}
		return rounds < 3
	}))
	f.connect(nil)
	f.want("again again again")
}

func TestPreferredConnectionJoinsFullRound(t *testing.T) {
	release := make(chan struct{})
	f := fixtureOf(t, make(chan string, 1000), NewGroup(1, patient, func() bool {
		<-release
		return false
	}))
	for range 3 * maxReady {
		client := f.connect(nil)
		client.send("c")
		client.arrive()
	}
	peer := f.connect(func(w *Watch) { w.poller.preferred = nil }) // a second read of this fixture would block
	peer.watch.Prefer()
	peer.send("p")
	close(release)
	f.want(strings.Repeat("c ", maxReady) + "p")
}

// The time of each round is over after its first read.
func TestLongRoundReadsPeersAndLeavesClients(t *testing.T) {
	release := make(chan struct{})
	events := make(chan string, 1000)
	f := fixtureOf(t, events, NewGroup(1, Limits{Round: 0, Call: time.Hour}, func() bool {
		<-release
		events <- "|"
		return false
	}))
	for _, data := range []string{"aa", "b", "c"} {
		client := f.connect(nil)
		client.send(data)
		client.arrive()
	}
	peer := f.connect(func(w *Watch) { w.poller.preferred = nil }) // a second read of this fixture would block
	peer.watch.Prefer()
	close(release)
	f.want("| a")
	peer.send("p")
	f.want("p | b | c | a |")
}
