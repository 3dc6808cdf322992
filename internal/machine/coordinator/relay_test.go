package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// newDatacentreBench returns the node a of a cluster with two datacentres: this one has a, b and c, and us has x, y and z. The
// layout of us is new, so that us still copies its data.
func newDatacentreBench(t *testing.T) *bench {
	b := newBench(t, "a", 3)
	own := layout(t, 3)
	next, err := own.Plan(own.Name().Number+1, []ring.Member{{ID: "x", Weight: 1}, {ID: "y", Weight: 1}, {ID: "z", Weight: 1}}, 3)
	if err != nil {
		t.Fatal(err)
	}
	v := &core.View{
		Self: "a", Cluster: 1, Agreed: core.FormatNewest, Layouts: core.LayoutState{Live: []*ring.Layout{own}, Phase: core.PhaseDone},
		OtherDatacentres: []core.Datacentre{core.NewDatacentre("us", core.LayoutState{Live: []*ring.Layout{own, next}, Phase: core.PhaseCopy})},
	}
	for _, n := range []id.Node{"b", "c", "x", "y", "z"} {
		p := core.Peer{ID: n, Addr: string(n), Start: 1, Status: core.Alive}
		if n >= "x" {
			p.HomeID = "us"
		}
		v.Peers = append(v.Peers, p)
	}
	b.SetView(b.now, v, &b.out)
	b.collect()
	return b
}

// relays removes the messages to the other datacentre from those that were sent.
func (b *bench) relays() (all []core.Envelope) {
	b.sent = slices.DeleteFunc(b.sent, func(e core.Envelope) bool {
		_, ok := e.Msg.(*core.Relay)
		if ok {
			all = append(all, e)
		}
		return ok
	})
	return all
}

// Each write crosses the link once. It goes to a node of the other datacentre, also while that one still copies its data from here.
func TestWriteGoesToTheOtherDatacentreOnce(t *testing.T) {
	b := newDatacentreBench(t)
	r := b.put(true)
	b.submit(r)
	sent := b.relays()
	if len(sent) != 1 || sent[0].To < "x" {
		t.Fatalf("the write was sent to %v", sent)
	}
	b.refuse(sent[0])
	again := b.relays()
	if len(again) != 1 || again[0].To < "x" || again[0].To == sent[0].To {
		t.Fatalf("after %s has failed, the write was sent to %v", sent[0].To, again)
	}
	b.answer(again[0], &core.Relayed{})
	b.commit()
	if kept := b.hintOwners(r.Key.Name()); len(b.relays()) > 0 || slices.ContainsFunc(kept, func(o clientop.HintOwner) bool { return o.Node == core.DatacentreOwner("us") }) {
		t.Errorf("the other datacentre has the write, and there is still a marker for it: %v", kept)
	}
}

// If no node of the other datacentre has the write, there is a marker for the datacentre.
func TestUnreachableDatacentreGetsMarker(t *testing.T) {
	b := newDatacentreBench(t)
	r := b.put(true)
	b.submit(r)
	for sent := b.relays(); len(sent) > 0; sent = b.relays() {
		b.refuse(sent[0])
	}
	kept := b.hintOwners(r.Key.Name())
	if !slices.ContainsFunc(kept, func(o clientop.HintOwner) bool { return o.Node == core.DatacentreOwner("us") && o.Since != 0 }) {
		t.Errorf("there is no marker for the other datacentre: %v", kept)
	}
}

// relayLost is the scenario relay-lost: A gets a write from another datacentre, and may lose power at any time. C is dead.
func relayLost(t *testing.T) string {
	b := newDatacentreBench(t)
	b.believe(core.Dead, "c")
	key := newKey(b.key(true))
	e := core.Envelope{
		From: "x", To: "a", Req: 1, Deadline: b.now.Mono + 600*ms,
		Msg: &core.Relay{Key: key, Set: versionOf("x", 1, version.Clock{}, false)},
	}
	b.Spread(b.now, &e, &b.out)
	b.collect()
	apply := b.take("b")
	b.commit()
	if len(b.held) > 0 {
		return "A acknowledges a write that B does not have"
	}
	b.answer(apply, &core.Applied{})
	if len(b.held) != 1 || b.held[0].To != "x" {
		t.Fatalf("the answers are %v", b.held)
	}
	// The answer is sent when the marker for C is durable.
	if kept := b.hintOwners(key.Name()); !slices.ContainsFunc(kept, func(o clientop.HintOwner) bool { return o.Node == "c" }) {
		return fmt.Sprintf("A does not know that it must send the write to C: %v", kept)
	}
	return ""
}

