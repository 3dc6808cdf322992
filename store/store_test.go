package store_test

import (
	"context"
	"errors"
	"maps"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/store"
)

func dot(node id.Node, counter uint64) version.Dot {
	return version.Dot{Actor: version.Actor{Node: node, Epoch: version.Epoch{Start: 1, Seq: 1}}, Counter: counter}
}

func clockOf(c version.Clock) store.VectorClock {
	var v store.Version
	calls.SetVersion(&v, nil, c, 0, 0)
	return v.VectorClock
}

func TestCompare(t *testing.T) {
	one := version.Clock{}.With(dot("a", 1))
	two, other := one.With(dot("a", 2)), one.With(dot("b", 1))
	for _, c := range []struct {
		v, o version.Clock
		want store.Ordering
		name string
	}{
		{one, one, store.Equal, "equal"},
		{one, two, store.Before, "before"},
		{two, one, store.After, "after"},
		{two, other, store.Concurrent, "concurrent"},
	} {
		got := clockOf(c.v).Compare(clockOf(c.o))
		if got != c.want || got.String() != c.name {
			t.Errorf("%v compared with %v is %v, want %v", c.v, c.o, got, c.name)
		}
	}
}

// TestCounters checks that Counters returns the highest counter of each actor, even if the clock
// does not cover all lower ones.
func TestCounters(t *testing.T) {
	c := version.Clock{}.With(dot("a", 1)).With(dot("a", 2)).With(dot("b", 1)).With(dot("b", 3)).With(dot("b", 7)).With(dot("c", 5))
	want := map[string]uint64{dot("a", 1).Actor.String(): 2, dot("b", 1).Actor.String(): 7, dot("c", 1).Actor.String(): 5}
	if got := clockOf(c).Counters(); !maps.Equal(got, want) {
		t.Errorf("%v; want %v", got, want)
	}
}

func TestContextToken(t *testing.T) {
	c := calls.WrapContext(version.NewContext([]byte("k"), version.DotClock(dot("a", 1))))
	again, err := store.ParseContext(c.Token())
	if err != nil || again.String() != c.Token() || !calls.UnwrapContext(again).Clock.Equal(calls.UnwrapContext(c).Clock) {
		t.Errorf("%v, %v; want %v", again, err, c)
	}
	var none *store.Context
	if got, err := store.ParseContext(none.Token()); got != nil || err != nil {
		t.Errorf("the token of a nil Context is parsed as %v, %v", got, err)
	}
	if _, err := store.ParseContext("not one"); !errors.Is(err, store.ErrInvalidContext) {
		t.Errorf("an invalid token: %v", err)
	}
}

func TestErrors(t *testing.T) {
	quorum := &store.QuorumError{Acknowledged: 1, Required: 2, Outcome: store.Unknown}
	e := error(&store.Error{
		Op: "put", Kind: store.ErrQuorum, Outcome: store.Unknown, Detail: quorum.Error(), Cause: quorum, RequestID: "r7",
	})
	if got, want := e.Error(), "dynamo: put: quorum not met: 1 of 2 replicas, unknown (request r7)"; got != want {
		t.Errorf("%q; want %q", got, want)
	}
	var found *store.QuorumError
	if !errors.Is(e, store.ErrQuorum) || !errors.As(e, &found) || found != quorum || errors.Is(e, store.ErrTimeout) {
		t.Errorf("%v wraps %v", e, found)
	}
	e = &store.Error{Op: "get", Kind: context.Canceled}
	if got, want := e.Error(), "dynamo: get: context canceled"; got != want || !errors.Is(e, context.Canceled) {
		t.Errorf("%q; want %q", got, want)
	}
}
