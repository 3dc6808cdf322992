package redis

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// pages is a server whose keys all have the same value. Its connections have no buffers.
type pages struct {
	rules.Backend

	t      *testing.T
	server *Server
	result clientop.Result
	reply  string // to GET
	others int64  // bytes of each memory that the test has taken
}

func (*pages) Process() {}

func (*pages) Status() telemetry.ClusterStatus { return telemetry.ClusterStatus{Serving: true} }

func (p *pages) Enqueue(q *clientop.Request, _ time.Duration, to clientop.ResultReceiver) {
	if f := to.Take(&clientop.Reply{Request: q, Result: p.result}); f != nil {
		f.Flush()
	}
}

// withPages runs a test with values of a size. Others have all memory but some free bytes, so that the test needs little.
func withPages(t *testing.T, size int, free int64, test func(p *pages)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		value := strings.Repeat("v", size)
		p := &pages{t: t, result: withValue(value, 0), reply: fmt.Sprintf("$%d\r\n%s\r\n", size, value), others: rules.MaxHeldBytes - free}
		p.server = New(Options{
			Backend: p, Runner: newRunner(p), Peers: noPeers{}, Logger: slog.New(slog.DiscardHandler),
			Limits: rules.Limits{Replicas: func() int { return 1 }, MaxValueBytes: 1 << 20, Timeout: time.Second},
		})
		t.Cleanup(p.server.broker.Close)
		p.server.memory.Add(p.others)
		p.server.arriving.Add(p.others)
		t.Cleanup(func() { // after the connections were closed
			synctest.Wait()
			if held, arriving := p.server.memory.Held()-p.others, p.server.arriving.Held()-p.others; held != 0 || arriving != 0 {
				t.Errorf("%d and %d bytes are still reserved", held, arriving)
			}
		})
		test(p)
	})
}

// pipe is the client's end of a connection.
type pipe struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

func (p *pages) connect() pipe {
	here, there := net.Pipe()
	p.t.Cleanup(func() { _ = here.Close() })
	_ = here.SetDeadline(time.Now().Add(time.Hour))
	go p.server.serve(there, func() {})
	return pipe{here, p.t, bufio.NewReader(here)}
}

func (c pipe) send(data string) {
	c.t.Helper()
	if _, err := io.WriteString(c, data); err != nil {
		c.t.Fatal(err)
	}
}

func (c pipe) want(replies string) {
	c.t.Helper()
	got := make([]byte, len(replies))
	if _, err := io.ReadFull(c.in, got); err != nil || string(got) != replies {
		c.t.Fatalf("got %.200q, %v; want %.200q", got, err, replies)
	}
}

func TestPipelineIsSentBeforeItIsRead(t *testing.T) {
	withPages(t, 10, rules.MaxHeldBytes, func(p *pages) {
		var commands, replies strings.Builder
		for i := range 5 * maxQueued {
			fmt.Fprintf(&commands, "GET k\r\nECHO %06d\r\n", i)
			fmt.Fprintf(&replies, "%s$6\r\n%06d\r\n", p.reply, i)
		}
		c := p.connect()
		c.send(commands.String())
		time.Sleep(10 * rules.MaxStall) // nobody needs the memory
		c.want(replies.String())
	})
}

// The pipelines of these tests have more than the share of a connection, which is 2 MiB.
const (
	littleFree = 68 << 20
	pageBytes  = 1000
	manyPages  = 10_000
)

func TestTooLongPipelineGetsAnError(t *testing.T) {
	for _, pause := range []time.Duration{0, 2 * rules.MaxStall} { // before the pipeline reaches the limit
		withPages(t, pageBytes, littleFree, func(p *pages) {
			c := p.connect()
			c.send(strings.Repeat("GET k\r\n", 100))
			time.Sleep(pause)
			c.send(strings.Repeat("GET k\r\n", manyPages))
			all, err := io.ReadAll(c)
			n := strings.Count(string(all), p.reply)
			if rest := string(all[n*len(p.reply):]); err != nil || n < 2000 || n > 2200 || rest != "-ERR "+errUnread.Error()+"\r\n" {
				t.Errorf("after a pause of %v: %d values, then %.200q, %v", pause, n, rest, err)
			}
		})
	}
}

