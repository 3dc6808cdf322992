package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestReadModifyWrites(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		c := connect(t, nil, nodes[0])
		ctx := t.Context()
		if r, err := c.Get(ctx, "k"); !errors.Is(err, client.ErrKeyNotFound) || r == nil || len(r.Values) != 0 {
			t.Fatalf("a key that was never written: %v, %v", r, err)
		}
		if r, err := c.Get(ctx, "k"); !errors.Is(err, client.ErrKeyNotFound) {
			t.Fatal(err)
		} else if _, err = c.Delete(ctx, "k", r.Context); err != nil {
			t.Errorf("a delete of what a read did not find: %v", err)
		}
		seen, err := c.Put(ctx, "k", []byte("a"), nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = c.Put(ctx, "k", []byte("b"), nil); err != nil {
			t.Fatal(err)
		}
		r, err := c.Get(ctx, "k")
		if err != nil || len(r.Values) != 2 {
			t.Fatalf("%v, %v", r, err)
		}
		if o := r.Values[0].VectorClock.Compare(r.Values[1].VectorClock); o != client.Concurrent {
			t.Errorf("siblings are %v", o)
		}
		if _, err = c.Put(ctx, "k", []byte("c"), r.Context); err != nil {
			t.Fatal(err)
		}
		if r, err = c.Get(ctx, "k"); err != nil || len(r.Values) != 1 || string(r.Values[0].Data) != "c" {
			t.Fatalf("%v, %v", r, err)
		}
		if _, err = c.Put(ctx, "other", nil, seen); !errors.Is(err, client.ErrInvalidContext) {
			t.Errorf("the context of another key: %v", err)
		}
		if _, err = c.Delete(ctx, "k", nil, client.Overwrite()); err != nil {
			t.Fatal(err)
		}
		if _, err = c.Get(ctx, "k"); !errors.Is(err, client.ErrKeyNotFound) {
			t.Errorf("a deleted key: %v", err)
		}
	})
}

func TestOptions(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		c := connect(t, nil, nodes...)
		ctx := t.Context()
		var met client.QuorumMet
		for w := 1; w <= 3; w++ {
			if _, err := c.Put(ctx, "k", []byte("v"), nil, client.Overwrite(), client.WithW(w), client.Strict(), client.ReportQuorum(&met)); err != nil {
				t.Fatal(err)
			}
			if met.Required != w || met.Replicas < w {
				t.Errorf("w=%d: %+v", w, met)
			}
			r, err := c.Get(ctx, "k", client.WithR(w), client.Sloppy(), client.ReportQuorum(&met))
			if err != nil {
				t.Fatal(err)
			}
			if met.Required != w || met.Replicas < w || r.Quorum != met {
				t.Errorf("r=%d: %+v, %+v", w, met, r.Quorum)
			}
		}
		if _, err := c.Get(ctx, "k", client.BlockingRepair(), client.WithR(2)); err != nil {
			t.Errorf("a blocking read: %v", err)
		}
		// Two writes with the same idempotency key are one.
		for range 2 {
			if _, err := c.Put(ctx, "once", []byte("v"), nil, client.WithIdempotencyKey("mine")); err != nil {
				t.Fatal(err)
			}
		}
		r, err := c.Get(ctx, "once")
		if err != nil || len(r.Values) != 1 {
			t.Fatalf("%v, %v", r, err)
		}
		for _, n := range r.Values[0].VectorClock.Counters() {
			if n != 1 {
				t.Errorf("the write was executed %d times", n)
			}
		}
	})
}

