//go:build long || race || simbugs

package library

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/store"
)

func TestMany(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		const items, underWay = 500, 128
		i := 0
		keys := func(yield func(string) bool) {
			for n := range items {
				if n > i+underWay {
					t.Fatalf("%d requests are running; want at most %d", n-i, underWay)
				}
				if !yield(fmt.Sprint("key-", n)) {
					return
				}
			}
		}
		for w := range c.PutMany(t.Context(), func(yield func(store.Item) bool) {
			for k := range keys {
				if !yield(store.Item{Key: k, Value: []byte(strings.ToUpper(k))}) {
					return
				}
			}
		}) {
			if w.Err != nil || w.Key != fmt.Sprint("key-", i) || w.Context == nil {
				t.Fatalf("item %d: %+v", i, w)
			}
			i++
		}
		if i != items {
			t.Errorf("%d of %d items", i, items)
		}
		i = 0
		for g := range c.GetMany(t.Context(), func(yield func(string) bool) {
			keys(yield)
			yield("never")
		}) {
			switch {
			case i == items:
				if g.Key != "never" || !errors.Is(g.Err, store.ErrKeyNotFound) || g.Result == nil {
					t.Errorf("a key that does not exist: %+v", g)
				}
			case g.Err != nil || !bytes.Equal(g.Result.Values[0].Data, []byte(strings.ToUpper(g.Key))):
				t.Errorf("item %d: %+v", i, g)
			}
			i++
		}
		if i != items+1 { // "never" comes last
			t.Errorf("%d of %d items", i, items+1)
		}
		begun := 0
		for range c.GetMany(t.Context(), func(yield func(string) bool) {
			for k := range keys {
				begun++
				if !yield(k) {
					return
				}
			}
		}) {
			break
		}
		if begun == 0 || begun == items {
			t.Errorf("a loop that ended early started %d reads", begun)
		}
	})
}

// TestManyReportNoQuorum checks that batches reject ReportQuorum.
func TestManyReportNoQuorum(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		var met store.QuorumMet
		keys, items := slices.Values([]string{"a", "b"}), slices.Values([]store.Item{{Key: "a"}, {Key: "b"}})
		for g := range c.GetMany(t.Context(), keys, store.ReportQuorum(&met)) {
			if !errors.Is(g.Err, store.ErrInvalidRequest) {
				t.Errorf("a read of %s: %v", g.Key, g.Err)
			}
		}
		for w := range c.PutMany(t.Context(), items, store.ReportQuorum(&met)) {
			if !errors.Is(w.Err, store.ErrInvalidRequest) {
				t.Errorf("a write of %s: %v", w.Key, w.Err)
			}
		}
	})
}

// numbered returns items whose keys and values are the numbers from 0 to n-1. All values share their memory, like the
// lines of a bufio.Scanner.
func numbered(n int) iter.Seq[store.Item] {
	return func(yield func(store.Item) bool) {
		var value []byte
		for i := range n {
			if value = fmt.Append(value[:0], i); !yield(store.Item{Key: string(value), Value: value}) {
				return
			}
		}
	}
}

// keysOfItems returns the keys of items.
func keysOfItems(items iter.Seq[store.Item]) iter.Seq[string] {
	return func(yield func(string) bool) { items(func(i store.Item) bool { return yield(i.Key) }) }
}

// wantWrote checks that each write has ended with its kind of error, or with none if that is nil.
func wantWrote(t *testing.T, results iter.Seq[store.Wrote], kinds ...error) {
	t.Helper()
	all := slices.Collect(results)
	if len(all) != len(kinds) {
		t.Errorf("%d results; want %d", len(all), len(kinds))
		return
	}
	for i, w := range all {
		if !errors.Is(w.Err, kinds[i]) || (w.Context == nil) != (w.Err != nil) {
			t.Errorf("item %d: %+v; want the error %v", i, w, kinds[i])
			return
		}
	}
}

// wantNumbered checks that the keys of numbered(n) have exactly their values.
func wantNumbered(t *testing.T, c database, n int) {
	t.Helper()
	i := 0
	for g := range c.GetMany(t.Context(), keysOfItems(numbered(n))) {
		if g.Err != nil || g.Key != fmt.Sprint(i) {
			t.Fatalf("key %d: %+v", i, g)
		}
		wantValues(t, g.Result, g.Key)
		i++
	}
	if i != n {
		t.Errorf("%d results for %d keys", i, n)
	}
}

