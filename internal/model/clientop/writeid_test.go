package clientop_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// boundID returns the write ID of a put after a change.
func boundID(change func(q *clientop.Request)) version.WriteID {
	q := &clientop.Request{Op: clientop.OpPut, Key: kvstore.NewKey("k"), Options: clientop.Options{WriteID: version.WriteID{15: 1}}}
	change(q)
	q.BindWriteID()
	return q.Options.WriteID
}

func withTTL(ttl time.Duration, now int64) func(*clientop.Request) {
	return func(q *clientop.Request) { _ = q.SetLifetime(contract.Lifetime{TTL: ttl}, time.Unix(now, 0)) }
}

func withChange(c ...types.Change) func(*clientop.Request) {
	return func(q *clientop.Request) {
		q.Op, q.Update = clientop.OpUpdate, &types.Update{Type: types.Map, Changes: c}
	}
}

func TestDifferentWritesGetDifferentIDs(t *testing.T) {
	seen := version.DotClock(version.Dot{Actor: version.Actor{Node: "n1", Epoch: version.Epoch{Start: 1, Seq: 1}}, Counter: 1})
	names := map[version.WriteID]string{}
	for name, change := range map[string]func(*clientop.Request){
		"the put":           func(*clientop.Request) {},
		"a delete":          func(q *clientop.Request) { q.Op = clientop.OpDelete },
		"another key":       func(q *clientop.Request) { q.Key = kvstore.NewKey("l") },
		"another value":     func(q *clientop.Request) { q.Value = []byte("v") },
		"a context":         func(q *clientop.Request) { q.Context = seen },
		"an overwrite":      func(q *clientop.Request) { q.Options.Overwrite = true },
		"an expiry time":    func(q *clientop.Request) { q.Options.Expires = int64(time.Hour) },
		"a TTL":             withTTL(time.Hour, 0),
		"another TTL":       withTTL(time.Minute, 0),
		"a hit":             func(q *clientop.Request) { q.Increment = &clientop.Increment{Amount: 1} },
		"another hit":       func(q *clientop.Request) { q.Increment = &clientop.Increment{Amount: 2} },
		"a field":           withChange(types.Change{Action: types.Put, Field: []byte("ab")}),
		"another field":     withChange(types.Change{Action: types.Put, Field: []byte("a"), Value: []byte("b")}),
		"a field's removal": withChange(types.Change{Action: types.Remove, Field: []byte("ab")}),
	} {
		id := boundID(change)
		if other, taken := names[id]; taken {
			t.Errorf("%s and %s have the same ID", name, other)
		}
		names[id] = name
	}
}

// A retry may reach a node of a later release, so the ID must never change.
func TestRetriesKeepTheirID(t *testing.T) {
	first := boundID(withTTL(time.Hour, 1))
	retry := boundID(func(q *clientop.Request) {
		withTTL(time.Hour, 2)(q)
		q.Options.W, q.Options.Repeat = 3, clientop.RepeatNamed
	})
	if want := "2abf3b223e285c220000000000000001"; first.String() != want || retry != first {
		t.Errorf("the IDs are %v and %v; want %s", first, retry, want)
	}
	if id := boundID(func(q *clientop.Request) { q.Options.WriteID = version.WriteID{} }); !id.IsZero() {
		t.Errorf("a write without an ID has got %v", id)
	}
}

func TestOrderOfChangesDoesNotCount(t *testing.T) {
	a, b := types.Change{Action: types.Put, Field: []byte("a")}, types.Change{Action: types.Remove, Field: []byte("b")}
	if first, retry := boundID(withChange(a, b)), boundID(withChange(b, a)); first != retry {
		t.Errorf("the IDs are %v and %v", first, retry)
	}
}