func TestRequestsRefused(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 1, testnode.Config(1))
		c := connect(t, nil, nodes...)
		ctx := t.Context()
		seen, err := c.Put(ctx, "k", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		put := func(options ...client.Option) error {
			_, err := c.Put(ctx, "k", nil, nil, options...)
			return err
		}
		get := func(options ...client.Option) error {
			_, err := c.Get(ctx, "k", options...)
			return err
		}
		long := strings.Repeat("k", 2049)
		_, noKey := c.Get(ctx, "")
		_, longKey := c.Get(ctx, long)
		_, largeValue := c.Put(ctx, "k", make([]byte, 16<<20+1), nil)
		_, largerValue := c.Put(ctx, "k", make([]byte, 2<<20), nil) // larger than the limit of the node
		_, both := c.Put(ctx, "k", nil, seen, client.Overwrite())
		_, neither := c.Delete(ctx, "k", nil)
		_, other := c.Get(ctx, "other", client.WithSeen(seen))
		for name, c := range map[string]struct{ err, kind error }{
			"no key":                       {noKey, client.ErrInvalidRequest},
			"a long key":                   {longKey, client.ErrTooLarge},
			"a value that no node accepts": {largeValue, client.ErrTooLarge},
			"a large value":                {largerValue, client.ErrTooLarge},
			"context and overwrite":        {both, client.ErrInvalidRequest},
			"a delete with neither":        {neither, client.ErrInvalidRequest},
			"r=0":                          {get(client.WithR(0)), client.ErrInvalidRequest},
			"r=4":                          {get(client.WithR(4)), client.ErrInvalidRequest},
			"w=300":                        {put(client.WithW(300)), client.ErrInvalidRequest},
			"no timeout":                   {put(client.WithTimeout(0)), client.ErrInvalidRequest},
			"a long timeout":               {put(client.WithTimeout(2 * time.Minute)), client.ErrInvalidRequest},
			"no idempotency key":           {put(client.WithIdempotencyKey("")), client.ErrInvalidRequest},
			"a zero write ID":              {put(client.WithIdempotencyKey(strings.Repeat("0", 32))), client.ErrInvalidRequest},
			"a read that overwrites":       {get(client.Overwrite()), client.ErrInvalidRequest},
			"a read with Settle":           {get(client.Settle(client.LastWriteWins)), client.ErrInvalidRequest},
			"a write with BlockingRepair":  {put(client.BlockingRepair()), client.ErrInvalidRequest},
			"a write with WithSeen":        {put(client.WithSeen(seen)), client.ErrInvalidRequest},
			"a read with another context":  {other, client.ErrInvalidContext},
			"repair with sloppy quorums":   {get(client.BlockingRepair(), client.Sloppy()), client.ErrInvalidRequest},
		} {
			e, ok := errors.AsType[*client.Error](c.err)
			if !ok || !errors.Is(c.err, c.kind) {
				t.Errorf("%s: %v", name, c.err)
			} else if e.Op != "get" && e.Outcome != client.NotWritten {
				t.Errorf("%s: outcome %q", name, e.Outcome)
			}
		}
	})
}

// TestErrorsOfRootPackage checks that errors, contexts and values of a client have the
// types of the root package.
func TestErrorsOfRootPackage(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 1, testnode.Config(1))
		c := connect(t, nil, nodes...)
		seen, err := nodes[0].Put(t.Context(), "k", []byte("a"), nil)
		if err != nil {
			t.Fatal(err)
		}
		if seen, err = c.Put(t.Context(), "k", []byte("b"), seen); err != nil {
			t.Fatal(err)
		}
		if _, err = nodes[0].Put(t.Context(), "k", []byte("c"), seen); err != nil {
			t.Fatal(err)
		}
		r, err := c.Get(t.Context(), "k")
		if err != nil || len(r.Values) != 1 || string(r.Values[0].Data) != "c" {
			t.Fatalf("%v, %v", r, err)
		}
		_, err = c.Get(t.Context(), "never")
		if e, ok := errors.AsType[*dynamo.Error](err); !ok || !errors.Is(err, dynamo.ErrKeyNotFound) || e.Op != "get" {
			t.Errorf("%v", err)
		}
	})
}

// TestLayoutChanges checks that the client uses nodes that join, and continues when the
// node that it was given stops.
func TestLayoutChanges(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		cfg := testnode.Config(3)
		cfg.W = 1
		nodes := []*dynamo.Node{testnode.Start(t, "n1", cfg)}
		c := connect(t, patient(), nodes[0])
		cfg.Seeds = []string{nodes[0].Addr()}
		for i := range 3 {
			nodes = append(nodes, testnode.Start(t, fmt.Sprint("joins", i), cfg))
			if _, err := c.Put(t.Context(), fmt.Sprint(i), nil, nil, client.Overwrite()); err != nil {
				t.Fatal(err)
			}
		}
		testnode.AwaitReady(t, nodes...)
		eventually.Succeeds(t, "four nodes and three owners", func() error {
			if addrs, width := client.Addrs(c); len(addrs) != 4 || width != 3 {
				return fmt.Errorf("there are the nodes %v and %d owners", addrs, width)
			}
			return nil
		})
		if err := nodes[0].Stop(); err != nil {
			t.Fatal(err)
		}
		for i := range 100 {
			if _, err := c.Put(t.Context(), fmt.Sprint(i), nil, nil, client.Overwrite()); err != nil {
				t.Fatal(err)
			}
		}
		cfg.Seeds = []string{nodes[1].Addr()}
		nodes = append(nodes, testnode.Start(t, "late", cfg))
		eventually.Reaches(t, "the node that joined after that", func() []string {
			addrs, _ := client.Addrs(c)
			return addrs
		}, func(addrs []string) bool { return slices.Contains(addrs, nodes[4].Addr()) })
	})
}

