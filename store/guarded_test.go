package store_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/request"
	"github.com/dynamo-kv/dynamo/store"
)

// answer is what a scripted key returns for one request.
type answer struct {
	result *request.State
	err    error
}

// scripted is a sender that gives its answers in turn, and records the requests.
type scripted struct {
	answers []answer
	asked   []calls.Request
}

func (s *scripted) Send(_ context.Context, q *calls.Request) (calls.Result, error) {
	a := s.answers[len(s.asked)]
	s.asked = append(s.asked, *q)
	return calls.Result{State: a.result}, a.err
}

func (*scripted) Closed() <-chan struct{} { return nil }

// guardedKey returns a guarded key whose requests go to a sender.
func guardedKey(to calls.Sender, options ...store.Option) *store.Guarded {
	return calls.New(to, time.Second, time.Second).Guarded("k", options...)
}

func has(version uint64, data string) answer {
	return answer{result: &request.State{Version: version, Data: []byte(data)}}
}

// lost returns the answer to a write that has lost against a value.
func lost(to answer) answer {
	return answer{to.result, &store.Error{Kind: store.ErrConditionFailed, Outcome: store.NotWritten}}
}

func appendX(old store.GuardedValue) ([]byte, error) { return append(old.Data, 'x'), nil }

// After a loss Change goes on with the value in the answer. It reads the key only if the answer has none.
func TestChangeUntilItWins(t *testing.T) {
	key := &scripted{answers: []answer{has(0, ""), lost(has(5, "a")), lost(answer{}), has(7, "b"), has(9, "")}}
	if version, err := guardedKey(key).Change(t.Context(), appendX); version != 9 || err != nil {
		t.Fatalf("version %d, %v", version, err)
	}
	for i, want := range map[int]struct {
		value  string
		cond   request.Condition
		losses uint32
	}{
		1: {"x", request.Condition{Kind: clientop.IfMissing}, 0},
		2: {"ax", request.Condition{Kind: clientop.IfVersion, Version: 5}, 1},
		4: {"bx", request.Condition{Kind: clientop.IfVersion, Version: 7}, 2},
	} {
		if q := key.asked[i]; q.Op != clientop.OpGuardedWrite || string(q.Value) != want.value || q.If != want.cond || q.Losses != want.losses || !q.Present {
			t.Errorf("request %d is %+v; want %+v", i, q, want)
		}
	}
}

func TestChangeEnds(t *testing.T) {
	own := errors.New("sold out")
	for name, c := range map[string]struct {
		answers []answer
		returns error // from the function
		version uint64
		kind    error
		outcome store.Outcome
	}{
		"unchanged":          {answers: []answer{has(5, "a")}, returns: store.ErrUnchanged, version: 5},
		"deleted":            {answers: []answer{has(5, "a"), has(6, "")}, returns: store.ErrDelete, version: 6},
		"the function fails": {answers: []answer{has(5, "a")}, returns: own, kind: own, outcome: store.NotWritten},
		"the read fails":     {answers: []answer{{err: &store.Error{Kind: store.ErrNoMajority}}}, kind: store.ErrNoMajority, outcome: store.NotWritten},
		"an unknown outcome": {
			answers: []answer{has(5, "a"), {err: &store.Error{Kind: store.ErrTimeout, Outcome: store.Unknown}}},
			kind:    store.ErrTimeout, outcome: store.Unknown,
		},
	} {
		key := &scripted{answers: c.answers}
		version, err := guardedKey(key).Change(t.Context(), func(store.GuardedValue) ([]byte, error) { return nil, c.returns })
		e, failed := errors.AsType[*store.Error](err)
		if version != c.version || !errors.Is(err, c.kind) || failed && e.Outcome != c.outcome || len(key.asked) != len(c.answers) {
			t.Errorf("%s: version %d, %v after %d requests", name, version, err, len(key.asked))
		}
		if last := key.asked[len(key.asked)-1]; (last.Op == clientop.OpGuardedDelete) != (name == "deleted") {
			t.Errorf("%s: the last request is %+v", name, last)
		}
	}
}

func TestChangeEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	key := &scripted{answers: []answer{has(5, "a"), lost(has(6, "b"))}}
	_, err := guardedKey(key).Change(ctx, func(store.GuardedValue) ([]byte, error) {
		cancel()
		return nil, nil
	})
	if e, ok := errors.AsType[*store.Error](err); !ok || !errors.Is(err, context.Canceled) || e.Outcome != store.NotWritten {
		t.Errorf("Change ends with %v", err)
	}
}

// The lifetime of a key applies to its puts, unless the call has another one.
func TestLifetimesOfGuardedKeys(t *testing.T) {
	ctx, end := t.Context(), time.Date(2100, 1, 31, 0, 0, 0, 0, time.UTC)
	ending := answer{result: &request.State{Version: 5, Expires: end.UnixNano()}}
	key := &scripted{answers: []answer{has(1, ""), has(2, ""), has(3, ""), has(0, ""), lost(ending), has(6, "")}}
	g := guardedKey(key, store.WithTTL(time.Minute), store.WithDatabase(3))
	_, withTTL := g.Put(ctx, nil)
	_, withEnd := g.Put(ctx, nil, store.WithExpires(end))
	_, deleted := g.Delete(ctx)
	_, changed := g.Change(ctx, appendX, store.KeepExpiry())
	if err := errors.Join(withTTL, withEnd, deleted, changed); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"ttl", "end", "", "", "ttl", "end"} {
		q := key.asked[i]
		if (q.Lifetime.TTL == time.Minute) != (want == "ttl") || q.Lifetime.Expires.Equal(end) != (want == "end") || q.Database != 3 {
			t.Errorf("request %d is %+v; want the lifetime %q", i, q, want)
		}
	}
}

func TestRefusedOptionsOfGuardedKeys(t *testing.T) {
	ctx, g := t.Context(), guardedKey(new(scripted))
	errOf := func(_ any, err error) error { return err }
	for text, err := range map[string]error{
		"a majority of the owners decides":  errOf(g.Put(ctx, nil, store.WithW(1))),
		"have no siblings":                  errOf(g.Put(ctx, nil, store.Overwrite())),
		"WithIdempotencyKey does not apply": errOf(g.Delete(ctx, store.WithIdempotencyKey("a"))),
		"two conditions":                    errOf(g.Put(ctx, nil, store.IfExists(), store.IfVersion(2))),
		"only in a Put, Delete or Add":      errOf(g.Get(ctx, store.IfMissing())),
		"only allowed for puts":             errOf(g.Delete(ctx, store.WithTTL(time.Second))),
		"the database is -1":                errOf(g.Get(ctx, store.WithDatabase(-1))),
		"the database is 257":               errOf(g.Get(ctx, store.WithDatabase(257))),
		"KeepExpiry is only allowed":        errOf(g.Put(ctx, nil, store.KeepExpiry())),
		"WithCursor is only allowed":        errOf(g.Get(ctx, store.WithCursor(new(string)))),
		"not allowed for Change":            errOf(g.Change(ctx, appendX, store.IfExists())),
		"belongs to a single write":         errOf(guardedKey(new(scripted), store.IfMissing()).Put(ctx, nil)),
	} {
		if !errors.Is(err, store.ErrInvalidRequest) || !strings.Contains(err.Error(), text) {
			t.Errorf("%v; want %q", err, text)
		}
	}
}
