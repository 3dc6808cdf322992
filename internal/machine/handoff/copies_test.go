package handoff

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// lonely is a cluster of a to f, of which one node has writes that all other owners have missed.
// N is 3.
type lonely struct {
	*cluster
	layout *ring.Layout
	keys   [][]byte  // of one partition, some of them large
	list   []id.Node // preference list of the partition
	holder *bench
}

// newLonely returns such a cluster. The holder is at this place of the preference list.
func newLonely(t *testing.T, place, w int) *lonely {
	t.Helper()
	names := []id.Node{"a", "b", "c", "d", "e", "f"}
	l, err := ring.Form(8, 3, members(names...))
	if err == nil {
		l, err = l.WithQuorums(ring.Quorums{R: 2, W: w})
	}
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, names...)
	list := l.AppendPreference(nil, 3, -1)
	return &lonely{cluster: c, layout: l, keys: keysIn(l, 3, 20), list: list, holder: c.nodes[list[place]]}
}

// onlyUp gives all nodes a view in which only the holder and these nodes are up, and delivers
// all messages for a minute.
func (l *lonely) onlyUp(up ...id.Node) {
	l.down = nil
	for _, n := range l.names {
		if n != l.holder.config.Self && !slices.Contains(up, n) {
			l.down = append(l.down, n)
		}
	}
	l.view(core.PhaseDone, "", l.layout)
	l.run()
}

// write writes the keys as the holder's coordinator does if no other node can be reached. An owner
// has markers for the other owners, and a fallback has hints for all.
func (l *lonely) write() {
	l.t.Helper()
	b := l.holder
	for i, key := range l.keys {
		w := core.LocalWrite{Key: newKey(key), Write: version.Write{ID: version.WriteID{1}, Data: make([]byte, 10+i%10*10<<10)}}
		if !b.Owns(3) {
			w.For = l.list[:3]
		}
		if r := b.replica.Write(w, &b.out); r.Code != contract.CodeOK {
			l.t.Fatal(r.Code)
		}
		if b.Owns(3) {
			b.replica.Mark(b.now, w.Key, l.list[1:3], &b.out)
		}
		b.collect()
	}
}

// expectCopies fails unless exactly these nodes have a replica or a hint of each key.
func (l *lonely) expectCopies(when string, want ...id.Node) {
	l.t.Helper()
	for _, n := range l.names {
		for _, key := range l.keys {
			hint, _ := l.nodes[n].replica.ReadHint(newKey(key), &l.nodes[n].out)
			if has := !hint.IsEmpty() || !l.read(n, key).IsEmpty(); has != slices.Contains(want, n) {
				l.t.Errorf("%s: %s has %s: %v; want copies at %v", when, n, key, has, want)
				break
			}
		}
	}
}

// expectDelivered lets all nodes return, and fails unless the owners have the keys and no hint is
// left.
func (l *lonely) expectDelivered() {
	l.t.Helper()
	l.onlyUp(l.names...)
	l.expectCopies("with all nodes", l.list[:3]...)
	for _, n := range l.names {
		if left := l.nodes[n].replica.Hints().Records; left != 0 {
			l.t.Errorf("%s still has %d hints", n, left)
		}
	}
}

// TestFirstFallbackGetsCopy checks that a key which only one owner has is copied to the first node
// that returns, although it is no owner, and that a second one gets nothing, because W nodes have
// the key.
func TestFirstFallbackGetsCopy(t *testing.T) {
	l := newLonely(t, 0, 2)
	l.onlyUp()
	l.write()
	l.onlyUp()
	l.expectCopies("alone", l.list[0])
	l.onlyUp(l.list[4])
	l.expectCopies("with one fallback", l.list[0], l.list[4])
	l.onlyUp(l.list[4], l.list[3])
	l.expectCopies("with two fallbacks", l.list[0], l.list[4])
	l.expectDelivered()
}

// TestFallbackGivesCopy checks the same when the only node with the keys is a fallback itself. It
// keeps its own copy.
func TestFallbackGivesCopy(t *testing.T) {
	l := newLonely(t, 3, 2)
	l.onlyUp()
	l.write()
	l.onlyUp(l.list[5])
	l.expectCopies("with one other fallback", l.list[3], l.list[5])
	l.onlyUp(l.list[5], l.list[4])
	l.expectCopies("with two other fallbacks", l.list[3], l.list[5])
	l.expectDelivered()
}

// TestEachFallbackCountsOnce checks that W different nodes get a key if the fallbacks return one
// after the other. The one that returns last comes first in the preference list.
func TestEachFallbackCountsOnce(t *testing.T) {
	l := newLonely(t, 0, 3)
	l.onlyUp()
	l.write()
	l.onlyUp(l.list[5])
	l.expectCopies("with one fallback", l.list[0], l.list[5])
	l.onlyUp(l.list[5], l.list[3])
	l.expectCopies("with two fallbacks", l.list[0], l.list[3], l.list[5])
	l.onlyUp(l.list[3:]...)
	l.expectCopies("with three fallbacks", l.list[0], l.list[3], l.list[5])
	l.expectDelivered()
}

