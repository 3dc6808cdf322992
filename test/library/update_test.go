//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/store"
)

func TestUpdate(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		ctx := t.Context()
		add := func(s string) func([]store.Version) ([]byte, error) {
			return store.Modify(store.Union(","), func(v []byte) ([]byte, error) {
				return store.Union(",")([]store.Version{{Data: v}, {Data: []byte(s)}})
			})
		}
		if _, err := c.Update(ctx, "k", add("b")); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Put(ctx, "k", []byte("c"), nil); err != nil { // without a context
			t.Fatal(err)
		}
		seen, err := c.Update(ctx, "k", add("a"), store.WithTimeout(time.Minute), store.BlockingRepair())
		if err != nil {
			t.Fatal(err)
		}
		r, err := c.Get(ctx, "k")
		if err != nil || len(r.Values) != 1 || string(r.Values[0].Data) != "a,b,c" {
			t.Fatalf("%v, %v", r, err)
		}
		if _, err := c.Put(ctx, "k", []byte("d"), seen); err != nil {
			t.Fatal(err)
		}
		if r, err = c.Get(ctx, "k"); err != nil || len(r.Values) != 1 || string(r.Values[0].Data) != "d" {
			t.Fatalf("the context of an update does not cover its value: %v, %v", r, err)
		}
		mine := errors.New("mine")
		_, err = c.Update(ctx, "k", func([]store.Version) ([]byte, error) { return nil, mine })
		if e, ok := errors.AsType[*store.Error](err); !ok || !errors.Is(err, mine) || e.Outcome != store.NotWritten {
			t.Errorf("an error of the change: %v", err)
		}
		for name, option := range map[string]store.Option{
			"overwrite": store.Overwrite(), "an idempotency key": store.WithIdempotencyKey("x"), "w": store.WithW(0),
		} {
			if _, err := c.Update(ctx, "k", add("z"), option); !errors.Is(err, store.ErrInvalidRequest) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// TestSettle checks that an update merges a value that was written between its read and its
// write.
func TestSettle(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		for settle, want := range map[bool]int{false: 2, true: 1} {
			key := fmt.Sprint(settle)
			var options []store.Option
			if settle {
				options = append(options, store.Settle(store.Union(",")))
			}
			_, err := c.Update(t.Context(), key, func([]store.Version) ([]byte, error) {
				_, err := c.Put(t.Context(), key, []byte("theirs"), nil)
				return []byte("mine"), err
			}, options...)
			if err != nil {
				t.Fatal(err)
			}
			r, err := c.Get(t.Context(), key)
			if err != nil || len(r.Values) != want {
				t.Fatalf("settle %t: %d values, %v", settle, len(r.Values), err)
			}
			if settle && string(r.Values[0].Data) != "mine,theirs" {
				t.Errorf("the merged value is %q", r.Values[0].Data)
			}
		}
	})
}

// The update of the README works on both, with the names of either package.
func TestUpdateWithNamesOfEitherPackage(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		must(c.Put(t.Context(), "cart", []byte("milk"), nil, dynamo.Overwrite()))(t)
		must(c.Update(t.Context(), "cart", func(siblings []client.Version) ([]byte, error) {
			return dynamo.Union(",")(append(siblings, dynamo.Version{Data: []byte("tea")}))
		}, dynamo.Settle(client.Union(","))))(t)
		must(c.Update(t.Context(), "cart", dynamo.Modify(dynamo.LastWriteWins, func(cart []byte) ([]byte, error) {
			return append(cart, ",wine"...), nil
		})))(t)
		wantValues(t, must(c.Get(t.Context(), "cart"))(t), "milk,tea,wine")
	})
}

func TestUpdateOfMissingKeyWithLastWriteWins(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		wantError(t, errorOf(c.Update(t.Context(), "missing", store.LastWriteWins)), store.ErrKeyNotFound)
		wantError(t, errorOf(c.Get(t.Context(), "missing")), store.ErrKeyNotFound)
	})
}

func TestSession(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		ctx, s := t.Context(), c.NewSessionSize(1)
		first := must(s.Put(ctx, "k", []byte("a"), nil))(t)
		must(c.Put(ctx, "k", []byte("b"), nil))(t)
		wantValues(t, must(s.Get(ctx, "k", store.WithSeen(first)))(t), "a", "b")
		merged := must(s.Update(ctx, "k", store.Union(",")))(t)
		wantValues(t, must(s.Get(ctx, "k"))(t), "a,b")
		other := must(c.Put(ctx, "other", nil, nil))(t)
		wantError(t, errorOf(s.Get(ctx, "k", store.WithSeen(other))), store.ErrInvalidContext)
		must(s.Delete(ctx, "k", merged))(t)
		wantError(t, errorOf(s.Get(ctx, "k")), store.ErrKeyNotFound)
	})
}

