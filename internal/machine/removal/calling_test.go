package removal

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A member with an open breaker is not asked, and blocks removals like one that does not answer.
func TestRemovalsWaitForTheBreaker(t *testing.T) {
	_, deletion := deleted()
	c := newCluster(t)
	c.store(deletion, c.owners...)
	first := c.owners[0]
	setBreaker := func(s core.CircuitState) {
		v := *first.view
		v.Peers = append([]core.Peer(nil), v.Peers...)
		for i := range v.Peers {
			if v.Peers[i].ID == c.other.id {
				v.Peers[i].Circuit.State = s
			}
		}
		v.Layouts.Live = []*ring.Layout{c.layout}
		first.SetView(c.Time(), &v)
		c.collect(first)
	}
	setBreaker(core.CircuitOpen)
	c.run(2 * removalTime)
	for _, e := range c.log {
		if e.From == first.id && !e.Reply && e.To == c.other.id {
			t.Fatalf("%T is sent to a member with an open breaker", e.Msg)
		}
	}
	c.expect("while the breaker is open", "ooo")
	if p := first.Progress(); p.Blocker != c.other.id {
		t.Errorf("blocker is %q; want %s", p.Blocker, c.other.id)
	}
	setBreaker(core.CircuitClosed)
	c.run(removalTime)
	c.expect("after the breaker has closed", "---")
}

// A request that was not sent is sent again soon. The removal is not postponed.
func TestFailedSendsAreRepeated(t *testing.T) {
	c := newDeleted(t)
	attempts := map[string]int{}
	c.failSend = func(e *core.Envelope) bool {
		if e.Reply || e.To != c.other.id && e.To != c.owners[1].id {
			return false
		}
		step := fmt.Sprintf("%T to %s", e.Msg, e.To)
		attempts[step]++
		return attempts[step] < maxAttempts
	}
	c.run(removalTime)
	c.expect("when only the last attempt of each step succeeds", "---")
	if p := c.owners[0].Progress(); p.Blocker != "" || p.Cancelled > 0 {
		t.Errorf("progress %+v; want no blocker, and no cancelled removal", p)
	}
}

// Only a valid answer of the member that was asked counts.
func TestInvalidAnswersAreIgnored(t *testing.T) {
	c := newDeleted(t)
	c.Drop = func(e *core.Envelope) bool { return e.Reply && e.From == c.other.id }
	var asked core.Envelope
	for c.run(time.Second); asked.Msg == nil; c.run(time.Second) {
		for _, e := range c.log {
			if _, ok := e.Msg.(*core.Track); ok && e.To == c.other.id {
				asked = e
			}
		}
	}
	first := c.owners[0]
	first.Deliver(c.Time(), &core.Envelope{From: "stranger", Req: asked.Req, Reply: true, Msg: &core.Tracked{Serial: 1, Empty: true}}, &first.out)
	first.Deliver(c.Time(), &core.Envelope{From: c.other.id, Req: asked.Req + 1, Reply: true, Msg: &core.Tracked{Serial: 1, Empty: true}}, &first.out)
	c.run(time.Second)
	if p := first.Progress(); p.Waiting != 0 {
		t.Errorf("progress %+v; want the removal to wait for %s", p, c.other.id)
	}

	// Control gets a newer stamp of a refusal, and a failed send of an earlier step.
	newer := asked.Stamp
	newer.Layout.Number++
	first.Deliver(c.Time(), &core.Envelope{From: c.other.id, Req: asked.Req, Reply: true, Stamp: newer, Msg: &core.Refused{Why: core.RefusedBehind}}, &first.out)
	if r := first.out.Reports; len(r) != 1 || r[0].Ahead != newer {
		t.Errorf("reports after a refusal with a newer stamp: %+v", r)
	}
	first.out.Reset()
	late := asked
	late.Req++
	first.SendFailed(c.Time(), &late, &first.out)
	if r := first.out.Reports; len(r) != 1 || r[0].Failed != 1 || r[0].Peer != c.other.id {
		t.Errorf("reports after a failed send of an earlier step: %+v", r)
	}
	first.Deliver(c.Time(), &core.Envelope{From: c.other.id, Req: asked.Req, Reply: true, Msg: &core.Confirmed{}}, &first.out)
	if p := first.Progress(); p.Cancelled != 1 {
		t.Errorf("progress %+v; want an answer of the wrong type to cancel the round", p)
	}
}

// While removals use the maximum of memory, no new one begins. A later scan finds the keys again.
func TestWaitingKeysAreLimited(t *testing.T) {
	c := newDeleted(t)
	first := c.owners[0]
	first.keys[core.RoundKeys] += maxKeys
	c.run(2 * removalTime)
	c.expect("at the limit of memory", "ooo")
	if n := count[*core.Confirm](c); n > 0 {
		t.Errorf("%d requests are sent at the limit", n)
	}
	first.keys[core.RoundKeys] -= maxKeys
	c.run(removalTime)
	c.expect("below the limit", "---")
	if first.keys[core.RoundKeys] != 0 {
		t.Errorf("%d keys are counted without a removal", first.keys[core.RoundKeys])
	}
}

// A change of the members cancels all removals, and frees what they use.
func TestMemberChangeCancelsActiveRemoval(t *testing.T) {
	c := newDeleted(t)
	first := c.owners[0]
	c.Drop = func(e *core.Envelope) bool { return e.To == c.other.id }
	for len(first.active) == 0 {
		c.run(time.Second)
	}
	c.restart(c.owners[2], c.owners[2].store.Store)
	c.view()
	if p := first.Progress(); first.keys[core.RoundKeys] != 0 || len(first.active) != 0 || p.Cancelled != 1 {
		t.Errorf("after the change there are %d keys in %d removals; progress %+v", first.keys[core.RoundKeys], len(first.active), p)
	}
	c.Drop = nil
	c.run(removalTime)
	c.expect("when all members answer again", "---")
}