func TestManyHaveTheirOwnOutcomes(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		ctx := t.Context()
		a := must(c.Put(ctx, "a", []byte("old"), nil))(t)
		wantWrote(t, c.PutMany(ctx, slices.Values([]store.Item{
			{Key: ""}, {Key: "a", Value: []byte("new")}, {Key: "b", Context: a}, {Key: "c", Value: make([]byte, 17<<20)}, {Key: "d"},
		})), store.ErrInvalidRequest, nil, store.ErrInvalidContext, store.ErrTooLarge, nil)

		items := slices.Values([]store.Item{{Key: "d"}, {Key: "a", Value: []byte("ignored"), Context: a}})
		wantWrote(t, c.DeleteMany(ctx, items), store.ErrInvalidRequest, nil) // d has no context
		wantValues(t, must(c.Get(ctx, "a"))(t), "new")

		wantWrote(t, c.DeleteMany(ctx, slices.Values([]store.Item{{Key: "a"}, {Key: "never"}}), store.Overwrite()), nil, nil)
		if keys := must(keysOf(c.Keys(ctx, "")))(t); !slices.Equal(keys, []string{"d"}) {
			t.Errorf("the keys %q are left", keys)
		}
	})
}

// With one idempotency key all items are stored, and no repetition of any of them adds a sibling.
func TestManyWithIdempotencyKey(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		ctx, name := t.Context(), store.WithIdempotencyKey("import 7")
		wantWrote(t, c.PutMany(ctx, numbered(20), name), make([]error, 20)...)
		wantNumbered(t, c, 20)
		// Equal siblings are listed once, so only a replaced value can show that a repetition stores nothing.
		repeated := []string{"7", "3", "5"}
		for _, key := range repeated {
			must(c.Put(ctx, key, []byte("later"), nil, store.Overwrite()))(t)
		}
		wantWrote(t, c.PutMany(ctx, slices.Values([]store.Item{{Key: "7", Value: []byte("7")}, {Key: "3", Value: []byte("3")}}), name), nil, nil)
		must(c.Put(ctx, "5", []byte("5"), nil, name))(t)
		for _, key := range repeated {
			wantValues(t, must(c.Get(ctx, key))(t), "later")
		}

		twice := []store.Item{{Key: "k", Value: []byte("a")}, {Key: "k", Value: []byte("b")}, {Key: "k", Value: []byte("a")}}
		wantWrote(t, c.PutMany(ctx, slices.Values(twice), name), nil, nil, nil)
		wantValues(t, must(c.Get(ctx, "k"))(t), "a", "b")
	})
}

func TestManyWriteNothingAfterCancel(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		wantWrote(t, c.PutMany(ctx, numbered(200)), slices.Repeat([]error{context.Canceled}, 200)...)
		if keys := must(keysOf(c.Keys(t.Context(), "")))(t); len(keys) > 0 {
			t.Errorf("%d keys are stored", len(keys))
		}
	})
}

// Batches go on when a node fails in the middle. Without a quorum, each key has its error.
func TestVirtualManyWithFailedNodes(t *testing.T) {
	onBothInLab(t, 3, nil, func(t *testing.T, l *lab, c database) {
		const keys = 400
		ctx := t.Context()
		wantWrote(t, c.PutMany(ctx, func(yield func(store.Item) bool) {
			for i := range numbered(keys) {
				if i.Key == fmt.Sprint(keys/2) {
					l.crash(2)
				}
				yield(i)
			}
		}), make([]error, keys)...)
		wantNumbered(t, c, keys)
		wantWrote(t, c.DeleteMany(ctx, numbered(10), store.Overwrite()), make([]error, 10)...)
		wantError(t, errorOf(c.Get(ctx, "9")), store.ErrKeyNotFound)

		l.crash(1)
		l.pass(time.Minute)
		wantWrote(t, c.PutMany(ctx, numbered(10), store.Strict()), slices.Repeat([]error{store.ErrQuorum}, 10)...)
	})
}

// Batches that are more than a node runs at a time wait there, and no write of them is refused.
func TestVirtualManyDoNotOverload(t *testing.T) {
	long.Only(t)
	oneShard := func(c *dynamo.Config) { c.Shards = 1 }
	onBothInLab(t, 3, oneShard, func(t *testing.T, l *lab, c database) {
		const batches, keys = 6, 300
		var running sync.WaitGroup
		l.split(0) // for less than the peer timeout; its requests stall, so the node lowers its limit
		for range batches {
			running.Go(func() { wantWrote(t, c.PutMany(t.Context(), numbered(keys)), make([]error, keys)...) })
			l.pass(45 * time.Millisecond)
		}
		l.net.Heal()
		running.Wait()
		if n := refusals(t, l.hosts[0].node); n != 0 {
			t.Errorf("the node has refused %v requests", n)
		}
	})
}

// refusals returns the number of requests that a node has refused as overloaded.
func refusals(t *testing.T, n *dynamo.Node) (sum float64) {
	t.Helper()
	for _, family := range gather(t, n) {
		for _, m := range family.GetMetric() {
			if family.GetName() == "dynamo_requests_total" && strings.Contains(m.String(), "overloaded") {
				sum += m.GetCounter().GetValue()
			}
		}
	}
	return sum
}
