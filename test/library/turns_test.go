//go:build long || race || simbugs

package library

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// withSlowDisks runs a test with three nodes, whose syncs take virtual time.
func withSlowDisks(t *testing.T, test func(t *testing.T, l *lab)) {
	t.Helper()
	oneShard := func(c *dynamo.Config) {
		c.StorageEngine = "pebble"
		c.Shards = 1
		c.RedisDatabase0 = dynamo.RedisDatabase0Ordinary
	}
	inLab(t, 3, 1, oneShard, func(t *testing.T, l *lab) {
		for _, h := range l.hosts {
			h.worn.Store(int64(3 * time.Millisecond))
		}
		defer l.pass(time.Second) // until the last slow sync has ended
		defer func() {
			for _, h := range l.hosts {
				h.worn.Store(0)
			}
		}()
		test(t, l)
	})
}

// besideQuietClient calls work while a client writes one key after the other at a node. It returns the times of the client's
// slowest write before the work, and beside it.
func (l *lab) besideQuietClient(node int, work func()) (before, beside time.Duration) {
	send := l.redisAt("quiet", node)
	write := func() time.Duration {
		time.Sleep(10 * time.Millisecond)
		return timeOf(func() { send("SET", "quiet", "v") })
	}
	write() // connects
	for range 70 {
		before = max(before, write())
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	for {
		beside = max(beside, write())
		select {
		case <-done:
			return before, beside
		default:
		}
	}
}

func timeOf(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

// numberedTexts returns n texts, each with its number.
func numberedTexts(format string, n int) (texts []string) {
	for i := range n {
		texts = append(texts, fmt.Sprintf(format, i))
	}
	return texts
}

// pipeline returns a function that sends commands to the first node without waiting for their replies, which must be OK.
func (l *lab) pipeline(commands ...string) func() {
	conn := must(l.net.Dialer("busy")(l.t.Context(), "n1:7171"))(l.t)
	l.t.Cleanup(func() { _ = conn.Close() })
	var request []byte
	for _, command := range commands {
		args := strings.Fields(command)
		request = fmt.Appendf(request, "*%d\r\n", len(args))
		for _, arg := range args {
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	return func() {
		var writing sync.WaitGroup
		defer writing.Wait()
		writing.Go(func() { _, _ = conn.Write(request) }) // the read fails too
		want := strings.Repeat("+OK\r\n", len(commands))
		got := make([]byte, len(want))
		if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
			l.t.Errorf("the replies are %.100q: %v", strings.ReplaceAll(string(got), "+OK\r\n", ""), err)
		}
	}
}

func TestQuietClientPassesAPipeline(t *testing.T) {
	long.Only(t)
	withSlowDisks(t, func(t *testing.T, l *lab) {
		before, beside := l.besideQuietClient(0, l.pipeline(numberedTexts("SET k%d v", 3000)...))
		if beside > 5*before { // it waits for a place, and then for up to two syncs
			t.Errorf("a write takes up to %v beside a pipeline, and %v without one", beside, before)
		}
	})
}

// Only lasting load yields. Virtual time cannot show that a peer's CPU stays free. It shows that a batch needs more round trips.
func TestBatchesYieldOnlyToOtherClients(t *testing.T) {
	long.Only(t)
	const keys = 128
	for name, newBatch := range map[string]func(l *lab) func(){
		"a pipeline": func(l *lab) func() { return l.pipeline(numberedTexts("SET k%d v", keys)...) },
		"MSET":       func(l *lab) func() { return l.pipeline("MSET" + strings.Join(numberedTexts(" k%d v", keys), "")) },
		"HTTP":       func(l *lab) func() { return l.batchOverHTTP(keys) },
		"Go client":  func(l *lab) func() { return l.batchOfGoClient(2 * keys) }, // it divides them among the nodes
	} {
		t.Run(name, func(t *testing.T) {
			withSlowDisks(t, func(t *testing.T, l *lab) {
				batch := newBatch(l)
				var alone []time.Duration
				for range 12 { // for so long that the nodes would take it for a quiet client
					alone = append(alone, timeOf(batch))
					time.Sleep(100 * time.Millisecond)
				}
				var beside []time.Duration
				l.besideQuietClient(1, func() {
					for began := time.Now(); time.Since(began) < 500*time.Millisecond; {
						beside = append(beside, timeOf(batch))
					}
				})
				if burst := beside[0]; burst >= 2*slices.Max(alone[8:]) {
					t.Errorf("a single batch takes %v beside a client of another node, and %v alone", burst, alone)
				}
				if slices.Max(beside) < 2*slices.Min(alone[8:]) {
					t.Errorf("one batch after the other takes %v beside a client of another node, and %v alone", beside, alone)
				}
			})
		})
	}
}

func (l *lab) batchOverHTTP(keys int) func() {
	c := nodehttp.New(nodehttp.Options{Dial: l.net.Dialer("busy")})
	l.t.Cleanup(c.Close)
	puts := numberedTexts(`{"op":"put","key":"k%d","value":"v","overwrite":true}`, keys)
	body := []byte(`{"requests":[` + strings.Join(puts, ",") + "]}")
	return func() {
		a, err := c.Do(l.t.Context(), &nodehttp.Request{Method: http.MethodPost, Addr: "n1:7171", Path: "/v1/batch", Body: body}, 1<<20)
		if err != nil || a.Status != http.StatusOK {
			l.t.Errorf("the batch gets %+v: %v", a, err)
		}
	}
}

func (l *lab) batchOfGoClient(keys int) func() {
	cfg := client.DefaultConfig()
	cfg.Dial = l.net.Dialer("busy")
	c := must(client.New(l.t.Context(), []string{"n1:7171"}, cfg))(l.t)
	l.t.Cleanup(c.Close)
	return func() {
		var callers sync.WaitGroup
		for _, key := range numberedTexts("k%d", keys) {
			callers.Go(func() {
				if _, err := c.Put(l.t.Context(), key, nil, nil, client.Overwrite()); err != nil {
					l.t.Error(err)
				}
			})
		}
		callers.Wait()
	}
}
