//go:build long || race || simbugs

package library

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
	"github.com/dynamo-kv/dynamo/store"
)

// onBoth runs a test with an embedded node, and with a client of another one.
func onBoth(t *testing.T, test func(t *testing.T, s store.Store)) {
	t.Helper()
	t.Run("node", func(t *testing.T) {
		testnode.Run(t, func(t *testing.T) { test(t, testnode.StartAlone(t)) })
	})
	t.Run("client", func(t *testing.T) {
		testnode.Run(t, func(t *testing.T) { test(t, connect(t, testnode.StartAlone(t))) })
	})
}

// connect returns a client of a node's cluster. It is closed at the end of the test.
func connect(t *testing.T, n *dynamo.Node) *client.Client {
	t.Helper()
	c, err := client.New(t.Context(), []string{n.Addr()}, clientConfig(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// must returns a function that fails the test if a call has failed, and otherwise returns its result.
func must[T any](result T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
}

// wantError checks the kind of an error, and that its text has these parts.
func wantError(t *testing.T, err, kind error, parts ...string) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Fatalf("the error is %v, want %v", err, kind)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q is missing in: %v", part, err)
		}
	}
}

// One program, with the options of all three packages, gets the same results from a node and from a client.
func TestStoreValues(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, s store.Store) {
		ctx := t.Context()
		var met store.QuorumMet
		must(s.Put(ctx, "cart/1", []byte("a"), nil, dynamo.WithW(1), client.Strict(), store.ReportQuorum(&met)))(t)
		if met != (store.QuorumMet{Replicas: 1, Required: 1}) {
			t.Errorf("the quorum of the put is %+v", met)
		}
		for range 2 {
			must(s.Put(ctx, "cart/1", []byte("b"), nil, client.WithIdempotencyKey("b")))(t)
		}
		read := must(s.Get(ctx, "cart/1", client.WithR(1), dynamo.BlockingRepair()))(t)
		wantValues(t, read, "a", "b")

		end := time.Now().Add(time.Hour)
		merged := must(s.Put(ctx, "cart/1", []byte("ab"), read.Context, dynamo.WithExpires(end)))(t)
		read = must(s.Get(ctx, "cart/1", store.WithSeen(merged)))(t)
		wantValues(t, read, "ab")
		if got := read.Values[0].Expires; !got.Equal(end) {
			t.Errorf("the value ends at %v, want %v", got, end)
		}
		if keys := must(keysOf(s.Keys(ctx, "cart/", dynamo.WithCursor(new(string)))))(t); !slices.Equal(keys, []string{"cart/1"}) {
			t.Errorf("the keys are %q", keys)
		}

		must(s.Delete(ctx, "cart/1", nil, dynamo.Overwrite(), client.Sloppy()))(t)
		_, err := s.Get(ctx, "cart/1")
		wantError(t, err, store.ErrKeyNotFound)
	})
}

func TestStoreCountersSetsAndMaps(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, s store.Store) {
		ctx := t.Context()
		if err := errors.Join(s.Set("tags").Add(ctx, "b", "a"), s.Map("user").Put(ctx, "name", []byte("Ada"))); err != nil {
			t.Fatal(err)
		}
		sum, members, name := must(s.Counter("visits").Add(ctx, 2))(t), must(s.Set("tags").Members(ctx))(t), must(s.Map("user").Get(ctx, "name"))(t)
		if sum != 2 || !slices.Equal(members, []string{"a", "b"}) || string(name) != "Ada" {
			t.Errorf("the counter is %d, the set %q, and the field %q", sum, members, name)
		}
		_, err := s.Counter("tags").Value(ctx)
		wantError(t, err, store.ErrWrongType)
	})
}

func TestStoreRefusesOptions(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, s store.Store) {
		for text, option := range map[string]store.Option{
			"w is 0": store.WithW(0), "w is 2": store.WithW(2), "the timeout is 1h": store.WithTimeout(time.Hour), "the ttl is 0s": store.WithTTL(0),
			"WithCursor is only allowed for Keys": store.WithCursor(new(string)), "WithSeen is only allowed for reads": store.WithSeen(new(store.Context)),
			"Settle is only allowed for": client.Settle(client.LastWriteWins),
		} {
			_, err := s.Put(t.Context(), "k", nil, nil, option)
			wantError(t, err, store.ErrInvalidRequest, text)
		}
		must(s.Put(t.Context(), "k", nil, nil, store.Overwrite()))(t) // nothing remains of the options above
	})
}