func TestNewFails(t *testing.T) {
	cfg := client.DefaultConfig()
	cfg.Timeout, cfg.AttemptTimeout, cfg.Connections, cfg.Datacentre = 0, time.Hour, 17, strings.Repeat("d", 65)
	_, err := client.New(t.Context(), []string{"nonsense", ":1"}, cfg)
	if !errors.Is(err, client.ErrInvalidConfig) {
		t.Fatal(err)
	}
	for _, want := range []string{`"nonsense"`, `":1"`, "Timeout is 0s", "AttemptTimeout is 1h0m0s", "Connections is 17", "Datacentre is"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in: %v", want, err)
		}
	}
	if _, err = client.New(t.Context(), nil, nil); !errors.Is(err, client.ErrInvalidConfig) {
		t.Errorf("no addresses: %v", err)
	}
	if err := client.DefaultConfig().Validate(); err != nil {
		t.Error(err)
	}
	if err := (*client.Config)(nil).Validate(); !errors.Is(err, client.ErrInvalidConfig) {
		t.Errorf("no configuration: %v", err)
	}
	var config net.ListenConfig
	ln, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0") // it accepts connections and never answers
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err = client.New(ctx, []string{ln.Addr().String()}, nil); !errors.Is(err, client.ErrTimeout) ||
		!strings.HasSuffix(err.Error(), "timeout: no node has sent the topology: "+ln.Addr().String()+": no answer yet") {
		t.Errorf("no answer: %v", err)
	}
	ctx, cancel = context.WithCancel(t.Context())
	cancel()
	if _, err = client.New(ctx, []string{ln.Addr().String()}, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("a context that is cancelled: %v", err)
	}
}

// TestUnreachableNodes checks that the error of a request names the node that was tried
// last and the reason. The first attempt waits for the connection, and the second finds it
// down.
func TestUnreachableNodes(t *testing.T) {
	long.Only(t)
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		refused := errors.New("refused by the test")
		var down atomic.Bool
		cut := newCutter(t)
		cfg := client.DefaultConfig()
		cfg.Timeout = time.Second
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if down.Load() {
				return nil, refused
			}
			return cut.dial(ctx, addr)
		}
		nodes := testnode.StartCluster(t, 1, testnode.Config(1))
		c := connect(t, cfg, nodes...)
		down.Store(true)
		cut.all()
		for range 2 {
			_, err := c.Put(t.Context(), "k", nil, nil)
			e, ok := errors.AsType[*client.Error](err)
			if !ok || !errors.Is(err, client.ErrTimeout) || e.Outcome != client.NotWritten {
				t.Fatalf("%v", err)
			}
			if want := "the node cannot be reached: " + nodes[0].Addr() + ": " + refused.Error(); e.Detail != want {
				t.Errorf("the detail is %q; want %q", e.Detail, want)
			}
		}
	})
}

// TestReconnectResetsLatency checks that the latencies of a broken connection do not count
// for the next one.
func TestReconnectResetsLatency(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 1, testnode.Config(1))
		cut := newCutter(t)
		cfg := patient()
		cfg.Dial = cut.dial
		c := connect(t, cfg, nodes...)
		if _, err := c.Put(t.Context(), "k", nil, nil); err != nil {
			t.Fatal(err)
		}
		if client.Slow(c, nodes[0].Addr()) == 0 {
			t.Fatal("the latency of a node that has answered is not known")
		}
		cut.all()
		eventually.Reaches(t, "the latency to be reset", func() time.Duration { return client.Slow(c, nodes[0].Addr()) }, func(p99 time.Duration) bool { return p99 == 0 })
	})
}

// TestCloseLeavesNothing checks that all connections are closed when Close returns.
func TestCloseLeavesNothing(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 1, testnode.Config(1))
		cut := newCutter(t)
		cfg := patient()
		cfg.Connections, cfg.Dial = 16, cut.dial
		c := connect(t, cfg, nodes...)
		for range 2 * cfg.Connections {
			if _, err := c.Get(t.Context(), "k"); !errors.Is(err, client.ErrKeyNotFound) {
				t.Fatal(err)
			}
		}
		if n := cut.open(); n != 1+cfg.Connections {
			t.Fatalf("%d connections are open", n)
		}
		c.Close()
		if n := cut.open(); n > 0 {
			t.Errorf("%d connections are open after Close", n)
		}
	})
}

// TestSeveralConnections checks that requests use all connections of a node.
func TestSeveralConnections(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 1, testnode.Config(1))
		cut := newCutter(t)
		cfg := patient()
		cfg.Connections, cfg.Dial = 3, cut.dial
		c := connect(t, cfg, nodes...)
		for i := range 10 {
			if _, err := c.Put(t.Context(), fmt.Sprint(i), nil, nil); err != nil {
				t.Fatal(err)
			}
		}
		cut.all()
		if n := cut.count(); n != 1+3 { // one more watches the topology
			t.Errorf("there were %d connections", n)
		}
		if _, err := c.Get(t.Context(), "0"); err != nil {
			t.Errorf("after all connections were cut: %v", err)
		}
	})
}

func TestErrorOmitsThePasswordInAnAddress(t *testing.T) {
	_, err := client.New(t.Context(), []string{"rediss://default:hush", "more@127.0.0.1:1"}, nil)
	if err == nil || !strings.Contains(err.Error(), "user name or password") || strings.Contains(err.Error(), "hush") {
		t.Errorf("the error is %v", err)
	}
}
