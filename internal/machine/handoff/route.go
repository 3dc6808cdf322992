package handoff

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// maxHintPause is the maximum pause after a node has not answered. The pauses begin with
// retryPause and double. Usually the view shows at once that a node has returned. The
// pauses are for failures that no view shows, for example between two nodes that all
// others can reach.
const maxHintPause = 10 * time.Second

// layoutWait is how long hints wait for the layout of their sender. It is limited, because that layout can be lost with its disks.
const layoutWait = time.Minute

// router decides which nodes get a hint, and which hints must wait.
type router struct {
	*shard
	pauses  map[id.Node]pause // of nodes that do not take their hints; never iterated
	retryAt time.Duration     // when the hints that the current sweep has skipped can be sent

	// awaited is the newest stamp with which a hint has arrived ahead of the view. It counts until awaitedUntil.
	awaited      core.Stamp
	awaitedUntil time.Duration
}

// pause is the time in which no hints are sent to a node.
type pause struct {
	until time.Duration
	tries int
}

// retryBy notes that a hint has to wait, and can be sent at this time.
func (r *router) retryBy(at time.Duration) { r.retryAt = min(r.retryAt, at) }

// growingPause returns the pause after a failure, which doubles with each earlier one.
func growingPause(earlier int) time.Duration {
	return min(retryPause<<min(earlier, 10), maxHintPause)
}

// pause stops hints to a node for a time that doubles with each pause. Failures during a
// pause do not extend it.
func (r *router) pause(now core.Now, n id.Node) {
	if p := r.pauses[n]; p.until <= now.Mono {
		r.pauses[n] = pause{until: now.Mono + growingPause(p.tries), tries: p.tries + 1}
	}
	r.retryBy(r.pauses[n].until)
}

// resume ends the pause of a node.
func (r *router) resume(n id.Node) { delete(r.pauses, n) }

// canCallNow reports whether a node can be reached and is not paused. If it is paused, a sweep
// begins at the end of the pause.
func (r *router) canCallNow(now core.Now, n id.Node) bool {
	if !r.caller.IsReachable(n) {
		return false
	}
	until := r.pauses[n].until
	if until > now.Mono {
		r.retryBy(until)
	}
	return until <= now.Mono
}

// address sets who must acknowledge a hint: its receivers, or other nodes that keep it if some of
// the receivers cannot be reached. It returns false if the hint must wait.
func (r *router) address(now core.Now, hint *delivery, o clientop.HintOwner, known *copies) bool {
	p := hint.Partition
	receivers, toSelf := r.receivers(p, hint.owner)
	if r.canReceive(now, p, hint.owner) {
		hint.Request, hint.toSelf = peercall.NewRequest(p, receivers), toSelf
		return true
	}
	var keepers []id.Node
	unreachable := slices.ContainsFunc(receivers, func(n id.Node) bool { return !r.caller.IsReachable(n) })
	switch {
	case r.isLeaving() && o.Data && unreachable:
		keepers = r.successors(now, p, hint.owner)
	case !r.isLeaving() && o.Since != 0:
		keepers = r.moreKeepers(now, p, hint.owner, known)
	}
	hint.Request, hint.passedOn = peercall.NewRequest(p, keepers), true
	return len(keepers) > 0
}

// receivers returns the nodes that must acknowledge the hints for an owner: the owner, or the
// current owners if it has lost the partition. toSelf reports whether this node is one of
// them; peers are the others.
func (r *router) receivers(p ring.Partition, owner id.Node) (peers []id.Node, toSelf bool) {
	if owner == r.config.Self {
		return nil, true // this node stored it before it became an owner, so nothing must be sent
	}
	if r.view.Layouts.Owns(owner, p) {
		return []id.Node{owner}, false
	}
	if dc := r.view.FindDatacentreOwner(owner); dc != nil {
		owners := dc.Layouts.Newest().Owners(p)
		i := max(0, slices.IndexFunc(owners, r.caller.IsReachable)) // in another datacentre, one owner is enough
		return []id.Node{owners[i]}, false
	}

	// The former owner may have stopped for good. A hint that waited for it would never reach the nodes that answer reads.
	all := r.liveOwners(p)
	toSelf = slices.Contains(all, r.config.Self)
	return slices.DeleteFunc(all, func(n id.Node) bool { return n == r.config.Self }), toSelf
}

// canReceive reports whether all receivers of an owner's hints are alive and not paused. If
// only a pause prevents the delivery, a sweep begins at its end.
func (r *router) canReceive(now core.Now, p ring.Partition, owner id.Node) bool {
	if r.awaitsLayout(now) && !r.view.Layouts.Owns(owner, p) && r.view.FindDatacentreOwner(owner) == nil {
		// The node may be a new owner instead of a former one. If the owners of this view took its hint, it would miss the write.
		r.retryBy(now.Mono + retryPause)
		return false
	}
	peers, _ := r.receivers(p, owner)
	return !slices.ContainsFunc(peers, func(n id.Node) bool { return !r.canCallNow(now, n) })
}

// noteSender notes the stamp with which a hint has arrived.
func (r *router) noteSender(now core.Now, e *core.Envelope) {
	if r.view.IsForeign(e.From) || !r.view.Stamp().Older(e.Stamp) {
		return
	}
	if !r.awaitsLayout(now) || r.awaited.Older(e.Stamp) {
		r.awaited = e.Stamp
	}
	r.awaitedUntil = now.Mono + layoutWait
}

// awaitsLayout reports whether the sender of a recent hint had a newer layout than this node has.
func (r *router) awaitsLayout(now core.Now) bool {
	return now.Mono < r.awaitedUntil && r.view.Stamp().Layout.Compare(r.awaited.Layout) < 0
}

// request returns the message that gives a set to an owner, or to another node that keeps it for the owner.
func (r *router) request(key kvstore.Key, set version.Siblings, owner id.Node, passedOn bool) core.Message {
	switch {
	case passedOn:
		return &core.Hint{Key: key, Set: set, Owner: owner}
	case r.view.FindDatacentreOwner(owner) != nil && !r.view.Layouts.Owns(owner, r.view.ReadLayout().At(key.Position())):
		return &core.Relay{Key: key, Set: set}
	}
	return &core.Apply{Key: key, Set: set}
}

// successorCount returns how many nodes must take a hint before this node may remove it.
func (r *router) successorCount() (count int) {
	// Each of them may have the write already, so it takes W of them to be sure that W copies remain. With fewer, the
	// loss of one disk could lose an acknowledged write (scenario one-successor).
	for _, l := range r.view.Layouts.Live {
		count = max(count, l.WriteQuorum(r.config.W))
	}
	return count
}

// successors returns the nodes that will keep the hints of a partition for an owner after this node has left, or none
// if too few can be reached. Fallbacks come before owners, and nodes that refuse hints come last.
func (r *router) successors(now core.Now, p ring.Partition, owner id.Node) []id.Node {
	want := r.successorCount()
	nodes := r.keepers(now, p, append(r.liveOwners(p), owner), want)
	for _, n := range r.liveOwners(p) {
		if n != owner && r.canKeep(now, n) {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) < want {
		return nil
	}
	return r.refusingLast(nodes)[:want]
}
