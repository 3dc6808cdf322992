package types

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// A node sets its disk aside and keeps only its own share of a counter. The disk also had the latest share of another node.
// An owner that has an earlier state of that share must not lose it.
func TestCounterAfterSetAside(t *testing.T) {
	c := newCounted()
	n0, n1, n2 := &c.nodes[0], &c.nodes[1], &c.nodes[2]
	c.add(t, n1, 1)
	c.agree()
	c.add(t, n1, 10)
	n0.state = n1.state
	c.add(t, n0, 100)
	if got := c.valueWith(t, n2, n0); got != 101 {
		t.Errorf("the counter is %d, want 101", got)
	}
}

// The same holds for each field of a map. That the node has removed another field, which was counted later, does not mean
// that it has seen this one removed.
func TestMapAfterSetAside(t *testing.T) {
	change := func(set version.Siblings, node id.Node, action Action, field string, n int64) version.Siblings {
		u := Update{Type: Map, Changes: []Change{{Action: action, Field: []byte(field), Number: n}}}
		r, code := u.Apply(set, Stamp{Actor: version.Actor{Node: node, Epoch: version.Epoch{Start: 1, Seq: 1}}, Wall: 1})
		if code != contract.CodeOK {
			t.Fatal(code)
		}
		return r.Set
	}
	owner := change(change(version.Siblings{}, "a", Add, "removed", 1000), "a", Add, "kept", 1)
	disk := change(change(owner, "a", Add, "kept", 10), "a", Add, "removed", 1000)
	disk = change(change(disk, "c", Remove, "removed", 0), "c", Add, "kept", 100)
	merged, err := version.Merge(owner, MintedIn(disk, "c", 1))
	if _, fields := Read(merged, 1); err != nil || len(fields) != 1 || string(fields[0].Value) != "101" {
		t.Errorf("the map is %q, want kept=101 (%v)", fields, err)
	}
}

// valueWith returns the value of a node's copy after it has got what another node keeps from its disk.
func (c *counted) valueWith(t fatal, to, from *countedNode) (n int64) {
	merged, err := version.Merge(to.set, MintedIn(from.set, from.name, from.start))
	if err != nil {
		t.Fatalf("%v", err)
	}
	values, _ := AsValues(merged, c.wall)
	for _, v := range values.Live() {
		n, _ = Number(v.Data)
	}
	return n
}

// What a node keeps from its disk removes no increments, except those that the node has seen deleted. Each increment is
// another power of 2, so the value shows which ones it has.
func TestSetAsideRemovesNoIncrements(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newCounted()
		node := func() *countedNode { return &c.nodes[rapid.IntRange(0, 2).Draw(t, "node")] }
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				if c.next < 62 {
					c.add(t, node(), 1<<c.next)
				}
			},
			"delete": func(*rapid.T) { c.delete(node()) },
			"merge": func(t *rapid.T) {
				to, from := node(), node()
				set, err := version.Merge(to.set, from.set)
				if err != nil {
					t.Fatal(err)
				}
				to.state = state{set, to.seen.merge(from.seen)}
			},
			"restart": func(*rapid.T) { c.restart(node()) },
			"": func(t *rapid.T) {
				for i := range c.nodes {
					for j := range c.nodes {
						to, from := &c.nodes[i], &c.nodes[j]
						before, _ := to.seen.sum()
						deleted, _ := history{added: from.seen.removed}.sum()
						if got := c.valueWith(t, to, from); before&^deleted&^got != 0 {
							t.Fatalf("%s had %b, %s has seen that %b was deleted, and the result is %b\n%s\n%s",
								to.name, before, from.name, deleted, got, describe(to.set), describe(from.set))
						}
					}
				}
			},
		})
	})
}
