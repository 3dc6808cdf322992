package types

import (
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// setAndMap returns a replica whose key was created as a set, and at another node as a map.
func setAndMap(t *testing.T) *replica {
	t.Helper()
	a, b := replicas(t)
	a.sadd(1, "x")
	b.hset(1, "f", "1")
	exchange(a, b, "map f=1")
	return a
}

func TestEachRequestSeesItsType(t *testing.T) {
	a := setAndMap(t)
	for as, want := range map[Type]Type{None: Map, Value: Map, Set: Set, Map: Map} {
		if typ, fields := ReadAs(a.set, a.wall, as); typ != want || len(fields) != 1 {
			t.Errorf("a read as %v finds a %v with %q, want a %v", as, typ, fields, want)
		}
	}
	a.apply(Value, 0, 0, contract.CodeWrongType, Change{Action: Add, Number: 1})
	a.sadd(1, "x", "y")
	a.shows("set x= y=")
	a.hincrby(2, "f", 1)
	a.shows("map f=2")
	a.srem(2, "x", "y")
	a.apply(Set, 0, 0, contract.CodeWrongType, Change{Action: Put, Field: []byte("z")})
	if got := AllOf(a.set); !slices.Equal(got, []Type{Map}) {
		t.Errorf("without members the key has the types %v", got)
	}
}

func TestValueBesideNewerSetKeepsItsExpiry(t *testing.T) {
	a, b := replicas(t)
	a.incr(1)
	a.expire(500, 1)
	b.wall = 200
	b.sadd(1, "x")
	exchange(a, b, "set x=")
	values, typ := AsValues(a.set, a.wall)
	if v := Newest(values); typ != Value || v == nil || string(v.Data) != "1" || ExpiryAs(a.set, a.wall, Value) != 500 {
		t.Errorf("a get finds a %v with %v", typ, values)
	}
	if _, typ := AsValues(a.set, 600); typ != Set || TypeOf(a.set, a.wall) != Set {
		t.Errorf("after the expiry of the counter a get finds a %v", typ)
	}
}

func TestTransactionFindsItsType(t *testing.T) {
	a := setAndMap(t)
	sadd := Step{Update: &Update{Type: Set, Changes: []Change{{Action: Put, Field: []byte("y")}}}}
	for name, c := range map[string]struct {
		Transaction
		want Type
	}{
		"no step with a type": {Transaction{Steps: []Step{{Update: ExpireUpdate()}}}, Map},
		"a step for the set":  {Transaction{Steps: []Step{{Update: ExpireUpdate()}, sadd}}, Set},
		"the set is expected": {Transaction{Expected: SnapshotAs(a.set, a.wall, Set).Digest()}, Set},
		"the map is expected": {Transaction{Steps: []Step{sadd}, Expected: SnapshotOf(a.set, a.wall).Digest()}, Map},
	} {
		if got := c.Find(a.set, a.wall).Type; got != c.want {
			t.Errorf("%s: it finds a %v, want a %v", name, got, c.want)
		}
	}
}
