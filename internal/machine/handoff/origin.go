package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// origin is where a large key comes from: the pushes, or the hints for one owner. Origins can be compared.
type origin interface {
	// read returns the set that the targets must store. If there is none to send, it drops or delays the key, and returns false.
	read(now core.Now, k *largeKey, out *core.Out) (set version.Siblings, ok bool)
	// request returns the message for a set that is sent now.
	request(k *largeKey, set version.Siblings) core.Message
	// canCall reports whether the status and the breaker of a node allow a call.
	canCall(n id.Node) bool
	// isStored reports whether enough targets have acknowledged a request.
	isStored(x *peercall.Request) bool
	// complete is called with the set that they have stored, if the key still has it.
	complete(now core.Now, k *largeKey, set version.Siblings, out *core.Out)
	// review removes a key from the queue if it needs other targets in a new view.
	review(now core.Now, k *largeKey, newLayouts bool)
	// dropped is called when largeQueue.drop has made room in the queue.
	dropped(now core.Now, k *largeKey)
	// rescan makes the job find a key again that has left the queue.
	rescan(now core.Now, k *largeKey)
}

// hasTargets reports whether a key is sent to exactly these nodes.
func (k *largeKey) hasTargets(nodes []id.Node) bool {
	return len(nodes) == len(k.Targets) && !slices.ContainsFunc(nodes, func(n id.Node) bool { return k.Target(n) == nil })
}

// largePushes is the origin of large unowned keys.
type largePushes struct{ *pusher }

func (o largePushes) read(now core.Now, k *largeKey, out *core.Out) (version.Siblings, bool) {
	set, batch := o.local.Read(k.key, out)
	if set.IsEmpty() {
		o.large.drop(now, k)
	} else if batch != 0 { // a key is pushed only when it is durable here
		for i := range k.Targets {
			k.Targets[i].Due = max(k.Targets[i].Due, now.Mono+retryPause)
		}
	}
	return set, !set.IsEmpty() && batch == 0
}

func (o largePushes) request(k *largeKey, set version.Siblings) core.Message {
	o.moved += uint64(k.size)
	return &core.Apply{Key: k.key, Set: set}
}

func (o largePushes) canCall(n id.Node) bool { return !o.caller.IsDown(n) }

func (o largePushes) complete(_ core.Now, k *largeKey, set version.Siblings, out *core.Out) {
	o.removeKey(&k.Request, k.key, set, out)
}

func (o largePushes) review(_ core.Now, k *largeKey, newLayouts bool) {
	if newLayouts && (o.Owns(k.Partition) || !k.hasTargets(o.liveOwners(k.Partition))) {
		o.large.keys.open.Remove(k)
	}
}

func (o largePushes) dropped(now core.Now, k *largeKey) {
	if slices.Index(o.partitions, k.Partition) == 0 {
		o.due = now.Mono // fillWindow may wait for this key
	}
}

func (o largePushes) rescan(_ core.Now, k *largeKey) { o.stored(k.Partition) }

// largeHints is the origin of the large hints for one owner.
type largeHints struct {
	*sweeper
	owner id.Node
}

func (o largeHints) read(now core.Now, k *largeKey, out *core.Out) (version.Siblings, bool) {
	at := k.key.Position()
	items, _ := o.local.HintChunk(at, at, k.key, kvstore.Limit{Keys: 1, Bytes: 1}, out)
	for _, item := range items {
		exists := slices.ContainsFunc(item.Owners, func(h clientop.HintOwner) bool { return h.Node == o.owner })
		if exists && item.Key.Equal(k.key) && !item.Set.IsEmpty() {
			return item.Set, true
		}
	}
	o.large.drop(now, k)
	o.rescan(now, k) // a sweep removes a marker whose replica is gone
	return version.Siblings{}, false
}

func (o largeHints) request(k *largeKey, set version.Siblings) core.Message {
	return o.route.request(k.key, set, o.owner, k.passedOn)
}

func (o largeHints) canCall(n id.Node) bool { return isCallable(o.view, n) }

func (largeHints) isStored(x *peercall.Request) bool { return !x.Pending() }

func (o largeHints) complete(now core.Now, k *largeKey, set version.Siblings, out *core.Out) {
	_, toSelf := o.route.receivers(k.Partition, o.owner)
	hint := &delivery{Request: k.Request, key: k.key, owner: o.owner, set: set, toSelf: toSelf && !k.passedOn, passedOn: k.passedOn}
	o.completeHint(now, hint, out)
	o.due = min(o.due, o.route.retryAt)
}

func (o largeHints) review(now core.Now, k *largeKey, newLayouts bool) {
	if newLayouts {
		if receivers, _ := o.route.receivers(k.Partition, o.owner); k.passedOn || !k.hasTargets(receivers) {
			o.large.keys.open.Remove(k)
		}
	} else if k.passedOn && o.route.canReceive(now, k.Partition, o.owner) {
		o.large.giveUp(now, k) // the owner has returned, and gets the hint itself
	}
}

// dropped lets a sweep add the hints that did not fit, when at most half of the allowed ones are left.
func (o largeHints) dropped(now core.Now, k *largeKey) {
	if o.skippedLarge && o.large.count(o) <= maxOriginKeys/2 {
		o.skippedLarge = false
		o.rescan(now, k)
	}
}

func (o largeHints) rescan(now core.Now, _ *largeKey) {
	o.route.retryBy(now.Mono + retryPause)
	o.due = min(o.due, o.route.retryAt)
}