// Each operation accepts the same options on a node and through a client, and its errors have the name of the request.
func TestStoreAcceptsOptions(t *testing.T) {
	t.Parallel()
	const reads, writes = "get counter set map", "put delete add"
	onBoth(t, func(t *testing.T, s store.Store) {
		ctx := t.Context()
		seen := must(s.Put(ctx, "n", []byte("1"), nil))(t)
		missing, _ := s.Get(ctx, "missing")
		operations := map[string]func(o ...store.Option) error{
			"get":     func(o ...store.Option) error { return errorOf(s.Get(ctx, "n", o...)) },
			"counter": func(o ...store.Option) error { return errorOf(s.Counter("n", o...).Value(ctx)) },
			"set":     func(o ...store.Option) error { return errorOf(s.Set("missing", o...).Members(ctx)) },
			"map":     func(o ...store.Option) error { return errorOf(s.Map("missing", o...).All(ctx)) },
			"put":     func(o ...store.Option) error { return errorOf(s.Put(ctx, "v", nil, nil, o...)) },
			"delete": func(o ...store.Option) error {
				return errorOf(s.Delete(ctx, "d", nil, append(o, store.Overwrite())...))
			},
			"add":  func(o ...store.Option) error { return errorOf(s.Counter("c", o...).Add(ctx, 1)) },
			"keys": func(o ...store.Option) error { return errorOf(keysOf(s.Keys(ctx, "", o...))) },
		}
		for name, c := range map[string]struct {
			option  store.Option
			allowed string
		}{
			"WithR": {store.WithR(1), reads + writes + "keys"}, "WithW": {store.WithW(1), reads + writes + "keys"},
			"Overwrite": {store.Overwrite(), writes}, "WithTTL": {store.WithTTL(time.Hour), "put add counter set map"},
			"Latest":         {store.Latest(), "get"},
			"BlockingRepair": {store.BlockingRepair(), reads}, "WithSeen": {store.WithSeen(seen), "get counter"},
			"WithSeen of a missing key": {store.WithSeen(missing.Context), "set map"},
			"ReportQuorum":              {store.ReportQuorum(new(store.QuorumMet)), reads + writes}, "WithCursor": {store.WithCursor(new(string)), "keys"},
			"IfExists": {store.IfExists(), ""}, "Settle": {client.Settle(client.LastWriteWins), ""},
		} {
			for op, do := range operations {
				err := do(c.option, client.WithRequestID("r1"))
				if (err == nil) != strings.Contains(c.allowed, op) || err != nil && !strings.Contains(err.Error(), "(request r1)") {
					t.Errorf("%s with %s: %v", op, name, err)
				}
			}
		}
	})
}

// WithSeen is not ignored for a counter: it must have a context of the same key.
func TestCounterChecksWhatWasSeen(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, s store.Store) {
		other := must(s.Put(t.Context(), "other", []byte("1"), nil))(t)
		if n, err := s.Counter("n", store.WithSeen(other)).Value(t.Context()); err == nil {
			t.Errorf("the read returns %d", n)
		}
	})
}

// The error of the 101st sibling says what to do, and that works.
func TestTooManySiblings(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, s store.Store) {
		for i := range id.MaxSiblings {
			must(s.Put(t.Context(), "k", fmt.Append(nil, i), nil))(t)
		}
		_, err := s.Put(t.Context(), "k", []byte("last"), nil)
		wantError(t, err, store.ErrTooManySiblings, "each put without a context adds one", "?overwrite", "Overwrite()")
		must(s.Put(t.Context(), "k", []byte("last"), nil, store.Overwrite()))(t)
		wantValues(t, must(s.Get(t.Context(), "k"))(t), "last")
	})
}

func TestFullSet(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, s store.Store) {
		members := make([]string, types.MaxFields)
		for i := range members {
			members[i] = fmt.Sprint(i)
		}
		if err := s.Set("k").Add(t.Context(), members...); err != nil {
			t.Fatal(err)
		}
		err := s.Set("k").Add(t.Context(), "one more")
		wantError(t, err, store.ErrTooManySiblings, "at most 10000 members or fields")
		if strings.Contains(err.Error(), "sibling") {
			t.Errorf("the error of a set speaks of siblings: %v", err)
		}
	})
}