// eachLayout is the scenario each-layout: x, y and z have the key in the other datacentre, and w replaces z there.
func eachLayout(t *testing.T) string {
	b := newDatacentreBench(t)
	before := *b.Coordinator.view
	filled := before.OtherDatacentres[0].Layouts.Newest()
	setDatacentre := func(l core.LayoutState) {
		v := before
		v.OtherDatacentres = []core.Datacentre{core.NewDatacentre("us", l)}
		v.Peers = append(slices.Clone(v.Peers), core.Peer{ID: "w", Addr: "w", Start: 1, HomeID: "us", Status: core.Alive})
		slices.SortFunc(v.Peers, func(a, b core.Peer) int { return strings.Compare(string(a.ID), string(b.ID)) })
		b.SetView(b.now, &v, &b.out)
		b.collect()
	}
	setDatacentre(core.LayoutState{Live: []*ring.Layout{filled}, Phase: core.PhaseDone})
	next, err := filled.Plan(filled.Name().Number+1, []ring.Member{{ID: "w", Weight: 1}, {ID: "x", Weight: 1}, {ID: "y", Weight: 1}}, 3)
	if err != nil {
		t.Fatal(err)
	}
	changing := core.LayoutState{Live: []*ring.Layout{filled, next}, Phase: core.PhaseCopy}
	r := b.put(true)
	r.Options.Quorum = clientop.QuorumEach
	b.submit(r)
	b.commit()
	b.answer(b.take("b"), &core.Applied{})
	for _, n := range []id.Node{"x", "y"} { // they have the new layout already, and w has copied the key from them
		e := b.take(n)
		e.Stamp = changing.Stamp()
		b.answer(e, &core.Applied{})
	}
	if len(b.replies) > 0 {
		return "the write is acknowledged, and w does not have it"
	}
	setDatacentre(changing)
	b.answer(b.take("x"), &core.Applied{})
	b.answer(b.take("w"), &core.Applied{})
	if len(b.replies) > 0 {
		t.Error("the write is acknowledged with one vote of the older layout")
	}
	b.answer(b.take("y"), &core.Applied{})
	if got := b.result(); got.Code != contract.CodeOK {
		t.Errorf("the write ends with %v", got.Code)
	}
	return ""
}

// foreignResult is the scenario foreign-result: X is in a datacentre that still copies its first data, so it forwards an
// increment to an owner in the other one. This owner has a layout that X does not know yet.
func foreignResult(t *testing.T) string {
	b := newBench(t, "x", 3)
	first := layout(t, 3)
	next, err := first.Plan(2, []ring.Member{{ID: "x", Weight: 1}, {ID: "y", Weight: 1}, {ID: "z", Weight: 1}}, 3)
	if err != nil {
		t.Fatal(err)
	}
	v := &core.View{
		Self: "x", Cluster: 1, HomeID: "us", Agreed: core.FormatNewest, Layouts: core.LayoutState{Live: []*ring.Layout{first, next}, Phase: core.PhaseCopy},
		OtherDatacentres: []core.Datacentre{core.NewDatacentre("eu", core.LayoutState{Live: []*ring.Layout{first}, Phase: core.PhaseDone})},
	}
	for _, n := range []id.Node{"a", "b", "c"} {
		v.Peers = append(v.Peers, core.Peer{ID: n, Addr: string(n), Start: 1, HomeID: "eu", Status: core.Alive})
	}
	b.SetView(b.now, v, &b.out)
	r := b.put(false)
	r.Op, r.Value, r.Update, r.Options.Quorum = clientop.OpUpdate, nil, increment(1), clientop.QuorumEach
	b.submit(r)
	e := b.take(b.sent[0].To)
	e.Stamp = core.Stamp{Layout: ring.Name{Number: 3}, Phase: core.PhaseCopy}
	b.answer(e, &core.Forwarded{Result: clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written}})
	if len(b.sent) > 0 {
		return "the increment is executed, and sent to another owner"
	}
	if got := b.result(); got.Outcome != clientop.Written {
		t.Errorf("%+v", got)
	}
	return ""
}

func TestRelayScenario(t *testing.T) {
	for _, scenario := range []func(*testing.T) string{relayLost, eachLayout, foreignResult} {
		if bad := scenario(t); bad != "" {
			t.Error(bad)
		}
	}
}

// A read with a quorum in each datacentre needs votes of us, also while us copies its data from here. It may have finished
// since, and have newer writes.
func TestReadNeedsTheDatacentreThatCopies(t *testing.T) {
	b := newDatacentreBench(t)
	b.get(b.key(true), clientop.Options{Quorum: clientop.QuorumEach})
	b.answer(b.take("b"), &core.ReadReply{})
	b.answer(b.take("c"), &core.ReadReply{})
	if len(b.replies) > 0 {
		t.Fatal("the read is answered without a vote of us")
	}
	b.answer(b.take("x"), &core.ReadReply{})
	b.answer(b.take("y"), &core.ReadReply{})
	if got := b.result(); got.Code != contract.CodeNotFound {
		t.Errorf("the read ends with %v", got.Code)
	}
}