// With Latest, batches, sessions and updates get only the newest sibling, and their writes replace all.
func TestVirtualLatestInCallsOfSeveralRequests(t *testing.T) {
	onBothInLab(t, 3, nil, func(t *testing.T, l *lab, c database) {
		ctx, s := t.Context(), c.NewSession()
		for _, value := range []string{"old", "new"} {
			must(s.Put(ctx, "k", []byte(value), nil))(t)
			l.pass(time.Second)
		}
		got := slices.Collect(c.GetMany(ctx, slices.Values([]string{"k"}), store.Latest()))[0]
		wantValues(t, must(got.Result, got.Err)(t), "new")
		wantValues(t, must(s.Get(ctx, "k", store.Latest()))(t), "new")
		must(s.Update(ctx, "k", store.Union(","), store.Latest()))(t)
		wantValues(t, must(s.Get(ctx, "k"))(t), "new")

		must(c.Update(ctx, "k", func([]store.Version) ([]byte, error) {
			return []byte("mine"), errorOf(c.Put(ctx, "k", []byte("theirs"), nil))
		}, store.Latest(), store.Settle(store.Union(","))))(t)
		wantValues(t, must(c.Get(ctx, "k"))(t), "mine,theirs")
	})
}

// A session does not go back in time when the only owner of a key fails, until it is told to forget the key.
func TestVirtualSessionWithFailedNode(t *testing.T) {
	oneCopy := func(c *dynamo.Config) { c.N, c.R, c.W = 1, 1, 1 }
	onBothInLab(t, 2, oneCopy, func(t *testing.T, l *lab, c database) {
		const keys = 12
		ctx, s, stale := t.Context(), c.NewSession(), 0
		l.pass(time.Minute) // until the layout has both nodes
		for i := range keys {
			must(s.Put(ctx, fmt.Sprint(i), []byte("v"), nil))(t)
		}
		l.powerOff(1)
		l.pass(time.Minute)
		for i := range keys {
			key := fmt.Sprint(i)
			read, err := s.Get(ctx, key)
			if err == nil {
				wantValues(t, read, "v")
				continue
			}
			stale++
			wantError(t, err, store.ErrStale)
			wantError(t, errorOf(s.Update(ctx, key, store.Union(","))), store.ErrStale)
			s.Forget(key)
			wantError(t, errorOf(s.Get(ctx, key)), store.ErrQuorum) // the fallback cannot say that the key is missing
		}
		if stale == 0 || stale == keys {
			t.Errorf("%d of %d reads are stale; each node should own some keys", stale, keys)
		}
	})
}

// Updates go on while one node of three has failed. Without a quorum they fail and write nothing.
func TestVirtualUpdateWithFailedNodes(t *testing.T) {
	onBothInLab(t, 3, nil, func(t *testing.T, l *lab, c database) {
		ctx := t.Context()
		grow := store.Modify(store.LastWriteWins, func(v []byte) ([]byte, error) { return append(v, 'x'), nil })
		must(c.Update(ctx, "k", grow))(t)
		l.powerOff(2)
		must(c.Update(ctx, "k", grow, store.Settle(store.LastWriteWins)))(t)
		l.powerOff(1)
		l.pass(time.Minute)
		_, err := c.Update(ctx, "k", grow)
		if e, ok := errors.AsType[*store.Error](err); !ok || !store.IsRetryable(err) || e.Outcome != store.NotWritten {
			t.Errorf("without a quorum: %v", err)
		}
		wantValues(t, must(c.Get(ctx, "k", store.WithR(1)))(t), "xx")
	})
}

// changes returns the calls that read, change and write the key k, each with a function that reads its expiry.
func changes(t *testing.T, c database, during func()) map[*store.Expiry]func(...store.Option) error {
	t.Helper()
	return map[*store.Expiry]func(...store.Option) error{
		c.Expiry("k"): func(options ...store.Option) error {
			change := func([]store.Version) ([]byte, error) { during(); return []byte("v"), nil }
			return errorOf(c.Update(t.Context(), "k", change, append(options, store.WithTimeout(time.Minute))...))
		},
		c.Guarded("k").Expiry(): func(options ...store.Option) error {
			change := func(store.GuardedValue) ([]byte, error) { during(); return []byte("v"), nil }
			return errorOf(c.Guarded("k").Change(t.Context(), change, options...))
		},
	}
}

func TestChangesKeepTheExpiry(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		soon, later := time.Now().Add(time.Hour), time.Now().Add(2*time.Hour)
		for expiry, change := range changes(t, c, func() {}) {
			for i, step := range []struct {
				options []store.Option
				want    time.Time
			}{
				{[]store.Option{store.WithExpires(soon)}, soon},
				{nil, soon},
				{[]store.Option{store.WithExpires(later)}, later},
				{[]store.Option{store.WithExpires(time.Time{})}, time.Time{}},
				{nil, time.Time{}},
			} {
				err := change(step.options...)
				if got := must(expiry.Time(t.Context()))(t); err != nil || !got.Equal(step.want) {
					t.Errorf("step %d: the key expires at %v, %v; want %v", i, got, err, step.want)
				}
			}
		}
	})
}

// If the key expires between the read and the write, the change starts again.
func TestVirtualKeyExpiresDuringAChange(t *testing.T) {
	onBothInLab(t, 3, nil, func(t *testing.T, l *lab, c database) {
		runs := 0
		for _, change := range changes(t, c, func() { runs++; l.pass(2 * time.Second) }) {
			runs = 0
			if err := errors.Join(change(store.WithTTL(time.Second)), change()); err != nil || runs != 3 {
				t.Errorf("the function has run %d times, %v; want once and then twice", runs, err)
			}
		}
	})
}
