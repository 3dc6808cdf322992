package types

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// pin puts a field that stays, so the present actor of the node never leaves the clock.
func (c *counted) pin(t fatal, n *countedNode) {
	u := Update{Type: Map, Changes: []Change{{Action: Put, Field: fmt.Append(nil, "pin", n.start)}}}
	r, code := c.apply(n, &u)
	if code != contract.CodeOK {
		t.Fatalf("%s", code)
	}
	n.set = r.Set
}

func (n *countedNode) receive(t fatal, from state) {
	set, err := version.Merge(n.set, from.set)
	if err != nil {
		t.Fatalf("%v", err)
	}
	n.state = state{set, n.seen.merge(from.seen)}
}

// checkField compares the field f of a copy with its history.
func (c *counted) checkField(t fatal, s state) {
	want, exists := s.seen.sum()
	_, fields := ReadOnly(s.set, c.wall, Map, [][]byte{[]byte("f")})
	if exists != (len(fields) == 1) || exists && string(fields[0].Value) != strconv.FormatInt(want, 10) {
		t.Fatalf("the map shows %q, want %d (%t)\n%s", fields, want, exists, describe(s.set))
	}
}

// removeEntriesInUse removes unused clock entries as it happens for a key in use. The copies may differ, but must have versions
// of the same ended actors.
func (c *counted) removeEntriesInUse() {
	ended := func(a version.Actor) bool {
		return !slices.ContainsFunc(c.nodes, func(n countedNode) bool { return c.actor(&n) == a })
	}
	first := c.nodes[0].set
	if slices.ContainsFunc(c.nodes, func(n countedNode) bool { return !slices.Equal(n.set.Minters(ended), first.Minters(ended)) }) {
		return
	}
	for i := range c.nodes {
		c.nodes[i].set = c.nodes[i].set.Without(first.Replaced(ended))
	}
}

// A node counts a field in each of its starts. Some starts put a field that stays, and some end with an increment that
// only one peer gets. Each increment counts once, whenever clock entries are removed and the peers' copies arrive.
func TestAbsorbModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newCounted()
		n := &c.nodes[0]
		peer := func() *countedNode { return &c.nodes[rapid.IntRange(1, 2).Draw(t, "peer")] }
		add := func() { c.changeField(t, n, Add, rapid.Int64Range(1, 100).Draw(t, "delta")) }
		maybe := func(name string, step func()) {
			if rapid.Bool().Draw(t, name) {
				step()
			}
			for i := range c.nodes {
				c.checkField(t, c.nodes[i].state)
			}
			c.checkField(t, c.merged())
		}
		upgrade := rapid.IntRange(0, 12).Draw(t, "starts before the upgrade")
		for start := range 24 {
			c.old = start < upgrade
			maybe("put a field", func() { c.pin(t, n) })
			if rapid.IntRange(0, 7).Draw(t, "hear a peer") == 5 {
				n.receive(t, peer().state)
			}
			add()
			c.nodes[1].receive(t, n.state)
			c.nodes[2].receive(t, n.state)
			disk := n.state
			maybe("forget", c.removeEntriesInUse)
			maybe("add", add)
			// Only a share with an order counts exactly if a crash brings removed clock entries back.
			if c.old || rapid.Bool().Draw(t, "sync") {
				disk = n.state
			}
			maybe("lose an increment", func() {
				add()
				peer().receive(t, n.state)
				n.state = disk
			})
			if rapid.IntRange(0, 7).Draw(t, "remove") == 5 {
				c.changeField(t, peer(), Remove, 0)
				c.agree()
			}
			c.restart(n)
		}
	})
}

// A field of the first start stays. The amounts of all later starts are absorbed, also if each ends with a crash that
// leaves the node with two shares.
func TestLastingFieldKeepsOneAmount(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		c := newCounted()
		n := &c.nodes[0]
		c.pin(t, n)
		for range 50 {
			c.changeField(t, n, Add, 1)
			if disk := n.state; crashes {
				c.changeField(t, n, Add, 1)
				c.nodes[1].state, n.state = n.state, disk
			}
			c.restart(n)
			c.changeField(t, n, Add, 1)
			c.settle()
			c.restart(n)
			c.changeField(t, n, Add, 1)
			c.settle()
		}
		c.changeField(t, n, Add, 1)
		c.checkField(t, n.state)
		if got := countAmounts(n.set); got != 2 {
			t.Errorf("crashes %t: the map has %d amounts, want those of the first and the last start", crashes, got)
		}
	}
}

// TestFormatOfOrder is TestFormat for a share with generations.
func TestFormatOfOrder(t *testing.T) {
	actor := version.Actor{Node: "n1", Epoch: version.Epoch{Start: 2, Seq: 1}}
	p := part{typ: Value, counts: true, share: share{
		amount:  amount{actor: actor, first: 4, at: 9, sum: 5, generation: 7, absorbed: 2},
		carried: []amount{{actor: actor, first: 1, at: 2, sum: 3, generation: 6, absorbed: 1}},
	}}
	const unordered = "040a00" + "01" + "026e31020000000000000001" + "01020600"
	const want = "29" + unordered + "0702" + "0601"
	if got := hex.EncodeToString(p.encode()); got != want {
		t.Errorf("encoded as\n%s, want\n%s", got, want)
	}
	v := version.Version{Kind: version.Count, Dot: version.Dot{Actor: actor, Counter: 9}, Data: p.encode()}
	if got, err := decodePart(&v); err != nil || !reflect.DeepEqual(got, p) {
		t.Errorf("decoded as %+v, %v", got, err)
	}
	for name, text := range map[string]string{
		"an order without a share":       "21" + "0702",
		"a missing generation":           "29" + unordered + "0702",
		"an amount later than its share": "29" + unordered + "0702" + "0801",
	} {
		v.Data, _ = hex.DecodeString(text)
		if _, err := decodePart(&v); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
