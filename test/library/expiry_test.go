//go:build long || race || simbugs

package library

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// A value expires on all nodes at once. Then the key reads as deleted, and what the value replaced does not
// come back.
func TestVirtualValuesExpire(t *testing.T) {
	inLab(t, 3, 17, nil, func(t *testing.T, l *lab) {
		seen := put(t, l.hosts[0].node, "k", "old", nil, dynamo.WithW(3))
		put(t, l.hosts[1].node, "k", "new", seen, dynamo.WithTTL(20*time.Second))
		expires := time.Now().Add(20 * time.Second)
		for _, h := range l.hosts {
			r := get(t, h.node, "k")
			wantValues(t, r, "new")
			if at := r.Values[0].Expires; at.After(expires) || expires.Sub(at) > time.Second {
				t.Errorf("%s: the value ends at %v; want %v", h.name, at, expires)
			}
		}
		l.pass(time.Until(expires))
		for _, h := range l.hosts {
			r, err := h.node.Get(t.Context(), "k")
			if !errors.Is(err, dynamo.ErrKeyNotFound) || len(r.Values) != 0 || r.Context.Token() == "" {
				t.Errorf("%s: after the end: %+v, %v", h.name, r, err)
			}
		}
		// The context covers the expired value. The next value never expires.
		r, _ := l.hosts[2].node.Get(t.Context(), "k")
		put(t, l.hosts[0].node, "k", "next", r.Context)
		l.pass(time.Minute)
		r = get(t, l.hosts[1].node, "k")
		wantValues(t, r, "next")
		if !r.Values[0].Expires.IsZero() {
			t.Errorf("a value without a ttl ends at %v", r.Values[0].Expires)
		}
	})
}

func TestExpiryOptions(t *testing.T) {
	t.Parallel()
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t)
		expires := time.Now().Add(time.Hour).UTC()
		put(t, n, "k", "v", nil, dynamo.WithExpires(expires))
		first := get(t, n, "k")
		if at := first.Values[0].Expires; !at.Equal(expires) {
			t.Errorf("the value ends at %v; want %v", at, expires)
		}
		put(t, n, "k", "w", first.Context, dynamo.WithExpires(first.Values[0].Expires)) // keeps the expiry
		if at := get(t, n, "k").Values[0].Expires; !at.Equal(expires) {
			t.Errorf("the next value ends at %v; want %v", at, expires)
		}
		put(t, n, "k", "x", nil, dynamo.Overwrite(), dynamo.WithExpires(time.Time{}))
		if at := get(t, n, "k").Values[0].Expires; !at.IsZero() {
			t.Errorf("a zero time means %v", at)
		}
		for name, options := range map[string][]dynamo.Option{
			"no ttl": {dynamo.WithTTL(0)}, "a negative ttl": {dynamo.WithTTL(-1)}, "a past time": {dynamo.WithExpires(time.Now().Add(-time.Second))},
			"1970": {dynamo.WithExpires(time.Unix(0, 0))}, "2999": {dynamo.WithExpires(time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC))}, "both": {dynamo.WithTTL(1), dynamo.WithExpires(expires)},
		} {
			_, err := n.Put(t.Context(), "k", nil, nil, options...)
			if e, ok := errors.AsType[*dynamo.Error](err); !ok || !errors.Is(err, dynamo.ErrInvalidRequest) || e.Outcome != dynamo.NotWritten {
				t.Errorf("%s: %v", name, err)
			}
		}
		if _, err := n.Get(t.Context(), "k", dynamo.WithTTL(time.Hour)); !errors.Is(err, dynamo.ErrInvalidRequest) {
			t.Errorf("a get with a ttl: %v", err)
		}
		if _, err := n.Delete(t.Context(), "k", nil, dynamo.Overwrite(), dynamo.WithTTL(time.Hour)); !errors.Is(err, dynamo.ErrInvalidRequest) {
			t.Errorf("a delete with a ttl: %v", err)
		}
	})
}

// A change with a TTL sets the expiry of the whole key, also of what other nodes have added, and one without keeps it.
func TestVirtualTypesExpire(t *testing.T) {
	inLab(t, 3, 17, nil, func(t *testing.T, l *lab) {
		ctx, a, b := t.Context(), l.hosts[0].node, l.hosts[1].node
		add := func(n *dynamo.Node, want int64, options ...dynamo.Option) {
			t.Helper()
			if got := must(n.Counter("c", options...).Add(ctx, 1))(t); got != want {
				t.Fatalf("the counter has %d; want %d", got, want)
			}
		}
		add(a, 1)
		add(b, 2, dynamo.WithTTL(time.Minute))
		l.pass(40 * time.Second)
		add(a, 3, dynamo.WithTTL(time.Minute))
		l.pass(40 * time.Second)
		add(b, 4)
		if left := must(b.Expiry("c").TTL(ctx))(t); left > 20*time.Second || left < 19*time.Second {
			t.Errorf("the counter has %v left", left)
		}
		l.pass(20 * time.Second)
		wantError(t, a.Expiry("c").SetTTL(ctx, time.Hour), dynamo.ErrKeyNotFound)
		add(a, 1)
		if at := must(b.Expiry("c").Time(ctx))(t); !at.IsZero() {
			t.Errorf("the new counter expires at %v", at)
		}
	})
}

// A change of the expiry loses no write of a guarded key, and gets its turn among them.
func TestVirtualGuardedExpiryBesideWrites(t *testing.T) {
	inLab(t, 3, 17, nil, func(t *testing.T, l *lab) {
		const each = 20
		ctx := t.Context()
		must(l.hosts[0].node.Guarded("g").Put(ctx, []byte("0")))(t)
		var writers errgroup.Group
		for _, h := range l.hosts {
			for range each {
				writers.Go(func() error { return errorOf(h.node.Guarded("g").Change(ctx, increment, dynamo.KeepExpiry())) })
			}
			writers.Go(func() error { return h.node.Guarded("g").Expiry().SetTTL(ctx, time.Hour) })
		}
		if err := writers.Wait(); err != nil {
			t.Fatal(err)
		}
		if v := must(l.hosts[1].node.Guarded("g").Get(ctx))(t); string(v.Data) != strconv.Itoa(3*each) || v.Expires.IsZero() {
			t.Errorf("the key has %s, and expires at %v", v.Data, v.Expires)
		}
	})
}

// A number without a unit compiles, and means nanoseconds.
func TestTTLsWithoutAUnitAreRefused(t *testing.T) {
	t.Parallel()
	onDatabases(t, func(t *testing.T, c database) {
		ctx := t.Context()
		_, _, hit := c.Counter("n").Hit(ctx, 1, 60)
		for name, err := range map[string]error{
			"Put":           errorOf(c.Put(ctx, "k", nil, nil, dynamo.WithTTL(60))),
			"a guarded Put": errorOf(c.Guarded("k").Put(ctx, nil, dynamo.WithTTL(60))),
			"Add":           errorOf(c.Counter("n", dynamo.WithTTL(60)).Add(ctx, 1)),
			"SetTTL":        c.Expiry("k").SetTTL(ctx, 60),
			"Hit":           hit,
		} {
			if !errors.Is(err, dynamo.ErrInvalidRequest) || !strings.Contains(err.Error(), "nanoseconds") {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
