package barrier

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// idleShard is a shard without clients and hints, whose comparisons end at once.
type idleShard struct{}

func (idleShard) HasClients() bool               { return false }
func (idleShard) HasUnowned(ring.Partition) bool { return false }
func (idleShard) NextHinted(ring.Partition) (ring.Partition, []core.HintsPending, bool) {
	return 0, nil, false
}
func (idleShard) Require(uint64, ring.Partition, id.Node) {}
func (idleShard) Remaining(uint64) (int, id.Node)         { return 0, "" }
func (idleShard) Cancel(uint64)                           {}

// follower is the only node of the datacentre eu. The test plays the leader, which is the only node of the datacentre us.
type follower struct {
	*Machine
	t   *testing.T
	now core.Now
}

// newFollower returns a follower that knows a start of the leader.
func newFollower(t *testing.T, leaderStart uint64) *follower {
	t.Helper()
	stable := func(n id.Node) core.LayoutState {
		l, err := ring.Form(4, 1, []ring.Member{{ID: n, Weight: 1}})
		if err != nil {
			t.Fatal(err)
		}
		return core.LayoutState{Live: []*ring.Layout{l}, Phase: core.PhaseDone}
	}
	f := &follower{Machine: New(Config{Self: "e", Start: 1, Shards: 1, Interval: time.Minute}, idleShard{}, idleShard{}), t: t}
	f.SetView(f.now, &core.View{
		Self: "e", HomeID: "eu", Agreed: core.FormatNewest, Layouts: stable("e"), OtherDatacentres: []core.Datacentre{core.NewDatacentre("us", stable("u"))},
		Peers: []core.Peer{{ID: "u", HomeID: "us", Start: leaderStart, Status: core.Alive}},
	})
	return f
}

// serve delivers the request of a start of the leader a second later, and returns the answer.
func (f *follower) serve(leaderStart, serial uint64, step core.BarrierStep) core.Message {
	f.now.Mono += time.Second
	q := &core.Barrier{Target: "eu", Serial: serial, Members: f.scope("us", "eu", nil).digest, Progress: core.BarrierProgress{Step: step}}
	var out core.Out
	f.Serve(f.now, &core.Envelope{From: "u", To: "e", Start: leaderStart, Msg: q}, &out)
	return append(out.Sends, out.SendsHeld...)[0].Msg
}

// complete does the steps from first to last, each of which must end at once.
func (f *follower) complete(leaderStart, serial uint64, first, last core.BarrierStep) {
	f.t.Helper()
	for step := first; step <= last; step++ {
		answer := f.serve(leaderStart, serial, step)
		if reply, ok := answer.(*core.BarrierReply); !ok || reply.Cancelled || reply.Left > 0 {
			f.t.Fatalf("the answer to step %d of barrier %d is %+v", step, serial, answer)
		}
	}
}

func (f *follower) isMeasured() bool { return f.findLink("us", "eu").Measured }

// The node may have lost records that it has compared, so the barrier must not pass.
func TestDamageCancelsABarrier(t *testing.T) {
	f := newFollower(t, 1)
	f.complete(1, 1, core.StepBegin, core.StepSpread)
	f.Damaged()
	for step := core.StepSync; step <= core.StepPassed; step++ {
		if reply, ok := f.serve(1, 1, step).(*core.BarrierReply); !ok || !reply.Cancelled {
			t.Errorf("the answer to step %d is %+v; want that the barrier is cancelled", step, reply)
		}
	}
	if f.isMeasured() {
		t.Error("the cancelled barrier has measured the lag")
	}
	if f.complete(1, 2, core.StepBegin, core.StepPassed); !f.isMeasured() {
		t.Error("the next barrier has not measured the lag")
	}
}

// Each start of a leader counts its barriers from 1, so a late request of an earlier start can have the number of the present barrier.
func TestRequestOfAnEarlierStartIsRefused(t *testing.T) {
	f := newFollower(t, 2)
	f.complete(2, 1, core.StepBegin, core.StepSync)
	if answer, refused := f.serve(1, 1, core.StepPassed).(*core.Refused); !refused || answer.Why != core.RefusedBehind {
		t.Error("the request of the earlier start is not refused")
	}
	if f.isMeasured() {
		t.Error("the barrier has passed, although other nodes may not have completed it")
	}
	if f.complete(2, 1, core.StepPassed, core.StepPassed); !f.isMeasured() {
		t.Error("the barrier has not measured the lag")
	}
}
