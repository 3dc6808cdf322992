package redis

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// recorder is a backend in which each key has a value. It notes the requests whose contexts do not cover the latest
// write of their key.
type recorder struct {
	rules.Backend

	mu       sync.Mutex // guards the fields below
	stored   map[string]version.Siblings
	requests int
	without  []string      // such requests, as "get k"
	contexts int           // requests with a context
	next     contract.Code // of the next request, if it fails
	latest   version.Clock // the context of the latest request
}

func (*recorder) Process() {}

func (*recorder) Status() telemetry.ClusterStatus { return telemetry.ClusterStatus{} }

func (b *recorder) Enqueue(q *clientop.Request, _ time.Duration, to clientop.ResultReceiver) {
	r := b.execute(q)
	go func() {
		if f := to.Take(&clientop.Reply{Request: q, Result: r}); f != nil {
			f.Flush()
		}
	}()
}

func (b *recorder) execute(q *clientop.Request) clientop.Result {
	b.mu.Lock()
	defer b.mu.Unlock()
	key := q.Key.String()
	set := b.stored[key]
	b.requests++
	if !q.Context.Dominates(set.Clock) {
		b.without = append(b.without, fmt.Sprint(q.Op, " ", key))
	}
	if !q.Context.IsEmpty() {
		b.contexts++
	}
	b.latest = q.Context
	if code := b.next; code != 0 {
		b.next = 0
		if code == contract.CodeQuorum {
			return clientop.Result{Code: code, Outcome: clientop.Unknown, Abandoned: &version.WriteID{1}}
		}
		return clientop.Result{Code: code, Outcome: clientop.NotWritten}
	}
	if q.Op != clientop.OpGet {
		set, _ = set.Put(set.Clock, version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}, version.Write{Data: []byte("1")})
		b.stored[key] = set
	}
	return clientop.Result{Code: contract.CodeOK, Set: set, Context: set.Clock, Acknowledged: 1, Required: 1}
}

// recorded is a connection to a server with a recorder.
type recorded struct {
	*recorder
	t    *testing.T
	conn net.Conn
}

// withRecorder runs a test in virtual time.
func withRecorder(t *testing.T, test func(c *recorded)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &recorder{stored: map[string]version.Siblings{}}
		s := New(Options{
			Backend: b, Runner: newRunner(b), Peers: noPeers{}, Logger: slog.New(slog.DiscardHandler),
			Limits: rules.Limits{Replicas: func() int { return 1 }, MaxValueBytes: 100, Timeout: time.Second},
		})
		t.Cleanup(s.broker.Close)
		here, there := net.Pipe()
		var all sync.WaitGroup
		defer all.Wait()
		defer func() { _ = here.Close() }()
		all.Go(func() { s.serve(there, func() {}) })
		all.Go(func() { _, _ = io.Copy(io.Discard, here) })
		test(&recorded{b, t, here})
	})
}

// want sends commands at once, and checks which of their requests do not cover the latest write of their key.
func (c *recorded) want(without string, commands ...string) {
	c.t.Helper()
	c.requests, c.contexts, c.without = 0, 0, nil
	if _, err := io.WriteString(c.conn, strings.Join(commands, "\r\n")+"\r\n"); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(time.Second) // virtual time, in which refused requests are repeated
	synctest.Wait()
	if got := strings.Join(c.without, ", "); got != without || c.requests < len(commands) {
		c.t.Errorf("%.80q: of %d requests, %q miss a write of the connection; want %q", commands, c.requests, got, without)
	}
}

// each returns a text for each number from first to last.
func each(format string, first, last int) (all []string) {
	for i := first; i <= last; i++ {
		all = append(all, fmt.Sprintf(format, i))
	}
	return all
}

func TestCommandsCarryWritesOfTheirConnection(t *testing.T) {
	writes := []string{"SET k 1", "MSET k 1 l 1", "GETSET k 1", "DEL k", "GETDEL k", "INCR k", "SADD k a", "HDEL k f", "EXPIRE k 100"}
	reads := []string{"GET k", "MGET k l k", "EXISTS k", "TTL k", "SMEMBERS k", "HGET k f"}
	withRecorder(t, func(c *recorded) {
		for _, write := range writes {
			for _, next := range append(reads, writes...) {
				c.want("", write)
				c.want("", next)
				c.want("", write, next, write, next)
			}
		}
	})
}

func TestRepeatedRequestsCarryWrites(t *testing.T) {
	withRecorder(t, func(c *recorded) {
		c.want("", "SET k 1")
		c.next = contract.CodeOverloaded
		c.want("", "GET k", "GET k")
		if c.requests != 3 {
			t.Errorf("%d requests; want 3, because one is repeated", c.requests)
		}
		for _, failing := range []string{"GET k", "SET k 2"} {
			c.next = contract.CodeStale
			c.want("", failing)
			c.want("", "GET k")
		}
	})
}

func TestConnectionKeepsItsLatestWrites(t *testing.T) {
	withRecorder(t, func(c *recorded) {
		c.want("", "SET a 1")
		c.want("", "SET b 1")
		c.want("", "MSET "+strings.Join(each("k%d 1", 3, maxRecent), " "))
		c.want("", "SET a 2")
		c.want("", each("GET other%d", 1, 2*maxRecent)...)
		c.want("", "MGET a b "+strings.Join(each("k%d", 3, maxRecent), " "))
		c.want("", "SET c 1")
		c.want("get b", "MGET a b c "+strings.Join(each("k%d", 3, maxRecent), " "))
	})
}

func TestConnectionForgetsOldWrites(t *testing.T) {
	withRecorder(t, func(c *recorded) {
		c.want("", "SET k 1")
		time.Sleep(recentFor - 2*time.Second)
		c.want("", "GET k")
		c.want("get k", "GET k")
	})
}

// A read that succeeds without a write has asked all nodes for it. The next one need not.
func TestConnectionForgetsLostWrites(t *testing.T) {
	withRecorder(t, func(c *recorded) {
		c.want("", "SET k 1")
		clear(c.stored)
		for _, want := range []int{1, 0} {
			if c.want("", "GET k"); c.contexts != want {
				t.Errorf("%d requests have a context; want %d", c.contexts, want)
			}
		}
	})
}

func TestConnectionCancelsItsFailedWrites(t *testing.T) {
	withRecorder(t, func(c *recorded) {
		c.next = contract.CodeQuorum
		c.want("", "SET k 1")
		for _, command := range []string{"DEL k", "SET k 2"} {
			if c.want("", command); !c.latest.Cancels(version.WriteID{1}, 0) {
				t.Errorf("%s has the context %v, which does not cancel the failed write", command, c.latest)
			}
		}
	})
}
