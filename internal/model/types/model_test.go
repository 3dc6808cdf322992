package types

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// history has the increments that a copy of a key has seen, by a number of their own, and those that a put or
// delete has removed.
type history struct{ added, removed map[int]int64 }

func (h history) merge(o history) history {
	all := history{make(map[int]int64), make(map[int]int64)}
	for _, part := range []history{h, o} {
		maps.Copy(all.added, part.added)
		maps.Copy(all.removed, part.removed)
	}
	return all
}

func (h history) sum() (sum int64, exists bool) {
	for n, delta := range h.added {
		if _, found := h.removed[n]; !found {
			sum, exists = sum+delta, true
		}
	}
	return sum, exists
}

// state is a copy of a key with its history.
type state struct {
	set  version.Siblings
	seen history
}

// counted is a cluster with copies of one counter.
type counted struct {
	nodes  []countedNode
	wall   int64
	starts uint64
	next   int

	old bool // changes are stored as by release 0.2; see apply
}

type countedNode struct {
	state
	name    id.Node
	start   uint64
	earlier []state       // earlier states of its disk
	agreed  version.Clock // entries of ended actors that it may remove, because all members have confirmed them
	dropped version.Clock // those that it has removed, and ignores in messages
}

func newCounted() *counted {
	c := &counted{wall: 1}
	for i := range 3 {
		c.starts++
		c.nodes = append(c.nodes, countedNode{name: id.Node(fmt.Sprint("n", i)), start: c.starts})
	}
	return c
}

func (c *counted) actor(n *countedNode) version.Actor {
	return version.Actor{Node: n.name, Epoch: version.Epoch{Start: n.start, Seq: 1}}
}

// restart gives a node a new start. Like random ones, later starts have lower and higher numbers.
func (c *counted) restart(n *countedNode) {
	c.starts++
	n.start = bits.Reverse64(c.starts)
}

func (c *counted) merged() state {
	merged := c.nodes[0].state
	for _, n := range c.nodes[1:] {
		set, err := version.Merge(merged.set, n.set)
		if err != nil {
			panic(err)
		}
		merged = state{set, merged.seen.merge(n.seen)}
	}
	return merged
}

// settle removes the clock entries that are not used any more, if all copies are equal. A removal round does so.
func (c *counted) settle() {
	merged := c.merged()
	merged.set = merged.set.WithoutUnused()
	for i := range c.nodes {
		n := &c.nodes[i]
		n.state, n.earlier = merged, nil
		if merged.set.Clock.Max(c.actor(n)) == 0 {
			c.restart(n) // the replica takes a fresh epoch
		}
	}
}

// agree makes all copies equal, and lets each node remove the unused clock entries of ended actors at a time of its
// own.
func (c *counted) agree() {
	merged := c.merged()
	ended := func(a version.Actor) bool {
		return !slices.ContainsFunc(c.nodes, func(n countedNode) bool { return c.actor(&n) == a })
	}
	for i := range c.nodes {
		n := &c.nodes[i]
		n.state, n.earlier, n.agreed = merged, nil, merged.set.Replaced(ended)
	}
}

// removeClockEntries removes the clock entries that all members have confirmed.
func (n *countedNode) removeClockEntries() {
	n.set, n.dropped, n.agreed = n.set.Without(n.agreed), n.dropped.Join(n.agreed), version.Clock{}
}

// save keeps the state of the disk, which the node may find again after it has lost a part of it.
func (n *countedNode) save() { n.earlier = append(n.earlier, n.state) }

// apply returns the result of an update of a node's copy. With c.old, a new share does not get a higher generation, and the
// lives of a key stay unnamed.
func (c *counted) apply(n *countedNode, u *Update) (Result, contract.Code) {
	r, code := u.Apply(n.set, Stamp{Actor: c.actor(n), Wall: c.wall})
	if !c.old {
		return r, code
	}
	r.Set = version.Siblings{Clock: r.Set.Clock, Versions: slices.Clone(r.Set.Versions)}
	for i := range r.Set.Versions {
		v := &r.Set.Versions[i]
		if n.set.Clock.Covers(v.Dot) {
			continue
		}
		if !n.set.HasLives() {
			v.Life, v.Born = 0, 0
		}
		if p := partOf(v); p.share.generation > 0 && p.share.first == v.Dot.Counter {
			p.share.generation--
			v.Data = p.encode()
		}
	}
	return r, code
}

// add adds to the copy of a node.
func (c *counted) add(t fatal, n *countedNode, delta int64) {
	c.wall++
	before, _ := n.seen.sum()
	u := Update{Type: Value, Changes: []Change{{Action: Add, Number: delta}}}
	r, code := c.apply(n, &u)
	if code != contract.CodeOK || r.Number != before+delta {
		t.Fatalf("%d+%d=%d, %s", before, delta, r.Number, code)
	}
	n.save()
	n.set, n.seen = r.Set, n.seen.merge(history{added: map[int]int64{c.next: delta}})
	c.next++
}

func (c *counted) delete(n *countedNode) {
	if n.set.IsEmpty() {
		return
	}
	c.wall++
	w := version.Write{Tombstone: true, Timestamp: c.wall}
	n.save()
	n.set, _ = n.set.PutAll(n.set.Clock, c.actor(n), Replace(n.set, n.set.Clock, "", w))
	n.seen = n.seen.merge(history{removed: n.seen.added})
}

// check compares what each node shows with its history.
func (c *counted) check(t fatal) {
	for i := range c.nodes {
		n := &c.nodes[i]
		want, exists := n.seen.sum()
		values, _ := AsValues(n.set, c.wall)
		live := values.Live()
		if len(live) > 1 || exists != (len(live) == 1) || exists && string(live[0].Data) != strconv.FormatInt(want, 10) {
			t.Fatalf("%s shows %v, want %d (%t)\n%s", n.name, live, want, exists, describe(n.set))
		}
	}
}

// fatal is a test or a property test.
type fatal interface {
	Fatalf(format string, args ...any)
}

// Concurrent increments all count, and a delete removes exactly those that it has seen, whatever nodes restart,
// lose a part of their disk, or remove clock entries.
func TestCounterModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newCounted()
		node := func() *countedNode { return &c.nodes[rapid.IntRange(0, 2).Draw(t, "node")] }
		t.Repeat(map[string]func(*rapid.T){
			"add":    func(t *rapid.T) { c.add(t, node(), rapid.Int64Range(-5, 100).Draw(t, "delta")) },
			"delete": func(*rapid.T) { c.delete(node()) },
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
				n := node()
				if len(n.earlier) > 0 {
					n.state = n.earlier[rapid.IntRange(0, len(n.earlier)-1).Draw(t, "earlier")]
					c.restart(n)
				}
			},
			"release": func(*rapid.T) { c.old = !c.old },
			"settle":  func(*rapid.T) { c.settle() },
			"agree":   func(*rapid.T) { c.agree() },
			"forget":  func(*rapid.T) { node().removeClockEntries() },
			"":        func(t *rapid.T) { c.check(t) },
		})
	})
}

func describe(set version.Siblings) string {
	s := set.Clock.String()
	for i := range set.Versions {
		s += fmt.Sprintf("\n%s %+v", set.Versions[i].Dot, partOf(&set.Versions[i]))
	}
	return s
}
