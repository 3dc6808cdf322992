package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// overwriteChecker checks that no get shows the first version of an overwrite beside what the second one replaces.
// internal/machine/coordinator/README.md has the limits.
type overwriteChecker struct{ *facts }

func (c overwriteChecker) observe(e event) {
	switch e := e.(type) {
	case answered:
		c.noteSiblings(e.by, e.attempt, e.result)
	case minted:
		c.checkFirstVersion(e.write)
	}
}

// noteSiblings records that a get has shown two values of a key, although it could have waited for their writes.
func (c overwriteChecker) noteSiblings(p *process, a *attempt, r *clientop.Result) {
	o, k := a.operation, a.operation.key
	if o.op != clientop.OpGet || r.Code != contract.CodeOK || o.options.Typed || k.isTyped() || k.mixed != nil || len(r.Set.Live()) != 2 {
		return
	}
	busy := len(k.mints) >= manyWrites && k.mints[len(k.mints)-manyWrites].minted >= a.began
	if busy || c.now-a.began > min(c.plan.PeerTimeout, (a.deadline-a.began)/2)/2 {
		return
	}
	for _, v := range r.Set.Live() {
		if i, ok := k.At(v.Dot); ok && c.canAskMinter(p, a, &v) {
			k.mints[i].shownAsSibling = true
			c.checkFirstVersion(k.mints[i].write)
		}
	}
}

// canAskMinter reports whether a version is recent, and its node is an owner that the coordinator of a get can ask.
func (c overwriteChecker) canAskMinter(p *process, a *attempt, v *version.Version) bool {
	minter, l := c.nodes[peerIndex(v.Dot.Actor.Node)], p.view.ReadLayout()
	peer, _ := p.view.Peer(minter.id)
	alive := cmp.Or(p.falseStatuses[minter.index], peer.Status) == core.Alive // as the shards see it
	asked := minter == p || alive && peer.Status == core.Alive && peer.Circuit.State == core.CircuitClosed && peer.Addr == minter.addr
	return asked && minter.up && minter.start == v.Dot.Actor.Epoch.Start && minter.stamp == p.stamp &&
		l.Owns(minter.id, l.At(a.operation.key.position())) && (c.wall(p)-time.Duration(v.Timestamp)).Abs() < core.MaxClockError-time.Second
}

// checkFirstVersion fails if an overwrite has a second version, and a get has shown the first one as a sibling.
func (c overwriteChecker) checkFirstVersion(wr *write) {
	if !wr.overwrite || len(wr.mints) < 2 || wr.attempts > 1 { // a repeat may also replace later writes
		return
	}
	mints := wr.key.mints
	first := &mints[wr.mints[0]]
	isSecond := func(i int) bool {
		return mints[i].timestamp == first.timestamp && mints[i].dot.Actor == first.dot.Actor
	}
	if first.shownAsSibling && slices.ContainsFunc(wr.mints[1:], isSecond) {
		c.fail("first version", "a get of %s has shown %v of write %d beside a value that its second version replaces", wr.key.key, first.dot, wr.number)
	}
}

// manyWrites is the number of versions that must be minted during a get before it may stop waiting for them.
const manyWrites = 6
