package sim

import (
	"cmp"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// messageChecker checks that each message has a sender, a receiver and a deadline.
type messageChecker struct{ *facts }

func (c messageChecker) observe(e event) {
	if e, ok := e.(sent); ok {
		c.noteMessage(e.envelope)
		c.checkEnvelope(e.by, e.envelope)
	}
}

// noteMessage counts some kinds of messages, and records which writes were forwarded.
func (c messageChecker) noteMessage(e *core.Envelope) {
	c.report.Stats.Large.count(e.Msg)
	c.report.Stats.Reads.count(e.Msg)
	switch m := e.Msg.(type) {
	case *core.Refused:
		if m.Why == core.RefusedHintsFull {
			c.report.Stats.Hints.Refused++
		}
		if m.Why == core.RefusedStorageFull {
			c.report.Stats.Space.Refused++
		}
		if m.Why == core.RefusedDifference {
			c.report.Stats.Types.Differed++
		}
	case *core.Apply:
		if m.Whole != 0 {
			c.report.Stats.Types.Differences++
		}
	case *core.Relay:
		if m.Whole != 0 {
			c.report.Stats.Types.Differences++
		}
	case *core.Forward:
		v := version.Version{WriteID: m.Options.WriteID, Tombstone: m.Op == clientop.OpDelete, Data: m.Argument()}
		if wr := cmp.Or(c.history.byID[v.WriteID], c.history.writeOf(c.history.byKey[m.Key.String()], &v)); wr != nil && m.BeginBy != 0 {
			wr.forwardedTo |= 1 << peerIndex(e.To)
		}
	case *core.Relayed:
		c.report.Stats.Datacentres.Relayed++
	}
}

func (c messageChecker) checkEnvelope(p *process, e *core.Envelope) {
	switch {
	case e.From != p.id:
		c.fail("envelope", "%v sends %T as %v", p.id, e.Msg, e.From)
	case e.To == "" && e.Addr == "":
		c.fail("envelope", "%v sends %T to nobody", p.id, e.Msg)
	case e.Msg == nil:
		c.fail("envelope", "%v sends an empty envelope to %v", p.id, e.To)
	case e.Deadline > c.mono(p)+id.MaxMessageAge:
		c.fail("envelope", "%v sends %T to %v with a deadline %v away; at most %v is allowed", p.id, e.Msg, e.To, e.Deadline-c.mono(p), id.MaxMessageAge)
	case e.Deadline <= 0:
		c.fail("envelope", "%v sends %T to %v without a deadline", p.id, e.Msg, e.To)
	}
}
