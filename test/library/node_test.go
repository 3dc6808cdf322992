//go:build long || race || simbugs

package library

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/testkit/conform"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// checker compares the requests of checkedHTTP, and their answers, with the OpenAPI description.
var checker conform.Checker

func TestMain(m *testing.M) { leaks.Main(checker.Tests(m)) }

func checkedHTTP(t *testing.T) *http.Client {
	return &http.Client{Transport: checker.Transport(testnode.Transport(t))}
}

// clientConfig returns the default settings of a Go client, on the network of a test.
func clientConfig(t *testing.T) *client.Config {
	cfg := client.DefaultConfig()
	cfg.Dial = testnode.Dialer(t)
	return cfg
}

// engineOr returns the engine in the environment, or else usual.
func engineOr(usual string) string { return cmp.Or(os.Getenv("DYNAMO_ENGINE"), usual) }

// durableOr is engineOr for tests that need a durable engine.
func durableOr(usual string) string {
	if engine := engineOr(usual); engine != "memory" {
		return engine
	}
	return usual
}

// clone returns a copy of c. It shares the slices of c.
func clone(c *dynamo.Config) *dynamo.Config { return new(*c) }

func put(t *testing.T, n *dynamo.Node, key, value string, c *dynamo.Context, options ...dynamo.Option) *dynamo.Context {
	t.Helper()
	c, err := n.Put(t.Context(), key, []byte(value), c, options...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func get(t *testing.T, n *dynamo.Node, key string) *dynamo.GetResult {
	t.Helper()
	r, err := n.Get(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// wantValues checks that r has these values, in any order.
func wantValues(t *testing.T, r *dynamo.GetResult, want ...string) {
	t.Helper()
	left := map[string]int{}
	for _, w := range want {
		left[w]++
	}
	for _, v := range r.Values {
		left[string(v.Data)]--
	}
	for v, n := range left {
		if n != 0 {
			t.Errorf("the value %q is missing %d times; there are %d values", v, n, len(r.Values))
		}
	}
}

func TestReadModifyWrites(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		if _, err := n.Get(t.Context(), "k"); !errors.Is(err, dynamo.ErrKeyNotFound) {
			t.Fatalf("a key that was never written: %v", err)
		}
		var c *dynamo.Context
		for i := range 5 {
			put(t, n, "k", fmt.Sprint(i), c)
			c = get(t, n, "k").Context
		}
		r := get(t, n, "k")
		wantValues(t, r, "4")
		counters := r.Values[0].VectorClock.Counters()
		if len(counters) != 1 {
			t.Fatalf("the counters are %v, want those of one actor", counters)
		}
		for actor, counter := range counters {
			if counter != 5 || !strings.HasPrefix(actor, "n1~") {
				t.Errorf("the counter of %s is %d, want n1~… and 5", actor, counter)
			}
		}
		if age := time.Since(r.Values[0].Timestamp); age < 0 || age > time.Minute {
			t.Errorf("the value is %v old", age)
		}
	})
}

func TestSiblingsAndContexts(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		first := put(t, n, "k", "a", nil)
		put(t, n, "k", "b", nil)
		r := get(t, n, "k")
		wantValues(t, r, "a", "b")
		if o := r.Values[0].VectorClock.Compare(r.Values[1].VectorClock); o != dynamo.Concurrent {
			t.Errorf("siblings are %v", o)
		}
		put(t, n, "k", "c", first) // replaces a, but has not seen b
		wantValues(t, get(t, n, "k"), "b", "c")
		put(t, n, "k", "d", r.Context) // replaces b, but has not seen c
		wantValues(t, get(t, n, "k"), "c", "d")
		put(t, n, "k", "d", nil) // siblings with equal data are listed once
		r = get(t, n, "k")
		wantValues(t, r, "c", "d")
		put(t, n, "k", "e", r.Context)
		r = get(t, n, "k")
		wantValues(t, r, "e")
		put(t, n, "k", "f", nil, dynamo.Overwrite())
		wantValues(t, get(t, n, "k"), "f")
	})
}

func TestDelete(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		put(t, n, "k", "a", nil)
		old := get(t, n, "k").Context
		put(t, n, "k", "b", nil)
		if _, err := n.Delete(t.Context(), "k", old); err != nil {
			t.Fatal(err)
		}
		wantValues(t, get(t, n, "k"), "b")
		deleted, err := n.Delete(t.Context(), "k", nil, dynamo.Overwrite())
		if err != nil {
			t.Fatal(err)
		}
		r, err := n.Get(t.Context(), "k")
		if !errors.Is(err, dynamo.ErrKeyNotFound) || r == nil || len(r.Values) != 0 {
			t.Fatalf("a deleted key: %v, %v", r, err)
		}
		put(t, n, "k", "again", r.Context)
		wantValues(t, get(t, n, "k"), "again")
		put(t, n, "k", "beside", deleted)
		wantValues(t, get(t, n, "k"), "again", "beside")
		if _, err := n.Delete(t.Context(), "never", nil, dynamo.Overwrite()); err != nil {
			t.Errorf("deleting a key that does not exist: %v", err)
		}
	})
}

