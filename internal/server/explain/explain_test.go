package explain

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

func TestExplainSaysWhenOwnersAreEqual(t *testing.T) {
	set := siblings("v")
	nodes := []Node{
		{Role: "owner", Held: &Replica{Copy: setOf(set, 0)}},
		{Role: "owner", Held: &Replica{Copy: setOf(set, 0)}},
		{Role: "fallback", Held: &Replica{Copy: setOf(siblings("w"), 0)}},
	}
	if !equalOwners(nodes) {
		t.Error("equal sets are not equal")
	}
	nodes[1].Held = &Replica{Copy: setOf(siblings("x"), 0)}
	if equalOwners(nodes) {
		t.Error("sets with the same dot and different bytes are equal")
	}
	nodes[1] = Node{Role: "owner", Error: "down"}
	if equalOwners(nodes) {
		t.Error("an owner that has not answered is equal")
	}
}

// changedBy returns a set after updates by a node.
func changedBy(t *testing.T, node id.Node, set version.Siblings, updates ...types.Update) version.Siblings {
	t.Helper()
	for i := range updates {
		r, code := updates[i].Apply(set, types.Stamp{Actor: actorOf(node), Wall: int64(i + 1)})
		if code != contract.CodeOK {
			t.Fatal(code)
		}
		set = r.Set
	}
	return set
}

func TestExplainOfTypes(t *testing.T) {
	add := types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: 5}}}
	put := func(typ types.Type, n int) types.Update {
		u := types.Update{Type: typ}
		for i := range n {
			u.Changes = append(u.Changes, types.Change{Action: types.Put, Field: []byte(strconv.Itoa(i))})
		}
		return u
	}
	for want, set := range map[string]version.Siblings{
		`{"type":"counter","value":10,"bytes":`: changedBy(t, "n2", changedBy(t, "n1", version.Siblings{}, add), add),
		`{"type":"set","members":150,"bytes":`:  changedBy(t, "n1", version.Siblings{}, put(types.Set, 150)),
		`{"type":"map","fields":2,"bytes":`:     changedBy(t, "n1", version.Siblings{}, put(types.Map, 2)),
		`{"siblings":[{"dot":{"actor":"n1~00`:   siblings("v"),
		`{"siblings":[],"clock":{}}`:            {},
	} {
		out := setOf(set, 10)
		encoded, err := json.Marshal(out)
		if err != nil {
			t.Fatal(err)
		}
		got := string(encoded)
		if !strings.HasPrefix(strings.TrimPrefix(got, `{"content":`), want) && !strings.HasPrefix(got, want) {
			t.Errorf("got %.200s; want %s", got, want)
		}
		if len(out.Siblings)+out.Omitted != len(set.Versions) || len(out.Siblings) > maxParts {
			t.Errorf("%s: %d siblings are listed, and %d omitted", want, len(out.Siblings), out.Omitted)
		}
	}
}

// An owner that lacks a change of the others shows how many.
func TestExplainCountsMissingChanges(t *testing.T) {
	add := types.Update{Type: types.Value, Changes: []types.Change{{Action: types.Add, Number: 5}}}
	old := changedBy(t, "n1", version.Siblings{}, add)
	merged := changedBy(t, "n2", old, add)
	nodes := []Node{
		{Role: "owner", Held: &Replica{Copy: setOf(merged, 0)}},
		{Role: "owner", Held: &Replica{Copy: setOf(old, 0)}},
		{Role: "owner"},
		{Role: "fallback", Held: &Replica{Hint: &Hint{Kept: setOf(merged, 0)}}},
	}
	countMissing(nodes)
	for i, want := range []int{0, 1, 0, 0} {
		if nodes[i].Missing != want {
			t.Errorf("node %d misses %d changes; want %d", i, nodes[i].Missing, want)
		}
	}
}

// Nodes drop expired values at different times. A dropped copy is no empty value, and no difference.
func TestExplainOfExpiredValues(t *testing.T) {
	set := expiring(100, 200, 0)
	full, dropped := setOf(set, 150), setOf(expiry.Drop(set, 150), 150)
	if full.Digest != dropped.Digest || setOf(expiring(100, 201, 0), 150).Digest == full.Digest {
		t.Errorf("the digests are %s and %s", full.Digest, dropped.Digest)
	}
	for i, want := range []struct {
		expired, dropped bool
		size             int
		expiry           int64
	}{{true, true, 0, 100}, {false, false, 1, 200}, {false, false, 1, 0}} {
		got := dropped.Siblings[i]
		if got.Expired != want.expired || got.Dropped != want.dropped || got.Bytes != want.size || got.Expires.IsZero() != (want.expiry == 0) ||
			want.expiry != 0 && got.Expires.UnixNano() != want.expiry {
			t.Errorf("sibling %d is %+v; want %+v", i, got, want)
		}
	}
	if first := full.Siblings[0]; !first.Expired || first.Dropped || first.Bytes != 1 {
		t.Errorf("an expired value with its data is %+v", first)
	}
}

// expiring returns a set with a value for each time at which one expires, in Unix nanoseconds; 0: never.
func expiring(times ...int64) (s version.Siblings) {
	for i, at := range times {
		s, _ = s.Put(version.Clock{}, actorOf("n1"), version.Write{Timestamp: int64(i + 1), Expires: at, Data: []byte{byte('a' + i)}})
	}
	return s
}

func actorOf(n id.Node) version.Actor {
	return version.Actor{Node: n, Epoch: version.Epoch{Start: 7, Seq: 1}}
}

// siblings returns a set with one value.
func siblings(value string) version.Siblings {
	set, _ := version.Siblings{}.Put(version.Clock{}, actorOf("n1"), version.Write{Timestamp: 1, Data: []byte(value)})
	return set
}
