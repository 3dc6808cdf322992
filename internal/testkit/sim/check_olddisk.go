package sim

import (
	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// oldDiskChecker checks that no node serves an old copy of its disk.
type oldDiskChecker struct{ *facts }

func (c oldDiskChecker) observe(e event) {
	switch e := e.(type) {
	case viewChanges:
		if e.of.view == nil {
			e.of.lostDisk.firstStamp = e.view.Stamp()
		}
		c.checkOldDiskView(e.of)
	case sent:
		c.checkOldDiskSend(e.by, e.loop, e.envelope)
	case diskSetAside:
		c.checkSetAside(e.by, e.kept)
	}
}

// checkOldDiskView reports a node that serves a provably old copy of its disk. It is allowed
// only if the clock does not show the age and the node may reach no peer.
func (c oldDiskChecker) checkOldDiskView(p *process) {
	if !p.lostDisk.provablyOld {
		return
	}
	for _, i := range c.activeFaults {
		if p.lostDisk.wrongClock && c.plan.Faults[i].Kind != Skew {
			return // it may reach no peer, and serves without confirmation
		}
	}
	c.fail("old disk", "%v serves an old copy of its disk, made more than %v ago", p.id, id.MaxDiskAge)
	p.lostDisk.provablyOld = false
}

// checkOldDiskSend reports a shard that sends messages from a provably old copy of its disk.
func (c oldDiskChecker) checkOldDiskSend(p *process, l *loop, e *core.Envelope) {
	if !p.lostDisk.provablyOld || l.shard == nil || l.view == nil || e.To == p.id {
		return
	}
	if peer, _ := l.view.Peer(e.To); peer.Addr != "" {
		c.fail("old disk", "%v sends %T to %v from an old copy of its disk, made more than %v ago", p.id, e.Msg, e.To, id.MaxDiskAge)
		p.lostDisk.provablyOld = false
	}
}

// checkSetAside checks that a node which sets its disk aside keeps all that it has minted since
// its start. If rounds may have left it out, it must not: its disk then counts as lost.
func (c oldDiskChecker) checkSetAside(p *process, kept table) {
	if len(kept) == 0 && c.mayBeFormerHolder(p) {
		return
	}
	hints := make(map[string]version.Clock)
	for _, row := range kept {
		if _, set, err := replica.StoredHint(row.value); err == nil {
			hints[string(core.ClientKey(row.key))] = set.Clock
		}
	}
	for _, k := range c.history.keys {
		now := p.durableClock(k.index)
		for i := range k.mints {
			d := k.mints[i].dot
			own := d.Actor.Node == p.id && d.Actor.Epoch.Start == p.start && now.Covers(d)
			k.mints[i].carried = k.mints[i].carried || own
			k.partial = k.partial || own && k.isTyped() // the kept share lacks what other nodes had counted before
			if own && !hints[string(k.key)].Covers(d) && c.countHolders(k, d) == 1 {
				c.fail("set aside", "%v does not keep what it has written since its start: %v of %s", p.id, d, k.key)
			}
		}
	}
}