func TestContextsAsTokens(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		c, err := dynamo.ParseContext(put(t, n, "k", "a", nil).Token())
		if err != nil {
			t.Fatal(err)
		}
		put(t, n, "k", "b", c)
		wantValues(t, get(t, n, "k"), "b")
		if _, err := n.Put(t.Context(), "other", nil, c); !errors.Is(err, dynamo.ErrInvalidContext) {
			t.Errorf("the context of another key: %v", err)
		}
		if r, err := n.Get(t.Context(), "k", dynamo.WithSeen(c)); err != nil || len(r.Values) != 1 {
			t.Errorf("a read that covers the first value: %v, %v", r, err)
		}
		if _, err := n.Get(t.Context(), "other", dynamo.WithSeen(c)); !errors.Is(err, dynamo.ErrInvalidContext) {
			t.Errorf("a read with the context of another key: %v", err)
		}
		if _, err := dynamo.ParseContext("nonsense"); !errors.Is(err, dynamo.ErrInvalidContext) {
			t.Errorf("a token that is none: %v", err)
		}
		if c, err := dynamo.ParseContext(""); c != nil || err != nil || c.Token() != "" {
			t.Errorf("an empty token is %v (%v)", c, err)
		}
	})
}

func TestInvalidRequests(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		ctx := t.Context()
		c := put(t, n, "k", "a", nil)
		putWith := func(key string, value []byte, c *dynamo.Context, o ...dynamo.Option) error {
			_, err := n.Put(ctx, key, value, c, o...)
			return err
		}
		tests := map[string]struct{ err, want error }{
			"an empty key":             {putWith("", nil, nil), dynamo.ErrInvalidRequest},
			"a long key":               {putWith(strings.Repeat("k", 2049), nil, nil), dynamo.ErrTooLarge},
			"a large value":            {putWith("k", make([]byte, 1<<20+1), nil), dynamo.ErrTooLarge},
			"context and overwrite":    {putWith("k", nil, c, dynamo.Overwrite()), dynamo.ErrInvalidRequest},
			"W of 0":                   {putWith("k", nil, nil, dynamo.WithW(0)), dynamo.ErrInvalidRequest},
			"W above N":                {putWith("k", nil, nil, dynamo.WithW(2)), dynamo.ErrInvalidRequest},
			"R above N":                {putWith("k", nil, nil, dynamo.WithR(2)), dynamo.ErrInvalidRequest},
			"no timeout":               {putWith("k", nil, nil, dynamo.WithTimeout(0)), dynamo.ErrInvalidRequest},
			"a long timeout":           {putWith("k", nil, nil, dynamo.WithTimeout(time.Hour)), dynamo.ErrInvalidRequest},
			"an empty idempotency key": {putWith("k", nil, nil, dynamo.WithIdempotencyKey("")), dynamo.ErrInvalidRequest},
		}
		for name, test := range tests {
			var e *dynamo.Error
			if !errors.Is(test.err, test.want) || !errors.As(test.err, &e) || e.Outcome != dynamo.NotWritten {
				t.Errorf("%s: %v", name, test.err)
			}
		}
		if _, err := n.Delete(ctx, "k", nil); !errors.Is(err, dynamo.ErrInvalidRequest) {
			t.Errorf("a delete with neither context nor overwrite: %v", err)
		}
		if _, err := n.Get(ctx, "k", dynamo.Overwrite()); !errors.Is(err, dynamo.ErrInvalidRequest) {
			t.Errorf("a get that overwrites: %v", err)
		}
		if _, err := n.Get(ctx, "k", dynamo.Sloppy(), dynamo.BlockingRepair()); !errors.Is(err, dynamo.ErrInvalidRequest) {
			t.Errorf("a blocking get with a sloppy quorum: %v", err)
		}
		if err := putWith("k", nil, nil, dynamo.BlockingRepair()); !errors.Is(err, dynamo.ErrInvalidRequest) {
			t.Errorf("a put with blocking repair: %v", err)
		}
		if err := putWith("k", nil, nil, dynamo.WithSeen(c)); !errors.Is(err, dynamo.ErrInvalidRequest) {
			t.Errorf("a put with WithSeen: %v", err)
		}
	})
}

