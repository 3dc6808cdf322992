package coordinator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// repairing allows background read repair with this much memory.
func (b *bench) repairing(bytes uint64) *bench {
	b.config.RepairBytes = bytes
	return b
}

// versionOf returns a set with one version, minted by node n.
func versionOf(n id.Node, counter byte, ctx version.Clock, tombstone bool) version.Siblings {
	a := version.Actor{Node: n, Epoch: version.Epoch{Start: 9, Seq: uint64(counter)}}
	set, _ := version.Siblings{Clock: ctx}.Put(ctx, a, version.Write{ID: version.WriteID{counter}, Tombstone: tombstone, Data: []byte{counter}})
	return set
}

func merged(t *testing.T, a, b version.Siblings) version.Siblings {
	t.Helper()
	set, err := version.Merge(a, b)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func (b *bench) get(key []byte, o clientop.Options) {
	b.t.Helper()
	b.submit(clientop.Request{Op: clientop.OpGet, Key: newKey(key), Options: o})
}

// read takes the next read that was sent to an owner.
func (b *bench) read() core.Envelope {
	b.t.Helper()
	for _, e := range b.sent {
		if _, ok := e.Msg.(*core.Read); ok {
			return b.take(e.To)
		}
	}
	b.t.Fatalf("no read was sent; there is %v", b.targets())
	return core.Envelope{}
}

// repair takes the message to an owner, which must be a repair, and returns it with its set.
func (b *bench) repair(to id.Node) (core.Envelope, version.Siblings) {
	b.t.Helper()
	e := b.take(to)
	m, ok := e.Msg.(*core.Apply)
	if !ok {
		b.t.Fatalf("%s was sent %T", to, e.Msg)
	}
	return e, m.Set
}

func (b *bench) counted(want core.RepairReport) {
	b.t.Helper()
	if got := b.RepairCounts(); got != want {
		b.t.Errorf("counted %+v, want %+v", got, want)
	}
}

// After a read each owner that has missed something gets the merged set of all answers,
// tombstones included.
func TestReadRepairsOwnersThatAreBehind(t *testing.T) {
	b := newBench(t, "d", 6).repairing(1 << 20)
	key := b.key(false) // this node does not own the key
	first := versionOf("x", 1, version.Clock{}, false)
	newer := versionOf("y", 2, first.Clock, true) // a delete that covers the first version
	beside := versionOf("z", 3, version.Clock{}, false)
	b.get(key, clientop.Options{R: 3})
	one, two, three := b.read(), b.read(), b.read()
	b.answer(one, &core.ReadReply{Set: first})
	b.answer(two, &core.ReadReply{Set: newer})
	b.silent()
	b.answer(three, &core.ReadReply{Set: merged(t, newer, beside)})
	if r := b.result(); r.Code != contract.CodeOK || len(r.Set.Versions) != 2 {
		t.Fatalf("%+v", r)
	}
	want := merged(t, newer, beside)
	for _, to := range []id.Node{one.To, two.To} {
		e, set := b.repair(to)
		if !set.Equal(want) {
			t.Errorf("%s got %v; want %v", to, set, want)
		}
		if e.Deadline > b.now.Mono+b.config.PeerTimeout {
			t.Errorf("a repair has a timeout of %v", e.Deadline-b.now.Mono)
		}
		b.answer(e, &core.Applied{})
	}
	if len(b.sent) != 0 || b.Active() != 0 {
		t.Errorf("messages were sent to %v; %d slots open", b.targets(), b.Active())
	}
	b.counted(core.RepairReport{Sent: 2})
}

func TestReadOfEqualOwnersRepairsNothing(t *testing.T) {
	b := newBench(t, "d", 6).repairing(1 << 20)
	set := versionOf("x", 1, version.Clock{}, false)
	b.get(b.key(false), clientop.Options{})
	b.answer(b.read(), &core.ReadReply{Set: set})
	b.answer(b.read(), &core.ReadReply{Set: set})
	if b.result(); len(b.sent) != 0 || b.Active() != 0 {
		t.Errorf("messages were sent to %v; %d slots open", b.targets(), b.Active())
	}
	b.counted(core.RepairReport{})
}

func TestReadRepairsTheOwnCopy(t *testing.T) {
	b := newBench(t, "a", 3).repairing(1 << 20)
	key := b.key(true)
	set := versionOf("x", 1, version.Clock{}, false)
	b.get(key, clientop.Options{})
	b.answer(b.read(), &core.ReadReply{Set: set})
	b.result()
	if own, batch := b.replica.Read(newKey(key), &b.out); !own.Equal(set) || batch == 0 {
		t.Errorf("this node's copy is %v, and waits for batch %d", own, batch)
	}
	if b.commit(); b.Active() != 0 {
		t.Error("the slot is still open after the repair is durable")
	}
	b.counted(core.RepairReport{Own: 1})
}

// Answers that arrive after the result are merged too, and repairs wait for them.
func TestLateAnswersTakePartInRepair(t *testing.T) {
	b := newBench(t, "d", 6).repairing(1 << 20)
	set := versionOf("x", 1, version.Clock{}, false)
	more := versionOf("y", 2, version.Clock{}, false)
	b.get(b.key(false), clientop.Options{})
	b.pass(20 * ms) // the hedge asks the third
	one, two, three := b.read(), b.read(), b.read()
	b.answer(one, &core.ReadReply{Set: set})
	b.answer(two, &core.ReadReply{})
	if r := b.result(); len(r.Set.Versions) != 1 {
		t.Fatalf("%+v", r)
	}
	if len(b.sent) != 0 {
		t.Fatalf("repairs were sent to %v while an owner may still answer", b.targets())
	}
	b.answer(three, &core.ReadReply{Set: more})
	all := merged(t, set, more)
	for _, to := range []id.Node{one.To, two.To, three.To} {
		e, sent := b.repair(to)
		if !sent.Equal(all) {
			t.Errorf("%s got %v", to, sent)
		}
		b.answer(e, &core.Applied{})
	}
	if b.Active() != 0 {
		t.Error("the slot is still open")
	}
}

// Repairs wait for a silent owner only until its timeout. It is not asked again.
func TestRepairWaitsForASilentOwnerUntilItsTimeout(t *testing.T) {
	b := newBench(t, "d", 6).repairing(1 << 20)
	b.get(b.key(false), clientop.Options{})
	b.pass(20 * ms)
	one, two, _ := b.read(), b.read(), b.read()
	b.answer(one, &core.ReadReply{Set: versionOf("x", 1, version.Clock{}, false)})
	b.answer(two, &core.ReadReply{})
	b.result()
	b.pass(b.config.PeerTimeout)
	if e, _ := b.repair(two.To); len(b.sent) != 0 {
		t.Errorf("messages were sent to %v; want only one to %s", b.targets(), e.To)
	}
	b.pass(b.config.PeerTimeout)
	if len(b.sent) != 0 || b.Active() != 0 || b.repairs.held != 0 {
		t.Errorf("%d messages, %d slots open, %d bytes held after an unacknowledged repair", len(b.sent), b.Active(), b.repairs.held)
	}
}

func TestStaleRefusalEndsARepair(t *testing.T) {
	b := newBench(t, "d", 6).repairing(1 << 20)
	b.get(b.key(false), clientop.Options{})
	one, two := b.read(), b.read()
	b.answer(one, &core.ReadReply{Set: versionOf("x", 1, version.Clock{}, false)})
	b.answer(two, &core.ReadReply{})
	e, _ := b.repair(two.To)
	b.answer(e, &core.Refused{Why: core.RefusedStale})
	if b.Active() != 0 {
		t.Error("the slot is still open")
	}
	if b.pass(time.Second); len(b.sent) != 0 {
		t.Errorf("%v are asked again", b.targets())
	}
}

// Above its limits a shard drops repairs and counts them. The results of the reads do not
// change.
func TestRepairsAreBounded(t *testing.T) {
	b := newBench(t, "d", 6).repairing(300)
	key := b.key(false)
	set := versionOf("x", 1, version.Clock{}, false)
	for range 2 {
		b.get(key, clientop.Options{})
		b.answer(b.read(), &core.ReadReply{Set: set})
		b.answer(b.read(), &core.ReadReply{})
		b.result()
		b.sent = nil // the repair is not acknowledged and stays open
	}
	b.counted(core.RepairReport{Sent: 1, Dropped: 1})
	b.pass(time.Second)
	if b.repairs.held != 0 || b.Active() != 0 {
		t.Errorf("%d bytes are held, %d slots open", b.repairs.held, b.Active())
	}
	many := newBench(t, "d", 6).repairing(1 << 30)
	for range maxRepairs + 1 {
		many.get(key, clientop.Options{})
		many.answer(many.read(), &core.ReadReply{Set: set})
		many.answer(many.read(), &core.ReadReply{})
		many.sent = nil
	}
	many.counted(core.RepairReport{Sent: maxRepairs, Dropped: 1})
	if many.pass(time.Second); many.Active() != 0 || many.repairs.open != 0 {
		t.Errorf("%d slots, %d repairs open", many.Active(), many.repairs.open)
	}
	off := newBench(t, "d", 6)
	off.get(key, clientop.Options{})
	off.answer(off.read(), &core.ReadReply{Set: set})
	off.answer(off.read(), &core.ReadReply{})
	off.result()
	off.counted(core.RepairReport{Dropped: 1})
}

// Owners are repaired with the hints of fallbacks. Fallbacks are never repaired.
func TestHintsRepairOwnersButFallbacksAreNotRepaired(t *testing.T) {
	b := newBench(t, "a", 6).repairing(1 << 20)
	key := b.key(false)
	owners, _ := b.preference(key)
	b.believe(core.Dead, owners[0], owners[1])
	hinted := versionOf("x", 1, version.Clock{}, false)
	b.get(key, clientop.Options{R: 3, Quorum: clientop.QuorumSloppy})
	var fallback id.Node
	for len(b.sent) > 0 {
		e := b.read()
		if e.Msg.(*core.Read).Hints {
			fallback = e.To
			b.answer(e, &core.ReadReply{Set: hinted})
		} else {
			b.answer(e, &core.ReadReply{})
		}
		if len(b.replies) > 0 {
			break
		}
	}
	if r := b.result(); r.Fallbacks == 0 || len(r.Set.Versions) != 1 {
		t.Fatalf("%+v", r)
	}
	if _, set := b.repair(owners[2]); !set.Equal(hinted) {
		t.Errorf("the owner got %v", set)
	}
	for _, to := range b.targets() {
		if to == fallback || to == owners[0] || to == owners[1] {
			t.Errorf("a message was sent to %s", to)
		}
	}
}

// A blocking read is answered as soon as R owners have stored its result. Each owner counts
// once.
func TestBlockingReadWaitsForROwners(t *testing.T) {
	b := newBench(t, "d", 6)
	set := versionOf("x", 1, version.Clock{}, false)
	b.get(b.key(false), clientop.Options{Repair: clientop.RepairBlocking})
	one, two := b.read(), b.read()
	b.answer(one, &core.ReadReply{Set: set})
	b.answer(two, &core.ReadReply{})
	b.silent()
	e, sent := b.repair(two.To)
	if !sent.Equal(set) {
		t.Errorf("sent %v", sent)
	}
	b.answer(one, &core.Applied{}) // a duplicate: this owner got no repair
	b.silent()
	b.answer(e, &core.Applied{})
	if r := b.result(); r.Code != contract.CodeOK || r.Acknowledged != 2 || r.Required != 2 || !r.Set.Equal(set) {
		t.Errorf("%+v", r)
	}
	b.counted(core.RepairReport{Sent: 1, Waited: 1})
	if b.Active() != 0 {
		t.Error("the slot is still open")
	}
}

func TestBlockingReadOfEqualOwnersAnswersAtOnce(t *testing.T) {
	b := newBench(t, "d", 6)
	set := versionOf("x", 1, version.Clock{}, true)
	b.get(b.key(false), clientop.Options{Repair: clientop.RepairBlocking})
	b.answer(b.read(), &core.ReadReply{Set: set})
	b.answer(b.read(), &core.ReadReply{Set: set})
	if r := b.result(); r.Code != contract.CodeNotFound || r.Acknowledged != 2 {
		t.Errorf("%+v", r)
	}
	b.counted(core.RepairReport{})
}

// If an owner does not store the repair of a blocking read, the next owner gets it. If there is
// none, the read fails.
func TestBlockingReadRepairsTheNextOwner(t *testing.T) {
	b := newBench(t, "d", 6)
	key := b.key(false)
	set := versionOf("x", 1, version.Clock{}, false)
	b.get(key, clientop.Options{Repair: clientop.RepairBlocking})
	one, two := b.read(), b.read()
	b.answer(one, &core.ReadReply{Set: set})
	b.answer(two, &core.ReadReply{})
	failing, _ := b.repair(two.To)
	b.refuse(failing)
	third := b.sent[0].To
	e, _ := b.repair(third)
	if third == one.To || third == two.To {
		t.Fatalf("%s is asked again", third)
	}
	b.answer(e, &core.Applied{})
	if r := b.result(); r.Code != contract.CodeOK || r.Acknowledged != 2 {
		t.Errorf("%+v", r)
	}
	b.sent = nil
	b.get(key, clientop.Options{Repair: clientop.RepairBlocking})
	one, two = b.read(), b.read()
	b.answer(one, &core.ReadReply{Set: set})
	b.answer(two, &core.ReadReply{})
	b.pass(3 * time.Second)
	if r := b.result(); r.Code != contract.CodeTimeout && r.Code != contract.CodeQuorum || r.Acknowledged != 1 || r.Required != 2 {
		t.Errorf("%+v", r)
	}
}

// A blocking read counts this node's own copy only after it is durable.
func TestBlockingReadWaitsForItsOwnDisk(t *testing.T) {
	b := newBench(t, "a", 3)
	key := b.key(true)
	set := versionOf("x", 1, version.Clock{}, false)
	b.get(key, clientop.Options{Repair: clientop.RepairBlocking})
	b.answer(b.read(), &core.ReadReply{Set: set})
	b.silent()
	b.commit()
	if r := b.result(); r.Code != contract.CodeOK || r.Acknowledged != 2 {
		t.Errorf("%+v", r)
	}
	b.counted(core.RepairReport{Own: 1, Waited: 1})
}

// If this node has no space for the repair of a blocking read, another owner gets it. If there
// is none, the read fails.
func TestBlockingReadOnAFullNode(t *testing.T) {
	b := newBench(t, "a", 3)
	b.fill(true)
	set := versionOf("x", 1, version.Clock{}, false)
	for _, room := range []bool{true, false} {
		b.get(b.key(true), clientop.Options{Repair: clientop.RepairBlocking})
		b.answer(b.read(), &core.ReadReply{Set: set})
		third, sent := b.repair(b.sent[0].To)
		if b.silent(); !sent.Equal(set) {
			t.Fatalf("sent %v", sent)
		}
		if room {
			b.answer(third, &core.Applied{})
			if r := b.result(); r.Code != contract.CodeOK || r.Acknowledged != 2 {
				t.Errorf("%+v", r)
			}
			continue
		}
		b.refuseFull(third)
		if r := b.result(); r.Code != contract.CodeQuorum || r.Acknowledged != 1 || r.Required != 2 {
			t.Errorf("%+v", r)
		}
	}
	if b.RepairCounts().Failed != 3 || b.Active() != 0 {
		t.Errorf("counted %+v, %d slots open", b.RepairCounts(), b.Active())
	}
}

// A late answer to a blocking read counts if the owner already has the result. Otherwise this
// owner is repaired.
func TestBlockingReadUsesLateAnswers(t *testing.T) {
	set := versionOf("x", 1, version.Clock{}, false)
	for _, late := range []version.Siblings{set, versionOf("y", 2, version.Clock{}, false)} {
		b := newBench(t, "d", 6)
		b.get(b.key(false), clientop.Options{Repair: clientop.RepairBlocking})
		b.pass(unknownP95) // the hedge asks the third
		one, two, three := b.read(), b.read(), b.read()
		b.answer(one, &core.ReadReply{Set: set})
		b.answer(two, &core.ReadReply{})
		b.repair(two.To) // this owner does not answer
		b.silent()
		b.answer(three, &core.ReadReply{Set: late})
		if !late.Equal(set) {
			e, sent := b.repair(three.To)
			if b.silent(); !sent.Equal(set) {
				t.Errorf("sent %v", sent)
			}
			b.answer(three, &core.ReadReply{Set: late}) // a copy
			b.silent()
			b.answer(e, &core.Applied{})
		}
		if r := b.result(); r.Code != contract.CodeOK || r.Acknowledged != 2 || !r.Set.Equal(set) {
			t.Errorf("%+v", r)
		}
	}
}

// A blocking read never asks fallbacks, even if quorums are sloppy by default.
func TestBlockingReadCountsOwnersOnly(t *testing.T) {
	b := newBench(t, "a", 6)
	key := b.key(false)
	owners, _ := b.preference(key)
	b.believe(core.Dead, owners[0], owners[1])
	b.get(key, clientop.Options{Repair: clientop.RepairBlocking})
	for len(b.sent) > 0 {
		e := b.read()
		if e.Msg.(*core.Read).Hints {
			t.Errorf("%s is asked for its hints", e.To)
		}
		b.refuse(e)
	}
	b.pass(3 * time.Second)
	if r := b.result(); r.Code != contract.CodeQuorum && r.Code != contract.CodeTimeout || r.Fallbacks != 0 {
		t.Errorf("%+v", r)
	}
}

// After a layout change a blocking read starts again with the new owners. Earlier
// acknowledgements do not count.
func TestBlockingReadRestartsWithANewLayout(t *testing.T) {
	b := newBench(t, "d", 6)
	key := b.key(false)
	set := versionOf("x", 1, version.Clock{}, false)
	b.get(key, clientop.Options{Repair: clientop.RepairBlocking})
	one, two := b.read(), b.read()
	b.answer(one, &core.ReadReply{Set: set})
	b.answer(two, &core.ReadReply{})
	before, _ := b.repair(two.To)
	next, err := b.Coordinator.view.ReadLayout().Plan(2, layout(t, 6).Members(), 3)
	if err != nil {
		t.Fatal(err)
	}
	b.setView(&core.View{Self: "d", Cluster: 1, Layouts: core.LayoutState{Live: []*ring.Layout{next}, Phase: core.PhaseDone}})
	one, two = b.read(), b.read()
	b.answer(one, &core.ReadReply{})
	b.answer(two, &core.ReadReply{})
	b.answer(before, &core.Applied{})
	b.silent()
	for _, to := range []id.Node{one.To, two.To} { // the new owners must also store the versions that the read saw before
		e, sent := b.repair(to)
		if !sent.Equal(set) {
			t.Errorf("%s got %v", to, sent)
		}
		b.answer(e, &core.Applied{})
	}
	if r := b.result(); r.Code != contract.CodeOK || r.Acknowledged != 2 {
		t.Errorf("%+v", r)
	}
}

// owners plays the owners of a key, each with its durable siblings.
type owners map[id.Node]version.Siblings

// serve answers all messages of a coordinator. If applies is false, repairs are lost.
func (o owners) serve(b *bench, applies bool) {
	for len(b.sent) > 0 {
		e := b.take(b.sent[0].To)
		switch m := e.Msg.(type) {
		case *core.Read:
			b.answer(e, &core.ReadReply{Set: o[e.To]})
		case *core.Apply:
			if applies {
				o[e.To] = merged(b.t, o[e.To], m.Set)
				b.answer(e, &core.Applied{})
			}
		}
	}
}

// prefer makes the coordinator ask the nodes in this order.
func (b *bench) prefer(order ...id.Node) {
	v := *b.Coordinator.view
	v.Peers = slices.Clone(v.Peers)
	for i := range v.Peers {
		if at := slices.Index(order, v.Peers[i].ID); at >= 0 {
			v.Peers[i].P99 = time.Duration(at+1) * ms
		}
	}
	b.SetView(b.now, &v, &b.out)
	b.collect()
}

// readTwice reads a key through one coordinator, and then through another one. It reports
// whether the second read misses a version that the first one returned. Only one owner has the
// version, which was never acknowledged. The two coordinators ask the owners in different
// orders, and background repairs are lost.
func readTwice(t *testing.T, first, second []id.Node, writer id.Node, how clientop.Repair) (wentBack bool) {
	t.Helper()
	one, two := newBench(t, "e", 6).repairing(1<<20), newBench(t, "f", 6).repairing(1<<20)
	one.prefer(first...)
	two.prefer(second...)
	key := sharedKey(t, one, first)
	held := owners{writer: versionOf(writer, 1, version.Clock{}, false)}
	one.get(key, clientop.Options{Repair: how})
	held.serve(one, how == clientop.RepairBlocking)
	before := one.result()
	two.get(key, clientop.Options{Repair: how})
	held.serve(two, how == clientop.RepairBlocking)
	return !two.result().Context.Dominates(before.Context)
}

// sharedKey returns a key that all these nodes own.
func sharedKey(t *testing.T, b *bench, nodes []id.Node) []byte {
	t.Helper()
	l := b.Coordinator.view.ReadLayout()
	for i := range 1000 {
		key := fmt.Appendf(nil, "key-%d", i)
		if !slices.ContainsFunc(nodes, func(n id.Node) bool { return !l.Owns(n, l.Partition(key)) }) {
			return key
		}
	}
	t.Fatal("no such key")
	return nil
}

// A blocking read never misses a version that an earlier one returned, whichever owner has it
// and in whatever order the owners answer. Other reads can miss it.
func TestBlockingReadsNeverGoBack(t *testing.T) {
	b := newBench(t, "e", 6)
	nodes, _ := b.preference(b.key(false))
	if slices.Contains(nodes, "f") {
		t.Fatalf("the owners are %v; f must not own the key", nodes)
	}
	x, y, z := nodes[0], nodes[1], nodes[2]
	orders := [][]id.Node{{x, y, z}, {x, z, y}, {y, x, z}, {y, z, x}, {z, x, y}, {z, y, x}}
	back := 0
	for _, first := range orders {
		for _, second := range orders {
			for _, writer := range nodes {
				if readTwice(t, first, second, writer, clientop.RepairBlocking) {
					t.Errorf("owners answer in the orders %v and %v, %s has the write: the second blocking read goes back", first, second, writer)
				}
				if readTwice(t, first, second, writer, clientop.RepairBackground) {
					back++
				}
			}
		}
	}
	if back == 0 {
		t.Error("background reads never miss a version either, so the test proves nothing")
	}
}
