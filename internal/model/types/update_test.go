package types

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// replica is a copy of one key at a node.
type replica struct {
	t    *testing.T
	name id.Node
	set  version.Siblings
	wall int64
}

func replicas(t *testing.T) (a, b *replica) {
	t.Helper()
	return &replica{t: t, name: "a", wall: 100}, &replica{t: t, name: "b", wall: 101}
}

func (r *replica) actor() version.Actor {
	return version.Actor{Node: r.name, Epoch: version.Epoch{Start: 1, Seq: 1}}
}

// apply applies changes, which must end with the number and code.
func (r *replica) apply(typ Type, expires, number int64, code contract.Code, changes ...Change) {
	r.t.Helper()
	r.wall += 2
	u := Update{Type: typ, Changes: changes}
	decoded, err := DecodeUpdate(u.Encode())
	if err != nil {
		r.t.Fatal(err)
	}
	result, got := decoded.Apply(r.set, Stamp{Actor: r.actor(), Wall: r.wall, Expires: expires})
	if got != code || result.Number != number {
		r.t.Fatalf("%v: %d %s, want %d %s", changes, result.Number, got, number, code)
	}
	if code == contract.CodeOK {
		if err := result.Set.Validate(); err != nil {
			r.t.Fatal(err)
		}
		r.set = result.Set
	}
}

func (r *replica) sadd(number int64, members ...string) { r.members(Put, number, members) }
func (r *replica) srem(number int64, members ...string) { r.members(Remove, number, members) }

func (r *replica) members(a Action, number int64, members []string) {
	r.t.Helper()
	var changes []Change
	for _, m := range members {
		changes = append(changes, Change{Action: a, Field: []byte(m)})
	}
	r.apply(Set, 0, number, contract.CodeOK, changes...)
}

func (r *replica) hset(number int64, field, value string) {
	r.t.Helper()
	r.apply(Map, 0, number, contract.CodeOK, Change{Action: Put, Field: []byte(field), Value: []byte(value)})
}

func (r *replica) hincrby(total int64, field string, delta int64) {
	r.t.Helper()
	r.apply(Map, 0, total, contract.CodeOK, Change{Action: Add, Field: []byte(field), Number: delta})
}

func (r *replica) incr(total int64) {
	r.t.Helper()
	r.apply(Value, 0, total, contract.CodeOK, Change{Action: Add, Number: 1})
}

func (r *replica) expire(at, number int64) {
	r.t.Helper()
	r.apply(None, at, number, contract.CodeOK, Change{Action: Expire})
}

// put writes a whole value as a client does who has seen all of the key, and del deletes it.
func (r *replica) put(value string) { r.write(version.Write{Data: []byte(value)}) }
func (r *replica) del()             { r.write(version.Write{Tombstone: true}) }

func (r *replica) write(w version.Write) {
	r.wall += 2
	w.Timestamp = r.wall
	r.set, _ = r.set.PutAll(r.set.Clock, r.actor(), Replace(r.set, r.set.Clock, "", w))
}

// exchange merges two copies, and checks what both show then.
func exchange(a, b *replica, want string) {
	a.t.Helper()
	merged, err := version.Merge(a.set, b.set)
	if err != nil {
		a.t.Fatal(err)
	}
	a.set, b.set, a.wall = merged, merged, max(a.wall, b.wall+1)
	b.wall = a.wall + 1
	a.shows(want)
}

func (r *replica) shows(want string) {
	r.t.Helper()
	typ, fields := Read(r.set, r.wall)
	got := typ.String()
	for _, f := range fields {
		got += fmt.Sprintf(" %s=%s", f.Name, f.Value)
	}
	if got != want {
		r.t.Errorf("the key is %q, want %q\n%s", got, want, describe(r.set))
	}
}

func TestSets(t *testing.T) {
	a, b := replicas(t)
	a.sadd(2, "x", "y", "x")
	exchange(a, b, "set x= y=")
	b.srem(1, "x", "z")
	a.sadd(0, "x")
	exchange(a, b, "set x= y=") // an add wins over a concurrent remove
	a.srem(1, "x")
	b.sadd(1, "z")
	exchange(a, b, "set y= z=")
	a.del()
	b.sadd(1, "new")
	exchange(a, b, "set new=") // a delete removes what it has seen
	a.srem(1, "new")
	a.shows("none")
	if !expiry.IsGone(a.set, a.wall) {
		t.Errorf("an empty set is not removed: %s", describe(a.set))
	}
	a.hset(1, "f", "v") // another type can follow
	a.shows("map f=v")
	if n := len(a.set.Versions); n != 1 {
		t.Errorf("%d versions are left: %s", n, describe(a.set))
	}
}