func TestIdempotencyKey(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		for range 3 {
			put(t, n, "k", "a", nil, dynamo.WithIdempotencyKey("order-17"))
		}
		put(t, n, "k", "b", nil, dynamo.WithIdempotencyKey("order-18"))
		r := get(t, n, "k")
		wantValues(t, r, "a", "b")
		for actor, counter := range r.Values[1].VectorClock.Counters() {
			if counter > 2 {
				t.Errorf("the counter of %s is %d after two writes", actor, counter)
			}
		}
	})
}

// A repetition gets the context of the first attempt through any node, also after the value was replaced.
func TestRepetitionOfReplacedWrite(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		first := put(t, nodes[0], "k", "a", nil, dynamo.WithIdempotencyKey("order-17"))
		put(t, nodes[1], "k", "b", first, dynamo.WithW(3), dynamo.Strict())
		for _, n := range nodes {
			if again := put(t, n, "k", "a", nil, dynamo.WithIdempotencyKey("order-17")); again.Token() != first.Token() {
				t.Errorf("the context is %v, and %v after a repetition", first, again)
			}
			wantValues(t, get(t, n, "k"), "b")
		}
	})
}

// The node copies the slices of the caller, and the caller gets copies.
func TestSlicesAreCopied(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		value := []byte("abc")
		if _, err := n.Put(t.Context(), "k", value, nil); err != nil {
			t.Fatal(err)
		}
		value[0] = 'x'
		r := get(t, n, "k")
		wantValues(t, r, "abc")
		r.Values[0].Data[0] = 'y'
		wantValues(t, get(t, n, "k"), "abc")
	})
}

func TestLifecycle(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests listening ports")
	n, err := testnode.New(t, "n1", testnode.AnyPort, testnode.Config(1))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Get(t.Context(), "k"); !errors.Is(err, dynamo.ErrNotReady) {
		t.Errorf("Get before Start: %v", err)
	}
	if got := n.Addr(); got != "127.0.0.1:0" {
		t.Errorf("the address before Start is %s", got)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); !errors.Is(err, dynamo.ErrAlreadyStarted) {
		t.Errorf("a second Start: %v", err)
	}
	var d net.Dialer
	conn, err := d.DialContext(t.Context(), "tcp", n.Addr())
	if err != nil {
		t.Fatalf("the node does not listen: %v", err)
	}
	if err := conn.Close(); err != nil {
		t.Error(err)
	}
	for range 2 {
		if err := n.Stop(); err != nil {
			t.Errorf("Stop: %v", err)
		}
	}
	select {
	case <-n.Done():
	default:
		t.Error("Done is not closed")
	}
	if err := n.Err(); err != nil {
		t.Errorf("Err after Stop: %v", err)
	}
	wantStopped(t, n)
}

func TestStopBeforeStart(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n, err := testnode.New(t, "n1", testnode.AnyPort, testnode.Config(1))
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Stop(); err != nil {
			t.Errorf("Stop: %v", err)
		}
		wantStopped(t, n)
	})
}

// wantStopped checks that all calls return ErrStopped.
func wantStopped(t *testing.T, n *dynamo.Node) {
	t.Helper()
	ctx := t.Context()
	_, getErr := n.Get(ctx, "k")
	_, putErr := n.Put(ctx, "k", nil, nil)
	_, deleteErr := n.Delete(ctx, "k", nil, dynamo.Overwrite())
	for name, err := range map[string]error{
		"Start": n.Start(), "Join": n.Join([]string{"127.0.0.1:1"}), "Ready": n.Ready(ctx),
		"Get": getErr, "Put": putErr, "Delete": deleteErr,
	} {
		if !errors.Is(err, dynamo.ErrStopped) {
			t.Errorf("%s of a stopped node: %v", name, err)
		}
	}
	if n.Status().Serving {
		t.Error("the status of a stopped node says that it serves")
	}
}

func TestBusyPort(t *testing.T) {
	t.Parallel()
	testnode.UseSockets(t, "it tests listening ports")
	first := testnode.StartAlone(t)
	second, err := testnode.New(t, "n2", first.Addr(), testnode.Config(1))
	if err != nil {
		t.Fatal(err)
	}
	err = second.Start()
	if err == nil || !strings.Contains(err.Error(), first.Addr()+" is in use") {
		t.Errorf("a busy port: %v", err)
	}
	if err := first.Stop(); err != nil {
		t.Fatal(err)
	}
	if err := second.Start(); err != nil { // Start may be called again after an error
		t.Errorf("the second start, with a free port: %v", err)
	}
	if err := second.Stop(); err != nil {
		t.Error(err)
	}
}

