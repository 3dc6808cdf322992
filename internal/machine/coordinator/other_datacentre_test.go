package coordinator

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// readInEmptyDatacentre begins a get in a datacentre whose owners are not filled, and lets all of them answer.
func readInEmptyDatacentre(t *testing.T, others core.Status) *bench {
	b := newDatacentreBench(t)
	v := b.Coordinator.view
	v.OtherDatacentres[0].Layouts = core.LayoutState{Live: v.OtherDatacentres[0].Layouts.Live[1:], Phase: core.PhaseDone}
	for i := 2; i < len(v.Peers); i++ {
		v.Peers[i].Status = others
	}
	get := b.getOwned()
	b.replica.SetFilled(v.ReadLayout().At(get.Key.Position()), false)
	b.submit(get)
	for range 2 {
		b.answer(b.take(b.targets()[0]), &core.ReadReply{Unfilled: true})
	}
	return b
}

// emptyDatacentreRead is the scenario empty-datacentre-read: only the other datacentre has x, and the first owner there fails.
func emptyDatacentreRead(t *testing.T) string {
	b := readInEmptyDatacentre(t, core.Alive)
	if len(b.sent) != 1 {
		return fmt.Sprintf("the read has asked %v in the other datacentre", b.targets())
	}
	b.refuse(b.take(b.targets()[0]))
	actor := version.Actor{Node: "x", Epoch: version.Epoch{Start: 1, Seq: 1}}
	set, _ := version.Siblings{}.Put(version.Clock{}, actor, version.Write{Data: []byte("x")})
	b.answer(b.take(b.targets()[0]), &core.ReadReply{Set: set})
	if r := b.result(); r.Code != contract.CodeOK {
		return fmt.Sprintf("the client gets %v", r.Code)
	}
	return ""
}

func TestEmptyDatacentreAsksTheOtherOne(t *testing.T) {
	if failure := emptyDatacentreRead(t); failure != "" {
		t.Error(failure)
	}
}

// Empty disks cannot know that a key is missing, whether or not the node has noticed that the link is cut.
func TestEmptyDatacentreCannotAnswerAlone(t *testing.T) {
	for _, others := range []core.Status{core.Dead, core.Alive} {
		b := readInEmptyDatacentre(t, others)
		for others == core.Alive && b.limiter.Running() > 0 {
			b.pass(10 * time.Millisecond)
		}
		if r := b.result(); !r.IsFallbacksOnly() {
			t.Errorf("the other datacentre looks %v, and the client gets %+v", others, r)
		}
	}
}
