package types

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// changeField applies a change to the only field of a map in the copy of a node.
func (c *counted) changeField(t fatal, n *countedNode, action Action, delta int64) {
	c.wall++
	u := Update{Type: Map, Changes: []Change{{Action: action, Field: []byte("f"), Number: delta}}}
	r, code := c.apply(n, &u)
	if code != contract.CodeOK {
		t.Fatalf("%s", code)
	}
	change := history{removed: n.seen.added}
	if action == Add {
		change = history{added: map[int]int64{c.next: delta}}
		c.next++
	}
	n.save()
	n.set, n.seen = r.Set, n.seen.merge(change)
}

// Trimming at any time changes nothing that a reader sees, then or after any merge: no removed increment comes back, and
// no other one is lost.
func TestTrimModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newCounted()
		node := func() *countedNode { return &c.nodes[rapid.IntRange(0, 2).Draw(t, "node")] }
		t.Repeat(map[string]func(*rapid.T){
			"add":    func(t *rapid.T) { c.changeField(t, node(), Add, rapid.Int64Range(1, 100).Draw(t, "delta")) },
			"remove": func(t *rapid.T) { c.changeField(t, node(), Remove, 0) },
			"delete": func(*rapid.T) { c.delete(node()) },
			"trim": func(*rapid.T) {
				n := node()
				n.save()
				n.set = trim(n.set, c.actor(n), n.earlier[0].set.Clock)
			},
			"sync": func(*rapid.T) { node().earlier = nil },
			"merge": func(t *rapid.T) {
				to, from := node(), node()
				set, err := version.Merge(to.set, from.set.Without(to.dropped))
				if err != nil {
					t.Fatal(err)
				}
				to.save()
				to.state = state{set, to.seen.merge(from.seen)}
			},
			"restart": func(*rapid.T) { c.restart(node()) },
			"lose a part of the disk": func(t *rapid.T) {
				if n := node(); len(n.earlier) > 0 {
					n.state = n.earlier[rapid.IntRange(0, len(n.earlier)-1).Draw(t, "earlier")]
					c.restart(n)
				}
			},
			"settle": func(*rapid.T) { c.settle() },
			"agree":  func(*rapid.T) { c.agree() },
			"forget": func(*rapid.T) { node().removeClockEntries() },
			"": func(t *rapid.T) {
				for i := range c.nodes {
					n := &c.nodes[i]
					want, exists := n.seen.sum()
					_, fields := Read(n.set, c.wall)
					if exists != (len(fields) == 1) || exists && string(fields[0].Value) != strconv.FormatInt(want, 10) {
						t.Fatalf("%s shows %q, want %d (%t)\n%s", n.name, fields, want, exists, describe(n.set))
					}
				}
			},
		})
	})
}

// The shares of an expired map that a release before 0.5 has stored are remnants too. The node that trims keeps only
// those of other nodes.
func TestTrimExpiredShares(t *testing.T) {
	c := newCounted()
	n0, n1 := &c.nodes[0], &c.nodes[1]
	apply := func(n *countedNode, set version.Siblings, change Change, expires int64) version.Siblings {
		u := Update{Type: Map, Changes: []Change{change}}
		r, code := u.Apply(set, Stamp{Actor: c.actor(n), Wall: 1, Expires: expires})
		if code != contract.CodeOK {
			t.Fatal(code)
		}
		return r.Set
	}
	set := apply(n0, version.Siblings{}, Change{Action: Add, Field: []byte("own"), Number: 1}, 0)
	set = apply(n1, set, Change{Action: Add, Field: []byte("other"), Number: 1}, 0)
	set = apply(n0, set, Change{Action: Expire}, 5)
	for i := range set.Versions {
		set.Versions[i].Born = 0
	}
	set = expiry.Drop(set, 5)
	set = trim(set, c.actor(n0), set.Clock)
	var left []string
	for i := range set.Versions {
		if v := &set.Versions[i]; isRemnant(v) {
			left = append(left, string(nameOf(v)))
		}
	}
	if typ, _ := Read(set, 5); typ != None || len(left) != 1 || left[0] != "other" {
		t.Errorf("the key is a %s with the remnants %q, want none with only the other node's", typ, left)
	}
}
