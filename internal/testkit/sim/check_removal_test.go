package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// A round that begins during the faults may fail, and the next one for its keys begins only after its end.
func TestCutsMayWaitForARoundFromTheFaults(t *testing.T) {
	for _, healing := range []bool{false, true} {
		s := newStory(t)
		s.w.plan.TTL, s.w.now, s.w.healing = 5*time.Minute, time.Hour, healing
		set := &s.w.nodes[0].latest[s.k.index]
		for n := range byte(id.ShortenCuts + 1) {
			set.Clock = set.Clock.Join(version.CutClock(version.WriteID{n + 1}, 1, 0))
		}
		checker := removalChecker{s.w.facts}
		confirm := &core.Confirm{Keys: []core.KeyDigest{{Key: s.k.stored()}}}
		checker.observe(sent{envelope: &core.Envelope{Msg: confirm}})

		s.w.now += s.w.plan.removalTime() + time.Minute
		checker.checkRemovedMints(s.k, false)
		if !healing {
			s.expect()
			s.w.now += s.w.plan.TTL
			checker.checkRemovedMints(s.k, false)
		}
		s.expect("forgetting")
	}
}