func TestMaps(t *testing.T) {
	a, b := replicas(t)
	a.hset(1, "name", "Ada")
	a.hset(1, "visits", "10")
	exchange(a, b, "map name=Ada visits=10")
	a.hset(0, "name", "Bob")
	b.hset(0, "name", "Eve") // later
	a.hincrby(11, "visits", 1)
	b.hincrby(12, "visits", 2)
	exchange(a, b, "map name=Eve visits=13")
	a.apply(Map, 0, 1, contract.CodeOK, Change{Action: Remove, Field: []byte("visits")})
	b.hincrby(14, "visits", 1)
	exchange(a, b, "map name=Eve visits=1")
	a.del()
	b.hincrby(3, "visits", 2)
	exchange(a, b, "map visits=2")
	a.apply(Map, 0, 0, contract.CodeNotNumber, Change{Action: Add, Field: []byte("visits"), Number: math.MaxInt64})
	a.apply(Set, 0, 0, contract.CodeWrongType, Change{Action: Put, Field: []byte("x")})
	a.apply(Value, 0, 0, contract.CodeWrongType, Change{Action: Add, Number: 1})
}

// A put replaces what it has seen of a counter. What others count meanwhile is added to it.
func TestCounterAndPut(t *testing.T) {
	a, b := replicas(t)
	a.incr(1)
	exchange(a, b, "value =1")
	a.put("100")
	b.incr(2)
	exchange(a, b, "value =101")
	a.incr(102)
	b.incr(102)
	exchange(a, b, "value =103")
	a.put("text")
	b.incr(104)
	exchange(a, b, "value =text")
	a.apply(Value, 0, 0, contract.CodeNotNumber, Change{Action: Add, Number: 1})
	a.put("7")
	a.shows("value =7")
	if values, typ := AsValues(a.set, a.wall); typ != Value || string(values.Versions[0].Data) != "7" {
		t.Errorf("readers of values see %v", values)
	}
}

// A counter with an expiry begins again after it, also if another node has counted without knowing of the expiry.
func TestCounterExpires(t *testing.T) {
	a, b := replicas(t)
	a.incr(1)
	exchange(a, b, "value =1")
	b.incr(2)
	a.expire(1000, 1)
	exchange(a, b, "value =2")
	a.incr(3)
	a.wall, b.wall = 1000, 1001
	a.shows("none")
	b.expire(5000, 0)
	a.incr(1)
	exchange(a, b, "value =1")
	b.incr(2)
	a.expire(0, 1)
	exchange(a, b, "value =2")
	if ExpiryOf(a.set, a.wall) != 0 {
		t.Errorf("it still ends: %s", describe(a.set))
	}
}

// Who sets when a value expires does not hide a newer value.
func TestExpiryBesidePut(t *testing.T) {
	a, b := replicas(t)
	a.put("old")
	exchange(a, b, "value =old")
	b.put("new")
	a.wall += 100
	a.expire(5000, 1)
	exchange(a, b, "value =new")
	if at := ExpiryOf(a.set, a.wall); at != 0 {
		t.Errorf("the new value ends at %d", at)
	}
}

// All fields of a set or map expire together, and new ones too.
func TestMapExpires(t *testing.T) {
	a, b := replicas(t)
	a.hset(1, "x", "1")
	a.hincrby(5, "n", 5)
	a.expire(1000, 1)
	a.hset(1, "y", "2")
	exchange(a, b, "map n=5 x=1 y=2")
	a.wall = 1000
	a.shows("none")
	if !expiry.IsGone(a.set, 1000) {
		t.Errorf("it is not removed: %s", describe(a.set))
	}
}

