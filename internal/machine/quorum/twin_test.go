package quorum_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	_ "github.com/dynamo-kv/dynamo/internal/testkit/seeded"
)

// world is a request in a cluster, written down node by node. It is also the quorum.Cluster of that request.
type world struct {
	rule    quorum.Rule
	layouts []*ring.Layout
	self    quorum.Voter
	peers   []quorum.Voter
	spare   []id.Node
	status  map[id.Node]core.Status
}

func (w *world) Status(n id.Node) core.Status     { return w.status[n] }
func (w *world) Fallbacks() []id.Node             { return w.spare }
func (w *world) AnswersReads(l *ring.Layout) bool { return l == w.layouts[0] }

func (w *world) quorum() *quorum.Quorum {
	return &quorum.Quorum{Rule: w.rule, Self: w.self, Peers: w.peers, Cluster: w}
}

// drawWorld draws a request on partition 0, with one or two layouts of up to seven nodes.
func drawWorld(t *rapid.T) *world {
	nodes := []id.Node{"a", "b", "c", "d", "e", "f", "g"}[:rapid.IntRange(1, 7).Draw(t, "nodes")]
	w := &world{status: make(map[id.Node]core.Status), rule: quorum.Rule{
		Kind: quorum.Kind(rapid.IntRange(0, 2).Draw(t, "kind")), Sloppy: rapid.Bool().Draw(t, "sloppy"),
		R: rapid.IntRange(1, 3).Draw(t, "R"), W: rapid.IntRange(1, 3).Draw(t, "W"),
		Chosen: max(0, rapid.IntRange(-3, 3).Draw(t, "chosen")), Least: max(0, rapid.IntRange(-2, 2).Draw(t, "least")),
	}}
	replicas := rapid.IntRange(1, 4).Draw(t, "N")
	for range rapid.IntRange(1, 2).Draw(t, "layouts") {
		var members []ring.Member
		for _, n := range rapid.SliceOfNDistinct(rapid.SampledFrom(nodes), 1, -1, rapid.ID).Draw(t, "members") {
			members = append(members, ring.Member{ID: n, Weight: 1})
		}
		l, err := ring.Form(8, replicas, members)
		if err != nil {
			t.Fatal(err)
		}
		w.layouts = append(w.layouts, l)
	}
	for _, n := range nodes {
		w.drawParts(t, n)
	}
	return w
}

// drawParts draws the parts of one node. Node a is the coordinator.
func (w *world) drawParts(t *rapid.T, n id.Node) {
	voter := func(states ...quorum.State) quorum.Voter {
		return quorum.Voter{Node: n, State: rapid.SampledFrom(states).Draw(t, "state"), Unfilled: rapid.Bool().Draw(t, "unfilled")}
	}
	if n == "a" {
		w.self, w.status[n] = voter(quorum.Done, quorum.Asked, quorum.Idle, quorum.Failed), core.Alive
		return
	}
	w.status[n] = rapid.SampledFrom([]core.Status{core.Alive, core.Suspected, core.Dead}).Draw(t, "status")
	var owners []id.Node
	for _, l := range w.layouts {
		owners = append(owners, l.Owners(0)...)
	}
	peer := func(owner id.Node) {
		p := voter(quorum.Done, quorum.Failed, quorum.Asked, quorum.Idle, quorum.Waiting, quorum.Stale, quorum.Skipped)
		p.For, p.Missed = owner, rapid.Bool().Draw(t, "missed")
		w.peers = append(w.peers, p)
	}
	if slices.Contains(owners, n) && rapid.IntRange(0, 9).Draw(t, "has a part") < 9 {
		peer("")
	}
	switch rapid.IntRange(0, 2).Draw(t, "as a fallback") {
	case 0:
		peer(rapid.SampledFrom(owners).Draw(t, "for"))
	case 1:
		w.spare = append(w.spare, n)
	}
}

// The twin states the rules with lists of nodes, and cares nothing for speed.

type voters []quorum.Voter

