package handoff

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// leaver is a cluster of a to f, in which f leaves and has no partitions any more. N is 3.
type leaver struct {
	*cluster
	layout *ring.Layout
	f      *bench
	key    []byte // not owned by all others
	list   []id.Node
}

func newLeaver(t *testing.T) *leaver {
	t.Helper()
	l, err := ring.Form(8, 3, members("a", "b", "c", "d", "e"))
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, "a", "b", "c", "d", "e", "f")
	key := keysIn(l, 3, 1)[0]
	return &leaver{cluster: c, layout: l, f: c.nodes["f"], key: key, list: l.AppendPreference(nil, 3, -1)}
}

// update gives all nodes a view in which some nodes are down.
func (l *leaver) update(down ...id.Node) {
	l.down = down
	l.view(core.PhaseDone, "f", l.layout)
}

// expectEmpty fails unless f may be stopped.
func (l *leaver) expectEmpty(when string) {
	l.t.Helper()
	if r := l.f.last(); r.Hints.Records != 0 || r.UnownedPartitions != 0 || l.f.store.Len() != 0 {
		l.t.Errorf("%s f has %d hints and keys of %d partitions", when, r.Hints.Records, r.UnownedPartitions)
	}
}

// hint stores a hint at f.
func (l *leaver) hint(key []byte, owner id.Node, size int) {
	l.t.Helper()
	m := &core.Hint{Key: newKey(key), Set: setOf("a", string(make([]byte, size))), Owner: owner}
	if _, why := l.f.replica.Hint(l.f.now, m, false, &l.f.out); why != 0 {
		l.t.Fatal(why)
	}
	l.f.collect()
}

// TestLeavingNodePassesItsHintsOn checks that a node that leaves gives its hints for a dead
// owner to the first W nodes of the preference list that are alive and no owners themselves, and that the
// owner gets them from there. It has large and small ones.
func TestLeavingNodePassesItsHintsOn(t *testing.T) {
	l := newLeaver(t)
	dead := l.list[0]
	l.update(dead, l.list[1])
	keys := keysIn(l.layout, 3, 30)
	for i, key := range keys {
		l.hint(key, dead, 10+i%10*10<<10)
	}
	l.OnDeliver = func(e *core.Envelope) {
		if m, ok := e.Msg.(*core.Hint); ok && m.Owner != dead {
			t.Errorf("a hint for %s is passed on for %s", dead, m.Owner)
		}
	}
	l.run()
	l.expectEmpty("with a dead owner")
	for _, next := range l.list[3:] {
		if got := l.nodes[next].replica.Hints().Pending; len(got) != 1 || got[0] != (core.HintsPending{Target: dead, Keys: 30}) {
			t.Fatalf("%s has hints for %v", next, got)
		}
	}
	l.update()
	l.run()
	for _, key := range keys {
		if l.read(dead, key).IsEmpty() {
			t.Errorf("%s has not got %s", dead, key)
		}
	}
}

// TestLeavingNodeKeepsTheNumberOfCopies has a write at one owner and in a hint of the node that leaves. Only
// owners are alive, and the first of them has the write, so it must not be the only one that takes the hint.
func TestLeavingNodeKeepsTheNumberOfCopies(t *testing.T) {
	l := newLeaver(t)
	l.update(l.list[0], l.list[3], l.list[4])
	l.hint(l.key, l.list[0], 10)
	l.run()
	l.expectEmpty("without fallbacks")
	for _, owner := range l.list[1:3] {
		if l.nodes[owner].replica.Hints().Records != 1 {
			t.Errorf("%s has not got the hint", owner)
		}
	}
}

// TestLeavingNodeWaitsForWNodes checks that a node that leaves keeps a hint while only one node can take it,
// because the others are down or refuse it.
func TestLeavingNodeWaitsForWNodes(t *testing.T) {
	l := newLeaver(t)
	l.update(l.list[0], l.list[2], l.list[3], l.list[4])
	l.hint(l.key, l.list[0], 10)
	l.run()
	l.update(l.list[0], l.list[3], l.list[4])
	for range 300 {
		sent := l.f.sent
		l.f.sent = nil
		for _, e := range sent {
			if e.To == l.list[1] {
				l.f.reply(e, &core.Hinted{})
			} else {
				l.f.reply(e, &core.Refused{Why: core.RefusedHintsFull})
			}
		}
		l.f.tick(100 * time.Millisecond)
	}
	if l.f.replica.Hints().Records != 1 {
		t.Fatal("the hint is removed, and only one node has taken it")
	}
	l.update(l.list[0], l.list[4])
	l.run()
	l.expectEmpty("with two nodes that take hints")
}