func TestRefusedUpdates(t *testing.T) {
	many := slices.Repeat([]Change{{Action: Put}}, MaxChanges+1)
	for want, u := range map[string]Update{
		"0 changes":             {Type: Set},
		"10001 changes":         {Type: Set, Changes: many},
		"a set has no such":     {Type: Set, Changes: []Change{{Action: Add}}},
		"a value has no such":   {Type: Value, Changes: []Change{{Action: Put}}},
		"a none has no such":    {Changes: []Change{{Action: Put}}},
		"a map has no such":     {Type: Map, Changes: []Change{{Action: Expire}, {Action: Put}}},
		"at most 2048 are allo": {Type: Map, Changes: []Change{{Action: Put, Field: make([]byte, id.MaxKeyBytes+1)}}},
	} {
		if _, err := DecodeUpdate(u.Encode()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want an error with %q", err, want)
		}
	}
}

// Decoders accept any bytes, and what they accept can be encoded.
func FuzzParts(f *testing.F) {
	a := replica{name: "a"}
	a.t = new(testing.T)
	a.hincrby(5, "n", 5)
	a.del()
	for i := range a.set.Versions {
		f.Add(a.set.Versions[i].Data)
	}
	u := Update{Type: Map, Changes: []Change{{Action: Put, Field: []byte("f"), Value: []byte("v"), Number: -1}}}
	f.Add(u.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		v := version.Version{Dot: version.Dot{Actor: a.actor(), Counter: 3}, Kind: version.Count, Data: b}
		set := version.Siblings{Clock: version.DotClock(v.Dot), Versions: []version.Version{v}}
		Read(set, 0)
		AsValues(set, 0)
		Replace(set, set.Clock, "", version.Write{})
		for _, typ := range []Type{Value, Map} {
			u := Update{Type: typ, Changes: []Change{{Action: Add, Number: 1}}}
			if r, code := u.Apply(set, Stamp{Actor: a.actor(), Wall: 1}); code == contract.CodeOK && r.Set.Validate() != nil {
				t.Errorf("%x leads to an invalid set: %v", b, r.Set.Validate())
			}
		}
		if u, err := DecodeUpdate(b); err == nil {
			encoded := u.Encode()
			if u.Detach(); u.Size() != len(encoded) || !bytes.Equal(u.Encode(), encoded) {
				t.Errorf("%+v has the size %d; its encoding was %q", u, u.Size(), encoded)
			}
			if again, err := DecodeUpdate(u.Encode()); err != nil || len(again.Changes) != len(u.Changes) {
				t.Errorf("%x changes when it is encoded: %v", b, err)
			}
		}
	})
}

// A value has expired, and was dropped. Then a node counts whose clock is behind that expiry.
func TestCountAfterADroppedExpiryStays(t *testing.T) {
	a, _ := replicas(t)
	a.write(version.Write{Data: []byte("5"), Expires: 1000})
	u := Update{Type: Value, Changes: []Change{{Action: Add, Number: 1}}}
	result, code := u.Apply(expiry.Drop(a.set, 2000), Stamp{Actor: a.actor(), Wall: 500, Unsure: true})
	if code != contract.CodeOK {
		t.Fatal(code)
	}
	a.set, a.wall = result.Set, 3000
	a.shows("value =1")
}

// Two nodes begin a key with different types. Changes of the shown type leave the hidden one alone.
func TestHiddenTypeStays(t *testing.T) {
	for hidden, begin := range map[string]func(*replica){
		"set x= y=":   func(r *replica) { r.sadd(2, "x", "y") },
		"value =1":    func(r *replica) { r.incr(1) },
		"value =text": func(r *replica) { r.put("text") },
	} {
		a, b := replicas(t)
		begin(a)
		b.hset(1, "f", "1")
		exchange(a, b, "map f=1")
		a.hset(1, "g", "2")
		a.apply(Map, 0, 2, contract.CodeOK, Change{Action: Remove, Field: []byte("f")}, Change{Action: Remove, Field: []byte("g")})
		a.shows(hidden)
		b.del()
		b.shows("none")
	}
}

// A counter does not take the expiry of a set that it hides.
func TestHiddenTypeKeepsItsExpiry(t *testing.T) {
	a, b := replicas(t)
	a.sadd(1, "x")
	a.expire(500, 1)
	b.wall = 200
	b.incr(1)
	exchange(a, b, "value =1")
	b.incr(2)
	b.wall = 600
	b.shows("value =2")
}