func (vs voters) where(keep func(quorum.Voter) bool) (kept voters) {
	for _, v := range vs {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}

func (vs voters) in(states ...quorum.State) voters {
	return vs.where(func(v quorum.Voter) bool { return slices.Contains(states, v.State) })
}

func (w *world) owners(l *ring.Layout) (all voters) {
	for _, n := range l.Owners(0) {
		parts := append(voters{w.self}, w.peers...).where(func(v quorum.Voter) bool { return v.Node == n && v.For == "" })
		all = append(all, append(parts, quorum.Voter{Node: n})[0])
	}
	return all
}

func (w *world) fallbacks(l *ring.Layout) voters {
	return voters(w.peers).where(func(v quorum.Voter) bool { return v.For != "" && !l.Owns(v.Node, 0) })
}

func (w *world) spares(l *ring.Layout) int {
	return len(slices.DeleteFunc(slices.Clone(w.spare), func(n id.Node) bool { return l.Owns(n, 0) }))
}

// helped reports whether a fallback in one of the states was asked for an owner.
func (w *world) helped(l *ring.Layout, owner quorum.Voter, states ...quorum.State) bool {
	return len(w.fallbacks(l).in(states...).where(func(f quorum.Voter) bool { return f.For == owner.Node })) > 0
}

// unreachable returns the owners for which fallbacks may vote.
func (w *world) unreachable(l *ring.Layout) voters {
	doubtful := w.owners(l).in(quorum.Idle, quorum.Asked).where(func(v quorum.Voter) bool { return v.Missed || w.status[v.Node] != core.Alive })
	return append(doubtful, w.owners(l).in(quorum.Failed, quorum.Waiting, quorum.Skipped)...)
}

// unhelped returns the unreachable owners whose fallbacks have all failed.
func (w *world) unhelped(l *ring.Layout) voters {
	return w.unreachable(l).where(func(v quorum.Voter) bool {
		return !w.helped(l, v, quorum.Done, quorum.Idle, quorum.Asked, quorum.Stale)
	})
}

// selfHelps returns 1 if the coordinator votes for one of these owners, and otherwise 0.
func (w *world) selfHelps(l *ring.Layout) int {
	if l.Owns("a", 0) {
		return 0
	}
	return min(len(voters{w.self}.in(quorum.Asked, quorum.Done)), len(w.unhelped(l)))
}

// ownerOf returns the part of the owner for which a fallback votes, as a list of one.
func (w *world) ownerOf(fallback quorum.Voter) voters {
	parts := append(voters{w.self}, w.peers...).where(func(v quorum.Voter) bool { return v.Node == fallback.For && v.For == "" })
	return append(parts, quorum.Voter{Node: fallback.For})[:1]
}

// awaitedOf returns the owners whose answers are expected.
func (w *world) awaitedOf(owners voters) voters {
	return owners.in(quorum.Idle, quorum.Asked, quorum.Stale).where(func(v quorum.Voter) bool { return !v.Missed && w.status[v.Node] != core.Dead })
}

func (w *world) mayBeAskedAgain(fallback quorum.Voter) bool {
	return fallback.State == quorum.Waiting || fallback.State != quorum.Failed && len(w.awaitedOf(w.ownerOf(fallback))) > 0
}

// expected counts the nodes that have answered or are asked for the first time, without fallbacks that are not needed.
func (w *world) expected(l *ring.Layout) int {
	needed := func(fallback quorum.Voter) bool {
		owner := w.ownerOf(fallback)
		doubtful := owner[0].Missed || w.status[fallback.For] != core.Alive
		return len(owner.in(quorum.Failed, quorum.Waiting, quorum.Skipped)) > 0 || doubtful && len(owner.in(quorum.Idle, quorum.Asked)) > 0
	}
	peers := voters(w.peers).where(func(v quorum.Voter) bool { return v.For == "" || needed(v) })
	n := len(peers.in(quorum.Done)) + len(peers.in(quorum.Asked).where(func(v quorum.Voter) bool { return !v.Missed }))
	if l.Owns("a", 0) {
		return n + len(voters{w.self}.in(quorum.Asked, quorum.Done))
	}
	return n + w.selfHelps(l)
}

func (w *world) need(l *ring.Layout) int {
	size := w.rule.R
	if w.rule.Kind == quorum.Write {
		size = w.rule.W
	}
	if w.rule.Chosen > 0 {
		size = w.rule.Chosen
	}
	return min(size, len(l.Owners(0)))
}

// surplus takes answers of unfilled owners away, until a quorum of the rest has its share of filled ones.
func (w *world) surplus(l *ring.Layout, need int) (surplus int) {
	n := len(l.Owners(0))
	filledShare := min(need, n-min(w.rule.W, n)+1)
	unfilled := len(w.owners(l).in(quorum.Done).where(func(v quorum.Voter) bool { return v.Unfilled }))
	for w.AnswersReads(l) && unfilled-surplus+filledShare > need {
		surplus++
	}
	return surplus
}

func (w *world) count(l *ring.Layout) quorum.Tally {
	owners := w.owners(l)
	t := quorum.Tally{Need: w.need(l), Total: len(owners), No: len(owners.in(quorum.Failed, quorum.Skipped))}
	if w.rule.Sloppy {
		t.Fallbacks = len(w.unreachable(l).where(func(v quorum.Voter) bool { return w.helped(l, v, quorum.Done) }))
		if w.self.State == quorum.Done {
			t.Fallbacks += w.selfHelps(l)
		}
		helpers := w.selfHelps(l) + w.spares(l) + len(w.fallbacks(l).where(w.mayBeAskedAgain))
		t.No = max(0, len(w.unhelped(l).in(quorum.Failed, quorum.Skipped))-helpers)
	}
	t.Yes = len(owners.in(quorum.Done)) + t.Fallbacks
	if w.rule.Kind != quorum.Read {
		return t
	}
	surplus := w.surplus(l, t.Need)
	t.Yes -= surplus
	awaited := w.awaitedOf(owners)
	if !w.rule.Sloppy {
		t.No += surplus
	}
	for w.rule.Sloppy && len(awaited) == 0 && t.Unfilled < surplus && t.Yes < t.Need {
		t.Yes, t.Fallbacks, t.Unfilled = t.Yes+1, t.Fallbacks+1, t.Unfilled+1
	}
	return t
}

// whole tries all results of the open votes.
func whole(t quorum.Tally) quorum.Verdict {
	if t.Yes >= t.Need {
		return quorum.Won
	}
	for more := range max(0, t.Total-t.Yes-t.No) + 1 {
		if t.Yes+more >= t.Need {
			return quorum.Undecided
		}
	}
	return quorum.Lost
}

func (w *world) awaited() bool {
	notDead := voters(w.peers).where(func(v quorum.Voter) bool { return w.status[v.Node] != core.Dead })
	asked := notDead.in(quorum.Asked).where(func(v quorum.Voter) bool { return !v.Missed })
	return w.self.State == quorum.Asked || len(asked)+len(voters(w.peers).in(quorum.Stale)) > 0
}

func (w *world) verdict(l *ring.Layout) quorum.Verdict {
	t, peers := w.count(l), voters(w.peers)
	ownerLeft := len(peers.in(quorum.Idle).where(func(v quorum.Voter) bool { return w.status[v.Node] != core.Dead })) > 0
	fallbackLeft := w.rule.Sloppy && len(w.unhelped(l)) > w.selfHelps(l) && w.spares(l) > 0
	refused := len(peers.in(quorum.Failed).where(func(v quorum.Voter) bool { return v.For == "" && !v.Missed })) > 0
	switch {
	case w.rule.Least == 0, whole(t) == quorum.Won:
	case w.awaited(), ownerLeft, fallbackLeft:
		return quorum.Undecided
	case t.Yes >= w.rule.Least && !refused:
		return quorum.Won
	}
	return whole(t)
}

func (w *world) decide() (all quorum.Verdict, worst quorum.Tally) {
	all, worst = quorum.Won, w.count(w.layouts[0])
	for _, l := range w.layouts {
		all = min(all, w.verdict(l))
		if t := w.count(l); t.Need-t.Yes > max(0, worst.Need-worst.Yes) {
			worst = t
		}
	}
	return all, worst
}

// checkMany checks a property on many more worlds than one run of rapid draws.
func checkMany(t *testing.T, property func(*rapid.T, *world)) {
	t.Helper()
	rapid.Check(t, func(t *rapid.T) {
		for range 100 {
			property(t, drawWorld(t))
		}
	})
}

func TestQuorumMatchesItsTwin(t *testing.T) {
	checkMany(t, func(t *rapid.T, w *world) {
		q := w.quorum()
		same := func(what string, got, want any) {
			if got != want {
				t.Fatalf("%s: %+v, want %+v, in %+v", what, got, want, w)
			}
		}
		for _, l := range w.layouts {
			same("Count", q.Count(l), w.count(l))
			same("WithoutVote", len(q.WithoutVote(l)), len(w.unhelped(l))-w.selfHelps(l))
			expected := w.expected(l)
			if w.rule.Kind == quorum.Read {
				expected -= w.surplus(l, w.need(l))
			}
			same("Expected", q.Expected(l), expected)
		}
		verdict, worst := q.Decide(w.layouts)
		wantVerdict, wantWorst := w.decide()
		same("the verdict", verdict, wantVerdict)
		same("the votes", worst, wantWorst)
		same("AwaitsVotes", q.AwaitsVotes(), w.awaited())
	})
}

// TestWonQuorumKeepsItsPromise checks what clients are promised, without regard to how votes are counted. In each layout
// enough different nodes have answered. In a strict quorum they are owners, and those of a read meet every write quorum
// in a filled owner.
func TestWonQuorumKeepsItsPromise(t *testing.T) {
	checkMany(t, func(t *rapid.T, w *world) {
		if verdict, _ := w.quorum().Decide(w.layouts); verdict != quorum.Won {
			return
		}
		for _, l := range w.layouts {
			need, answered := w.need(l), make(map[id.Node]bool)
			if w.rule.Least > 0 {
				need = min(need, w.rule.Least)
			}
			for _, v := range append(voters{w.self}, w.peers...).in(quorum.Done) {
				if w.rule.Sloppy || v.For == "" && l.Owns(v.Node, 0) {
					answered[v.Node] = true
				}
			}
			if len(answered) < need {
				t.Fatalf("won with %d nodes of %d, in %+v", len(answered), need, w)
			}
			filled := len(w.owners(l).in(quorum.Done).where(func(v quorum.Voter) bool { return !v.Unfilled }))
			strictRead := w.rule.Kind == quorum.Read && !w.rule.Sloppy && w.rule.Least == 0 && w.AnswersReads(l)
			if strictRead && filled < min(need, l.Overlap(w.rule.W)) {
				t.Fatalf("a strict read has won with %d filled owners, in %+v", filled, w)
			}
		}
	})
}