// TestOwnerThatReturnsIsEnough checks that no fallback gets a copy if an owner can take it.
func TestOwnerThatReturnsIsEnough(t *testing.T) {
	l := newLonely(t, 0, 2)
	l.onlyUp()
	l.write()
	l.onlyUp(l.list[2], l.list[3])
	l.expectCopies("with an owner and a fallback", l.list[0], l.list[2])
	l.expectDelivered()
}

// TestLateMarkerNeedsNoReturn checks that a fallback gets a copy if it has returned before the
// write ended and its markers were stored.
func TestLateMarkerNeedsNoReturn(t *testing.T) {
	l := newLonely(t, 0, 2)
	l.onlyUp(l.list[3])
	keys := l.keys
	for _, l.keys = range [][][]byte{keys[:10], keys[10:]} { // sweeps follow soon after each other
		l.write()
		l.runFor(2 * time.Second)
	}
	l.keys = keys
	l.run()
	l.expectCopies("with a fallback", l.list[0], l.list[3])
}

// TestMarkersOfSingleCopyStay checks that the markers of a key do not expire while only this node
// has it.
func TestMarkersOfSingleCopyStay(t *testing.T) {
	l := newLonely(t, 0, 2)
	l.onlyUp()
	l.write()
	l.holder.now.Wall += 2 * MarkerAge
	l.holder.now.Mono += sweepInterval
	l.onlyUp()
	if got := l.holder.replica.Hints(); got.Expired != 0 || got.Records != uint64(len(l.keys)) {
		t.Fatalf("markers have expired: %+v", got)
	}
	l.onlyUp(l.list[3])
	l.expectCopies("with a fallback", l.list[0], l.list[3])
	l.holder.now.Mono += sweepInterval
	l.onlyUp(l.list[3])
	if got := l.holder.replica.Hints(); got.Records != 0 {
		t.Errorf("%d markers have not expired, though two nodes have the keys", got.Records)
	}
}

// TestNextFallbackAfterRefusals checks that another fallback is asked when the first one takes no
// hints. It has a small and a large key.
func TestNextFallbackAfterRefusals(t *testing.T) {
	for _, i := range []int{0, 9} {
		l := newLonely(t, 0, 2)
		l.keys = l.keys[i : i+1]
		l.onlyUp()
		if i > 0 {
			l.apply(l.keys[0], largeSet(1<<20), l.list[0])
		}
		l.write()
		l.down = l.list[1:3]
		l.view(core.PhaseDone, "", l.layout)
		var asked []id.Node
		for range 100 {
			l.holder.answerAll(func(e core.Envelope) core.Message {
				if m, ok := e.Msg.(*core.Hint); !ok || m.Owner != l.list[1] && m.Owner != l.list[2] {
					t.Fatalf("%s gets %+v", e.To, e.Msg)
				}
				asked = append(asked, e.To)
				if e.To == l.list[3] {
					return &core.Refused{Why: core.RefusedHintsFull}
				}
				return &core.Hinted{}
			})
			l.holder.tick(100 * time.Millisecond)
		}
		if len(asked) != 3 || asked[0] != l.list[3] || asked[1] != l.list[3] || asked[2] != l.list[4] {
			t.Errorf("asked %v; the preference list is %v", asked, l.list)
		}
	}
}

// TestFallbacksComeToRest checks that fallbacks do not pass their hints to each other for ever.
// Two of them have coordinated writes of the same keys, and no owner can be reached.
func TestFallbacksComeToRest(t *testing.T) {
	for w := 2; w <= 3; w++ {
		l := newLonely(t, 3, w)
		fallbacks := l.list[3:]
		l.onlyUp(fallbacks[:2]...)
		l.write()
		l.holder = l.nodes[l.list[4]]
		l.write()
		l.run()
		l.onlyUp(fallbacks...)
		l.OnDeliver = func(e *core.Envelope) {
			if m, ok := e.Msg.(*core.Hint); ok {
				t.Fatalf("with W = %d, a hint for %s is still passed on", w, m.Owner)
			}
		}
		l.onlyUp(fallbacks[:2]...)
		l.onlyUp(fallbacks...)
		l.OnDeliver = nil
		l.expectDelivered()
	}
}

// TestLargeCopyFindsAnotherWay checks what happens to a large hint while a fallback does not answer:
// the next fallback gets it when the first one is dead, and its owner when it returns.
func TestLargeCopyFindsAnotherWay(t *testing.T) {
	l := newLonely(t, 0, 2)
	l.keys = l.keys[9:10]
	l.onlyUp()
	l.apply(l.keys[0], largeSet(1<<20), l.list[0])
	l.write()
	for _, test := range []struct {
		down []id.Node
		want id.Node
	}{
		{l.list[1:3], l.list[3]},
		{l.list[1:4], l.list[4]},
		{l.list[2:4], l.list[1]},
	} {
		l.holder.sent = nil
		l.down = test.down
		l.view(core.PhaseDone, "", l.layout)
		for i := 0; len(l.holder.sent) == 0 && i < 100; i++ {
			l.holder.tick(100 * time.Millisecond)
		}
		if len(l.holder.sent) != 1 || l.holder.sent[0].To != test.want {
			t.Fatalf("without %v, %d messages are sent: %+v; want one to %s", test.down, len(l.holder.sent), l.holder.sent, test.want)
		}
	}
}