func TestSlowReaderGetsAllReplies(t *testing.T) {
	withPages(t, pageBytes, littleFree, func(p *pages) {
		c := p.connect()
		go func() { _, _ = io.WriteString(c, strings.Repeat("GET k\r\n", manyPages)) }()
		for range manyPages / 500 {
			time.Sleep(refuseAfter - time.Second)
			c.want(strings.Repeat(p.reply, 500))
		}
	})
}

func TestStalledReadersLeaveMemory(t *testing.T) {
	withPages(t, 100*pageBytes, littleFree, func(p *pages) {
		for range 20 {
			c := p.connect()
			go func() { _, _ = io.WriteString(c, strings.Repeat("GET k\r\n", manyPages)) }()
			synctest.Wait()
		}
		other := p.connect()
		other.send("MGET" + strings.Repeat(" k", 50) + "\r\n")
		other.want("*50\r\n" + strings.Repeat(p.reply, 50))
		time.Sleep(rules.MaxStall + 2*rules.StallInterval)
		if p.server.memory.IsShort(0) {
			t.Errorf("the stalled clients still have %d bytes", p.server.memory.Held()-p.others)
		}
	})
}

// A refused command keeps no value while its error waits for the client.
func TestRefusedCommandsKeepNoValues(t *testing.T) {
	const size = 2 * guaranteedBytes
	withPages(t, size, size/2, func(p *pages) {
		c := p.connect()
		c.send("PING\r\n") // its reply blocks the sender
		synctest.Wait()
		c.send("GET k\r\n" + setLarge(size))
		synctest.Wait()
		s := p.server.open.List()[0]
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.queue) != 2 {
			t.Fatalf("%d calls wait; want 2", len(s.queue))
		}
		for _, refused := range s.queue {
			kept := rules.DataBytes(refused.first.result.Set) + int64(len(refused.first.Value))
			if kept > 0 || !strings.HasPrefix(refused.failure, "TRYAGAIN") {
				t.Errorf("%s keeps %d bytes, and has the error %q", refused.command.Name, kept, refused.failure)
			}
		}
	})
}

// setLarge returns a command with a value of a size.
func setLarge(size int) string {
	return fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", size, strings.Repeat("v", size))
}

func TestArrivingCommandsShareMemory(t *testing.T) {
	withPages(t, 10, rules.MaxHeldBytes, func(p *pages) {
		p.server.arriving.Add(rules.MaxHeldBytes - 2<<20)
		defer p.server.arriving.Release(rules.MaxHeldBytes - 2<<20)
		large, refused := setLarge(1<<20), "-"+errNoMemory.Error()+"\r\n"
		stalled, c := p.connect(), p.connect()
		stalled.send(large[:len(large)-10])
		c.send(large + setLarge(60<<10) + "*40000\r\n" + strings.Repeat("$0\r\n\r\n", 40000))
		c.want(refused + "+OK\r\n" + refused)
		c.send("MULTI\r\nSELECT 1\r\n" + strings.Repeat(setLarge(50<<10), 20))
		c.want("+OK\r\n+QUEUED\r\n")
		refusedIfGuarded := strings.Replace(refused, "TRYAGAIN", "LOADING", 1)
		for line := ""; line != refusedIfGuarded; line, _ = c.in.ReadString('\n') {
			if line != "" && line != "+QUEUED\r\n" {
				t.Fatalf("a large transaction gets %q", line)
			}
		}
		_ = c.Close()

		time.Sleep(silentFor + time.Second)
		c = p.connect()
		c.send(large)
		c.want("+OK\r\n")
		time.Sleep(2 * silentFor) // the time limit has ended with the command
		c.send("PING\r\n")
		c.want("+PONG\r\n")
	})
}

func TestSmallCommandRunsWhenTheMemoryIsUsedUp(t *testing.T) {
	withPages(t, 100, 0, func(p *pages) {
		c := p.connect()
		go func() { _, _ = io.WriteString(c, "GET k\r\n") }()
		if line, err := c.in.ReadString('\n'); line != "$100\r\n" {
			t.Errorf("the reply begins with %q; %v", line, err)
		}
	})
}
