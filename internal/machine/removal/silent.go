package removal

import (
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// This file finds out what members that are down cannot know ("Silent members" in the package documentation).

// noContact is the time of the latest contact with silent members if there are none.
const noContact = time.Duration(math.MinInt64)

// contacts has the times at which this shard has last exchanged a message that may have carried a key.
type contacts struct {
	startedAt time.Duration // Mono; the contacts of earlier processes are not known
	latest    map[id.Node]time.Duration
}

func (c *contacts) note(now core.Now, n id.Node, e *core.Envelope) {
	if m := e.Req.Machine(); m != core.MachineGuarded && m != core.MachineOutside && m != core.MachineLease && m != core.MachineBarrier {
		c.latest[n] = now.Mono
	}
}

// NoteReceived must be called for each message before the shard handles it.
func (rm *Remover) NoteReceived(now core.Now, e *core.Envelope) {
	// The sender knows what it sends, even if it never gets a message itself.
	rm.contacts.note(now, e.From, e)
}

// NoteSends must be called for all effects of the shard.
func (rm *Remover) NoteSends(now core.Now, out *core.Out) {
	// A member that does not answer may still get messages, and extend the lives in them.
	for _, sends := range [...][]core.Envelope{out.Sends, out.SendsHeld} {
		for i := range sends {
			rm.contacts.note(now, sends[i].To, &sends[i])
		}
	}
}

// quietFor returns core.Polled.Quiet.
func (rm *Remover) quietFor(now core.Now, silent []id.Node, out *core.Out) time.Duration {
	quiet := now.Mono - rm.contacts.startedAt

	// The previous process of this node counts as a silent member while its messages can arrive. One of them may have an
	// extension that this node has lost in a crash.
	hasJustStarted := quiet < id.MaxMessageAge
	if len(silent) == 0 {
		if hasJustStarted {
			return quiet
		}
		return core.Never
	}
	rm.NoteSends(now, out) // those of the current batch
	for n, at := range rm.contacts.latest {
		// A node that is not a member is not asked either, and may have passed keys on.
		if _, isMember := rm.starts[n]; !isMember || slices.Contains(silent, n) {
			quiet = min(quiet, now.Mono-at)
		}
	}
	return quiet
}

// noteQuiet adds the answer of a participant to exchange.contactAt.
func (r *round) noteQuiet(now core.Now, quiet time.Duration) {
	if quiet != core.Never {
		r.contactAt = max(r.contactAt, now.Mono-max(0, quiet))
	}
}

// wasQuietSince reports whether no participant has been in contact with a silent member since a time, by the latest answers.
func (r *round) wasQuietSince(at time.Duration) bool { return len(r.silent) == 0 || r.contactAt < at }

// hasSilent reports whether a member is down.
func (rm *Remover) hasSilent() bool {
	isDown := func(p core.Peer) bool { return rm.sender.IsDown(p.ID) }
	return slices.ContainsFunc(rm.view.Peers, isDown)
}

// leaveOutSilent gives a round all members as participants, except for those that are down.
func (rm *Remover) leaveOutSilent(r *round, out *core.Out) {
	// Even a member that stores nothing of the partition can pass its keys on to a silent member, in a read repair.
	r.participants = slices.DeleteFunc(rm.participantsOf(r.partition, true, out), func(a participant) bool {
		isDown := rm.sender.IsDown(a.node)
		if isDown {
			r.silent = append(r.silent, a.node)
		}
		return isDown
	})
}

// leads reports whether this node searches a partition for work. That is the task of its first owner in the first datacentre, or of
// the next one while that owner is down.
func (rm *Remover) leads(p ring.Partition) bool {
	var earlier []id.Node
	for i := range rm.view.OtherDatacentres {
		if dc := &rm.view.OtherDatacentres[i]; dc.ID < rm.view.HomeID && dc.Layouts.Reading() != nil {
			earlier = append(earlier, dc.Layouts.Reading().Owners(p)...)
		}
	}
	owners := rm.view.ReadLayout().Owners(p)
	earlier = append(earlier, owners[:max(0, slices.Index(owners, rm.config.Self))]...)
	isUp := func(n id.Node) bool { return !rm.sender.IsDown(n) }
	return len(earlier) == 0 || rm.hasSilent() && !slices.ContainsFunc(earlier, isUp)
}

// fence separates the actors that silent members may have heard of from the later ones.
type fence struct {
	silent []id.Node
	latest map[id.Node]version.Epoch // of each participant, when the fence was set
	// checkedAt is the Mono at which its latest round began. The silent members were quiet from the fence until then.
	checkedAt time.Duration
}

// keepFence gives a round the fence of its partition, when all participants have answered the announcement. If a silent member may
// have heard of a later actor, it sets a new fence.
func (r *round) keepFence() {
	p := r.partition
	hasSameMembers := func(f *fence) bool { return slices.Equal(f.silent, r.silent) }

	// The fence for a dead member outlasts the short outage of another one. A new fence would block all keys that exist.
	p.fences = slices.DeleteFunc(p.fences, func(f *fence) bool {
		hasReturned := slices.ContainsFunc(f.silent, func(n id.Node) bool { return !slices.Contains(r.silent, n) })
		return hasReturned || hasSameMembers(f) && !r.wasQuietSince(f.checkedAt)
	})
	if len(r.silent) == 0 {
		return
	}
	if i := slices.IndexFunc(p.fences, hasSameMembers); i >= 0 {
		r.fence = p.fences[i]
	} else {
		r.fence = &fence{silent: r.silent, latest: make(map[id.Node]version.Epoch)}
		for _, a := range r.participants {
			r.fence.latest[a.node] = version.Epoch{Start: a.start, Seq: a.epochs}
		}
		p.fences = append(p.fences, r.fence)
	}
	r.fence.checkedAt = r.begunAt
}

// isOlderThan reports whether all actors of a clock were created after the fence was set.
func (f *fence) isOlderThan(c version.Clock) bool {
	mayBeKnown := func(d version.Dot) bool {
		latest, ok := f.latest[d.Actor.Node]
		return !ok || d.Actor.Epoch.Start != latest.Start || d.Actor.Epoch.Seq <= latest.Seq
	}
	return !slices.ContainsFunc(c.Vector(), mayBeKnown) && !slices.ContainsFunc(c.Dots(), mayBeKnown)
}

// blockingHint reports whether this node has a hint or marker that keeps it from confirming a key. stored is the clock of its replica.
// batch makes the answer durable.
func (rm *Remover) blockingHint(k *track, key core.KeyDigest, stored version.Clock, discard bool, out *core.Out) (hinted bool, batch uint64) {
	hinted, batch = rm.local.HoldsHint(key.Key, out)
	if !hinted || len(k.silent) == 0 {
		return hinted, batch
	}
	if hint, _ := rm.local.ReadHint(key.Key, out); !key.Clock.Dominates(hint.Clock) {
		return true, batch // it may have the only copy of a new value or of a later expiry
	}
	if !key.Clock.Dominates(stored) {
		return true, batch // a marker stands for the replica, which has got a new write since the other owners confirmed the key
	}
	if !discard {
		return false, batch
	}
	k.removing = true
	rm.local.DiscardHint(key.Key, out)
	k.removing = false
	return rm.local.HoldsHint(key.Key, out)
}