// TestPassedHintRemainsUntilStored checks that a hint which is passed on is removed only when
// the other node has stored exactly this set as a hint. A node that refuses it is followed by
// the next one.
func TestPassedHintRemainsUntilStored(t *testing.T) {
	l := newLeaver(t)
	l.f.config.W = 1
	l.update(l.list[0])
	l.hint(l.key, l.list[0], 10)
	next := func() core.Envelope {
		t.Helper()
		for range 200 {
			if len(l.f.sent) > 0 {
				break
			}
			l.f.tick(100 * time.Millisecond)
		}
		if len(l.f.sent) != 1 {
			t.Fatalf("%d messages are sent", len(l.f.sent))
		}
		e := l.f.sent[0]
		l.f.sent = nil
		if m, ok := e.Msg.(*core.Hint); !ok || m.Owner != l.list[0] {
			t.Fatalf("%s gets %+v", e.To, e.Msg)
		}
		return e
	}
	first := next()
	l.f.reply(first, &core.Applied{}) // it is not an answer to a Hint
	second := first
	for tries := 0; second.To == first.To && tries < 5; tries++ { // with growing pauses
		l.f.reply(second, &core.Refused{Why: core.RefusedHintsFull})
		second = next()
	}
	if first.To != l.list[3] || second.To != l.list[4] {
		t.Errorf("asked %s, then %s; the preference list is %v", first.To, second.To, l.list)
	}
	l.f.replica.Hint(l.f.now, &core.Hint{Key: newKey(l.key), Set: setOf("c", "2"), Owner: l.list[0]}, false, &l.f.out)
	l.f.collect()
	l.f.reply(second, &core.Hinted{})
	if l.f.replica.Hints().Records != 1 {
		t.Fatal("the acknowledgement of an older set removes the hint")
	}
	third := next()
	if n := len(third.Msg.(*core.Hint).Set.Versions); n != 2 {
		t.Errorf("%d of 2 versions are passed on", n)
	}
	l.f.reply(third, &core.Hinted{})
	if l.f.replica.Hints().Records != 0 {
		t.Error("the hint remains")
	}
}

// TestMarkersNeedNoMessages checks that a node that leaves sends each key once to the owners,
// and then removes its markers for a dead owner without a message. It does not wait for this
// owner, because W others have the keys.
func TestMarkersNeedNoMessages(t *testing.T) {
	l := newLeaver(t)
	dead, owners := l.list[0], l.list[1:3]
	l.update(dead)
	for _, key := range keysIn(l.layout, 3, 20) {
		l.apply(key, setOf("a", "v"), "f")
		l.f.replica.Mark(l.f.now, newKey(key), []id.Node{dead}, &l.f.out)
	}
	large := keysIn(l.layout, 3, 21)[20]
	l.apply(large, largeSet(1<<20), "f")
	l.OnDeliver = func(e *core.Envelope) {
		if _, ok := e.Msg.(*core.Hint); ok {
			t.Error("a marker is passed on")
		}
	}
	l.run()
	l.expectEmpty("with a dead owner")
	for _, n := range owners {
		if l.read(n, l.key).IsEmpty() || l.read(n, large).IsEmpty() {
			t.Errorf("%s does not have the keys", n)
		}
	}
}

// TestLeavingNodeNeedsWOwners checks that a node that leaves keeps a key while fewer than W
// owners can be reached.
func TestLeavingNodeNeedsWOwners(t *testing.T) {
	l := newLeaver(t)
	l.update(l.list[0], l.list[1])
	l.apply(l.key, setOf("a", "v"), "f")
	l.run()
	if r := l.f.last(); r.UnownedPartitions != 1 || l.read("f", l.key).IsEmpty() {
		t.Errorf("the key was removed, and only one owner has it: %+v", r)
	}
	l.update(l.list[0])
	l.run()
	l.expectEmpty("with two owners")
}

// TestHintsStayDuringTheLayoutChange checks that a node keeps its hints for a dead owner while
// it has partitions in the newest layout. The others do not know yet that it leaves, and it may
// not know that they do.
func TestHintsStayDuringTheLayoutChange(t *testing.T) {
	l := newLeaver(t)
	before, err := ring.Form(8, 3, members("a", "b", "c", "d", "e", "f"))
	if err != nil {
		t.Fatal(err)
	}
	dead := before.Owners(3)[0]
	if dead == "f" {
		dead = before.Owners(3)[1]
	}
	l.down = []id.Node{dead}
	l.view(core.PhaseDone, "f", before)
	l.hint(l.key, dead, 10)
	l.run()
	if n := l.f.replica.Hints().Records; n != 1 {
		t.Errorf("%d hints remain; want 1", n)
	}
	l.view(core.PhaseCopy, "f", before, l.layout)
	l.run()
	if n := l.f.replica.Hints().Records; n != 0 {
		t.Errorf("%d hints remain, though the next layout is without f", n)
	}
}