func TestAdvertisedAddress(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(1)
		c.AdvertiseAddr, c.SecretFile = "127.0.0.1:0", secretFile(t, secret.New())
		n, err := testnode.New(t, "n1", "0.0.0.0:0", c)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = n.Stop() }()
		host, port, err := net.SplitHostPort(n.Addr())
		if err != nil || host != "127.0.0.1" || port == "0" {
			t.Errorf("the address is %s", n.Addr())
		}
	})
}

func TestCluster(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		for i, n := range nodes {
			put(t, n, fmt.Sprint("k", i), "v", nil)
		}
		for i := range nodes {
			for _, n := range nodes {
				wantValues(t, get(t, n, fmt.Sprint("k", i)), "v")
			}
		}
		st := nodes[2].Status()
		if len(st.Members) != 3 || st.UnderReplicated || !st.Serving || st.Layout.Owners != 3 || !st.Layout.Stable {
			t.Errorf("status %+v", st)
		}

		put(t, nodes[0], "blind", "a", nil)
		put(t, nodes[1], "blind", "b", nil)
		r := get(t, nodes[2], "blind")
		wantValues(t, r, "a", "b")
		put(t, nodes[2], "blind", "c", r.Context)
		wantValues(t, get(t, nodes[0], "blind"), "c")
	})
}

// With two of three nodes down, the error of a write says how many replicas have stored it.
func TestTwoOfThreeNodesGone(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		put(t, nodes[0], "k", "v", nil)
		for _, n := range nodes[1:] {
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		_, err := nodes[0].Put(t.Context(), "k", []byte("w"), nil)
		var q *dynamo.QuorumError
		if !errors.As(err, &q) || q.Required != 2 || q.Acknowledged > 1 || q.Outcome == "" {
			t.Errorf("a put with two nodes down: %v (%+v)", err, q)
		}
		if !errors.Is(err, dynamo.ErrQuorum) && !errors.Is(err, dynamo.ErrTimeout) {
			t.Errorf("the error is neither ErrQuorum nor ErrTimeout: %v", err)
		}
		r, err := nodes[0].Get(t.Context(), "k", dynamo.WithR(1))
		if err != nil || len(r.Values) == 0 {
			t.Errorf("a get of one replica: %v", err)
		}
	})
}

func TestJoinRefused(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		first, second := testnode.StartAlone(t), testnode.Start(t, "n2", testnode.Config(1))
		put(t, second, "k", "v", nil)
		err := second.Join([]string{first.Addr()})
		if !errors.Is(err, dynamo.ErrJoinRefused) {
			t.Errorf("the join of a node with keys: %v", err)
		}
		for _, seeds := range [][]string{nil, {"nowhere"}, {"0.0.0.0:1"}} {
			if err := second.Join(seeds); !errors.Is(err, dynamo.ErrInvalidRequest) {
				t.Errorf("the join of %q: %v", seeds, err)
			}
		}
	})
}

func TestReadySaysWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.Start(t, "n1", testnode.Config(3))
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		err := n.Ready(ctx)
		var e *dynamo.Error
		if !errors.Is(err, dynamo.ErrTimeout) || !errors.As(err, &e) || !strings.Contains(e.Detail, "1 of 3") {
			t.Errorf("Ready of one node of three: %v", err)
		}
		put(t, n, "k", "v", nil) // it already serves
		if !n.Status().UnderReplicated {
			t.Error("the status does not say that the cluster is under-replicated")
		}
	})
}

// A new node with seeds joins their cluster.
func TestSeeds(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		first := testnode.Start(t, "n1", testnode.Config(2))
		c := testnode.Config(2)
		c.Seeds = []string{first.Addr()}
		second := testnode.Start(t, "n2", c)
		testnode.AwaitReady(t, second)
		put(t, second, "k", "v", nil)
		wantValues(t, get(t, first, "k"), "v")
	})
}

func TestRestartFindsItsData(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		for _, sync := range []string{dynamo.SyncAlways, dynamo.SyncInterval} {
			c := testnode.Config(1)
			c.StorageEngine, c.StoragePath, c.Sync = durableOr("pebble"), t.TempDir(), sync
			n := testnode.Start(t, "n1", c)
			old := put(t, n, "k", "v1", nil)
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
			n = testnode.Start(t, "n1", c)
			wantValues(t, get(t, n, "k"), "v1")
			put(t, n, "k", "v2", old)
			wantValues(t, get(t, n, "k"), "v2")
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
			other, err := testnode.New(t, "n2", testnode.AnyPort, c)
			if err != nil {
				t.Fatal(err)
			}
			if err := other.Start(); err == nil || !strings.Contains(err.Error(), `"n1"`) {
				t.Errorf("a node with the data of another one: %v", err)
			}
		}
	})
}

