package sim

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// oldDiskChecker checks that no node serves an old copy of its disk.
type oldDiskChecker struct{ *facts }

func (c oldDiskChecker) observe(e event) {
	switch e := e.(type) {
	case viewChanges:
		if e.of.view == nil || e.of.view.Unverified {
			e.of.lostDisk.unverifiedUntil = c.now
		}
		if e.of.avoidsPeers() {
			e.of.lostDisk.avoidedPeersUntil = c.now
		}
		if c.now-e.of.lostDisk.unverifiedUntil > time.Minute {
			e.of.lostDisk.showsCopy = false
		}
		c.checkOldDiskView(e.of)
	case sent:
		c.checkOldDiskSend(e.by, e.loop, e.envelope)
	case replicaChanges:
		c.checkOldDiskData(e.at, e.key, &e.set)
	case diskSetAside:
		c.checkSetAside(e.by, e.kept)
	}
}

// checkOldDiskView reports a node that serves a provably old copy of its disk. It is allowed
// only if the clock does not show the age and the node may reach no peer, or if another old copy may have confirmed it.
func (c oldDiskChecker) checkOldDiskView(p *process) {
	if !p.lostDisk.provablyOld || p.runsInOldPair() {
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

// checkOldDiskSend reports a shard that sends messages from a provably old copy of its disk. The other node of a pair may
// get them, because it cannot recognize the copy.
func (c oldDiskChecker) checkOldDiskSend(p *process, l *loop, e *core.Envelope) {
	if !p.lostDisk.provablyOld || l.shard == nil || l.view == nil || e.To == p.id {
		return
	}
	if peer, _ := l.view.Peer(e.To); peer.Addr != "" && !p.isPairedWith(c.nodes[peerIndex(e.To)]) {
		c.fail("old disk", "%v sends %T to %v from an old copy of its disk, made more than %v ago", p.id, e.Msg, e.To, id.MaxDiskAge)
		p.lostDisk.provablyOld = false
	}
}

// checkOldDiskData reports a node with a current disk that stores a removed value while another node runs on an old copy.
func (c oldDiskChecker) checkOldDiskData(p *process, k *keyHistory, set *version.Siblings) {
	if p.lostDisk.onOldCopy || !c.hasOldPair() {
		return
	}
	for _, v := range set.Live() {
		if at, ok := k.At(v.Dot); ok && k.removed.Has(at) && v.Expires == 0 && v.Kind == version.Value {
			c.fail("old disk", "%v stores %v of %s, which only old disks had", p.id, v.Dot, k.key)
		}
	}
}

// checkSetAside checks that a node which sets its disk aside keeps each key of which it has written all versions since its
// start. If rounds may have left it out, it must not: its disk then counts as lost.
func (c oldDiskChecker) checkSetAside(p *process, kept table) {
	hints := make(map[string]version.Clock)
	for _, row := range kept {
		if _, set, err := replica.StoredHint(row.value); err == nil {
			hints[string(kvstore.ClientKey(row.key))] = set.Clock
		}
	}
	mayKeepNothing := len(kept) == 0 && c.mayBeFormerHolder(p)
	for _, k := range c.history.keys {
		had, _ := k.CoveredBy(p.durableClock(k.index))
		keeps, _ := k.CoveredBy(hints[string(k.key)])
		k.setAside.AddAll(had.Minus(keeps).And(k.onOldCopy))
		if !mayKeepNothing && p.hasWrittenWhole(k) && !had.Minus(keeps).IsEmpty() {
			c.fail("set aside", "%v does not keep %s, which it has written since its start", p.id, k.key)
		}
	}
}

// hasWrittenWhole reports whether a process has minted all durable versions of a key. If they count, it must have minted
// all that they have replaced too.
func (p *process) hasWrittenWhole(k *keyHistory) bool {
	isOwn := func(d version.Dot) bool { return d.Actor.Node == p.id && d.Actor.Epoch.Start == p.start }
	set, err := version.Merge(p.durable[k.index], p.hints.durable[k.index])
	if err != nil || slices.ContainsFunc(set.Versions, func(v version.Version) bool { return !isOwn(v.Dot) }) {
		return false
	}
	counts := slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Kind == version.Count })
	return !counts || !slices.ContainsFunc(k.mints, func(m mint) bool { return !isOwn(m.dot) })
}
