package sim

import (
	"cmp"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// formatChecker checks that the agreement on a format locks no member out, and that no message needs a later format.
// waitUntilAgreed checks that the agreement is reached.
type formatChecker struct{ *facts }

func (c formatChecker) observe(e event) {
	switch e := e.(type) {
	case viewChanges:
		c.checkAgreed(e.of, e.view)
	case sent:
		if core.KeepsDataOfWrite(e.envelope.Msg) && e.by.view.Agreed < core.FormatKeptData {
			c.fail("format", "%v leaves the data out of a write with the format %d", e.by.id, e.by.view.Agreed)
		}
		if _, listens := e.envelope.Msg.(*core.Listen); listens && e.by.agreed < core.FormatQueues {
			c.fail("format", "%v listens to a key with the format %d", e.by.id, e.by.agreed)
		}
	}
}

// checkAgreed checks that the agreed format does not go back, and that all members of the layout read it.
func (c formatChecker) checkAgreed(p *process, v *core.View) {
	before := cmp.Or(c.plan.FirstFormat, core.FormatNewest)
	if p.view != nil && p.view.Cluster == v.Cluster {
		before = p.view.Agreed
	}
	if v.Agreed < before {
		c.fail("format", "%v goes back from the format %d to %d", p.id, before, v.Agreed)
	}
	if v.Agreed == before || p.view == nil || !p.joined {
		return
	}
	c.report.Stats.Upgrades.Agreed++
	if len(c.activeFaults) > 0 {
		c.report.Stats.Upgrades.AmidFaults++
	}
	for _, m := range v.ReadLayout().Members() {
		if q := c.nodes[peerIndex(m.ID)]; q.joined && q.format < v.Agreed {
			c.fail("format", "%v has agreed on the format %d, but %v reads only %d", p.id, v.Agreed, q.id, q.format)
		}
	}
}