// boltdb is another name of bolt, so a node finds its data under both.
func TestBoltdbIsBolt(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(1)
		c.StorageEngine, c.StoragePath = "boltdb", t.TempDir()
		n := testnode.Start(t, "n1", c)
		put(t, n, "k", "v", nil)
		stop(t, n)
		c.StorageEngine = "bolt"
		wantValues(t, get(t, testnode.Start(t, "n1", c), "k"), "v")
	})
}

// A failure of the storage stops the node, and errors of later calls have the failure.
func TestFailureStopsTheNode(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		cause := errors.New("the disk is gone")
		testaccess.Service(n).Parts().Fail(cause)
		<-n.Done()
		if err := n.Err(); !errors.Is(err, cause) {
			t.Errorf("Err: %v", err)
		}
		wantStopped(t, n)
		if _, err := n.Get(t.Context(), "k"); !errors.Is(err, cause) || !strings.Contains(err.Error(), cause.Error()) {
			t.Errorf("the error of Get does not have the failure: %v", err)
		}
	})
}

func TestConcurrentUse(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				key := fmt.Sprint("k", i%2)
				for range 50 {
					if _, err := n.Put(t.Context(), key, []byte("v"), nil, dynamo.Overwrite()); err != nil {
						t.Error(err)
					}
					if _, err := n.Get(t.Context(), key); err != nil {
						t.Error(err)
					}
					_ = n.Status()
				}
			})
		}
		wg.Wait()
		for range 4 {
			wg.Go(func() {
				if err := n.Stop(); err != nil {
					t.Errorf("Stop: %v", err)
				}
			})
			wg.Go(func() {
				if _, err := n.Get(t.Context(), "k0"); err != nil && !errors.Is(err, dynamo.ErrStopped) {
					t.Errorf("Get while the node stops: %v", err)
				}
			})
		}
		wg.Wait()
	})
}

// A request ends with its context, and its error says why.
func TestContextEndsRequests(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := n.Put(ctx, "k", nil, nil)
		if err != nil && !errors.Is(err, context.Canceled) {
			t.Errorf("the context was canceled before: %v", err)
		}
		late, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
		defer cancel()
		if _, err = n.Put(late, "k", nil, nil); !errors.Is(err, dynamo.ErrTimeout) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the deadline has passed: %v", err)
		}
	})
}

func TestReportQuorum(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		nodes := testnode.StartCluster(t, 3, testnode.Config(3))
		var put, get dynamo.QuorumMet
		if _, err := nodes[0].Put(t.Context(), "k", []byte("v"), nil, dynamo.ReportQuorum(&put)); err != nil {
			t.Fatal(err)
		}
		res, err := nodes[1].Get(t.Context(), "k", dynamo.ReportQuorum(&get))
		if err != nil {
			t.Fatal(err)
		}
		want := dynamo.QuorumMet{Replicas: 2, Required: 2}
		if put != want || get != want || res.Quorum != want {
			t.Errorf("the quorum of the put is %+v, and that of the get %+v and %+v; want %+v", put, get, res.Quorum, want)
		}
	})
}

// The third node is silent instead of stopped. Otherwise the put could fail before the others have answered.
func TestVirtualReportQuorumOfFailure(t *testing.T) {
	inLab(t, 3, 1, nil, func(t *testing.T, l *lab) {
		l.split(2)
		var met dynamo.QuorumMet
		_, err := l.hosts[0].node.Put(t.Context(), "k", []byte("v"), nil, dynamo.WithW(3), dynamo.ReportQuorum(&met))
		if err == nil || met.Replicas != 2 || met.Required != 3 {
			t.Errorf("a put that needs a silent node: %v, %+v", err, met)
		}
	})
}

// The advertised host stands for a name with an outdated DNS entry: no node listens there.
func TestNodesMeetAtTheirAnnouncedIP(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		c := testnode.Config(2)
		c.AdvertiseAddr, c.AdvertiseIP = "127.0.0.2:0", "127.0.0.1"
		first := testnode.Start(t, "n1", c)
		_, port, _ := strings.Cut(first.Addr(), ":")
		c.Seeds = []string{"127.0.0.1:" + port}
		second := testnode.Start(t, "n2", c)
		testnode.AwaitReady(t, second)
		put(t, second, "k", "v", nil)
	})
}
