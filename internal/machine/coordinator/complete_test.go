package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// listWithout lists a partition whose last owners are dead, at a node that is its first owner unless all are dead. The other
// nodes answer that they have no keys.
func (b *bench) listWithout(dead int, o clientop.Options) clientop.Result {
	b.t.Helper()
	l := b.Coordinator.view.ReadLayout()
	key := b.key(dead < l.OwnerCount())
	owners, _ := b.preference(key)
	down := slices.DeleteFunc(slices.Clone(owners), func(n id.Node) bool { return n == "a" })[:dead]
	b.believe(core.Dead, down...)
	b.list(l.Partition(key), kvstore.Key{}, o, clientop.ListOptions{})
	for ; len(b.replies) == 0; b.pass(100 * ms) {
		for len(b.sent) > 0 {
			if e := b.take(b.sent[0].To); slices.Contains(down, e.To) {
				b.refuse(e)
			} else {
				b.answer(e, &core.Listed{Done: true})
			}
		}
		b.commit()
	}
	return b.result()
}

// listOfFallbacks is the scenario list-of-fallbacks: all owners are dead, and the fallbacks have no hints.
func listOfFallbacks(t *testing.T) string {
	if r := newBench(t, "a", 5).listWithout(3, clientop.Options{}); r.Code == contract.CodeOK {
		return "the list says that the partition is empty, although no owner has answered"
	}
	return ""
}

// listBelowOverlap is the scenario list-below-overlap: R is 1, and this node has missed a write that the other owners store.
func listBelowOverlap(t *testing.T) string {
	b := newBench(t, "a", 3)
	b.config.R = 1
	p, keys := b.keysOf(b.key(true), 1)
	b.list(p, kvstore.Key{}, clientop.Options{}, clientop.ListOptions{})
	if len(b.sent) > 0 {
		b.answer(b.take(b.sent[0].To), listed(true, keys...))
	}
	b.commit()
	if r := b.result(); r.Page == nil || len(r.Page.Items) != 1 {
		return fmt.Sprintf("the list lacks an acknowledged key: %+v", r)
	}
	return ""
}

func TestScenariosOfCompleteLists(t *testing.T) {
	for name, run := range map[string]func(*testing.T) string{"list-of-fallbacks": listOfFallbacks, "list-below-overlap": listBelowOverlap} {
		t.Run(name, func(t *testing.T) {
			if failure := run(t); failure != "" {
				t.Error(failure)
			}
		})
	}
}

func TestListIsCompleteOrFails(t *testing.T) {
	const complete, incomplete, fails = "complete", "incomplete", "fails"
	sloppy, strict := clientop.Options{Quorum: clientop.QuorumSloppy}, clientop.Options{Quorum: clientop.QuorumStrict}
	for name, c := range map[string]struct {
		nodes, dead, r, w, minW int
		options                 clientop.Options
		want                    string
	}{
		"one owner down":                {nodes: 5, dead: 1, r: 2, w: 2, want: complete},
		"two owners down":               {nodes: 5, dead: 2, r: 2, w: 2, want: fails},
		"a single node":                 {nodes: 1, r: 2, w: 2, want: complete},
		"one of two nodes":              {nodes: 2, dead: 1, r: 2, w: 2, want: complete},
		"one of two, reduced writes":    {nodes: 2, dead: 1, r: 2, w: 2, minW: 1, want: fails},
		"one of two, strict":            {nodes: 2, dead: 1, r: 2, w: 2, options: strict, want: fails},
		"one of two, W=1":               {nodes: 2, dead: 1, r: 1, w: 1, want: fails},
		"R=3, one owner down":           {nodes: 5, dead: 1, r: 3, w: 2, want: complete},
		"W=1, one owner down":           {nodes: 5, dead: 1, r: 1, w: 1, want: complete},
		"W=1, two owners down":          {nodes: 5, dead: 2, r: 1, w: 1, want: fails},
		"W=3, a delete, one owner down": {nodes: 5, dead: 1, r: 1, w: 3, options: clientop.Options{ForWrite: true}, want: complete},
		"sloppy":                        {nodes: 5, dead: 2, r: 2, w: 2, options: sloppy, want: incomplete},
		"the client's R":                {nodes: 5, dead: 2, r: 2, w: 2, options: clientop.Options{R: 1}, want: incomplete},
		"the client's R, no owner":      {nodes: 5, dead: 3, r: 2, w: 2, options: clientop.Options{R: 1}, want: fails},
		"a sloppy delete":               {nodes: 5, dead: 2, r: 2, w: 2, options: clientop.Options{Quorum: clientop.QuorumSloppy, R: 1, W: 1, ForWrite: true}, want: fails},
		"partial, one owner down":       {nodes: 5, dead: 1, r: 1, w: 2, options: clientop.Options{Partial: true}, want: complete},
		"partial, the last node":        {nodes: 3, dead: 2, r: 2, w: 2, options: clientop.Options{Partial: true}, want: incomplete},
		"partial, no owner":             {nodes: 5, dead: 3, r: 2, w: 2, options: clientop.Options{Partial: true}, want: incomplete},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, "a", c.nodes)
			b.config.R, b.config.W, b.config.MinW = c.r, c.w, c.minW
			r, got := b.listWithout(c.dead, c.options), complete
			if r.Code != contract.CodeOK {
				got = fails
			} else if r.Incomplete {
				got = incomplete
			}
			if got != c.want {
				t.Errorf("the result is %q, want %q: %+v", got, c.want, r)
			}
		})
	}
}
