package removal

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Serve answers the leader of a round. The caller has already checked the cluster and the deadline, and that the stamp is not
// older than this node's.
func (rm *Remover) Serve(now core.Now, e *core.Envelope, out *core.Out) {
	var answer core.Message
	var batch uint64
	if why := rm.refuse(e); why != 0 {
		answer = &core.Refused{Why: why}
	} else {
		answer, batch = rm.answer(now, e.Partition, e.Msg, out)
	}
	reply := rm.view.Answer(e, now.Mono+answerTimeout, answer)
	if out.Failed == nil {
		out.SendAfter(batch, &reply)
	}
}

// refuse returns why a request is refused, or 0 if it is valid.
func (rm *Remover) refuse(e *core.Envelope) core.Refusal {
	l, stamp := rm.layout, rm.view.Stamp()
	forLives := isForLives(e.Msg)
	if forLives {
		l = rm.view.ReadLayout() // these rounds go on during a layout change
	}
	if p, ok := rm.view.Peer(e.From); ok && l != nil && rm.view.IsForeign(e.From) {
		dc := rm.view.FindDatacentre(p.HomeID)
		if dc == nil {
			return core.RefusedBehind
		}
		l, stamp = dc.Layouts.Newest(), dc.Layouts.Stamp()
	}
	_, members, keys := fieldsOf(e.Msg)
	isElsewhere := func(k core.KeyDigest) bool { return l.At(k.Key.Position()) != e.Partition }
	track, isTrack := e.Msg.(*core.Track)
	switch {
	case isTrack && track.Kind == core.RoundLives: // such a round has no tracks
		return core.RefusedInvalid
	case l == nil || e.Stamp != stamp:
		return core.RefusedBehind
	case int(e.Partition) >= l.Partitions() || slices.ContainsFunc(keys, isElsewhere):
		return core.RefusedInvalid
	case members != rm.holdersOf(e.Partition).digest:
		return core.RefusedBehind
	case !forLives && !l.Owns(e.From, e.Partition):
		return core.RefusedNotOwner
	}
	return 0
}

// fieldsOf returns what the requests of rounds have in common.
func fieldsOf(request core.Message) (number, members uint64, keys []core.KeyDigest) {
	switch m := request.(type) {
	case *core.Track:
		return m.Round, m.Members, nil
	case *core.Confirm:
		return m.Round, m.Members, m.Keys
	case *core.Forget:
		return m.Round, m.Members, m.Keys
	case *core.Poll:
		return 0, m.Members, m.Keys
	case *core.Trim:
		return 0, m.Members, m.Keys
	}
	return 0, 0, nil
}

// answer executes a valid request, which may be this node's own. It returns the answer, and the batch that the answer must wait for.
func (rm *Remover) answer(now core.Now, p ring.Partition, request core.Message, out *core.Out) (answer core.Message, batch uint64) {
	if isForLives(request) {
		return rm.answerForLives(now, request, out)
	}
	if rm.mayRegainVersions(p) {
		delete(rm.tracker.tracks, p)
		return &core.Refused{Why: core.RefusedBehind}, 0
	}
	number, _, keys := fieldsOf(request)
	k := rm.tracker.find(p, number)
	if m, ok := request.(*core.Track); ok {
		tracked := rm.track(now, p, k, m, out)
		if len(m.Silent) > 0 {
			tracked.Quiet, tracked.Epochs = rm.quietFor(now, m.Silent, out), rm.local.Epochs()
		}
		return tracked, 0
	}
	if k == nil {
		return &core.Refused{Why: core.RefusedBehind}, 0
	}
	if m, ok := request.(*core.Confirm); ok {
		return rm.confirm(now, p, k, m, out)
	}
	return rm.removeConfirmed(now, p, k, keys, out), 0
}

// mayRegainVersions reports whether replaced versions may still arrive in a partition. This node must then confirm no
// removal, because without its tombstone a deleted value would come back.
func (rm *Remover) mayRegainVersions(p ring.Partition) bool {
	// A chunk of the refill may have been read before the delete (scenario reap-unfilled).
	refills := rm.layout.Owns(rm.config.Self, p) && !rm.local.IsFilled(p)

	// A salvage may restore the value from the records that were kept after disk damage (scenario reap-beside-kept).
	keeps := rm.view.Kept.Touches(rm.layout, p)
	return refills || keeps || !rm.view.MayRemoveTombstones()
}

// track begins a track, or returns its changes. k is the track of this round, or nil.
func (rm *Remover) track(now core.Now, p ring.Partition, k *track, m *core.Track, out *core.Out) *core.Tracked {
	switch {
	case m.Collect && k == nil:
		return &core.Tracked{}
	case m.Collect:
		k.until = now.Mono + rm.gap()
		return &core.Tracked{Serial: k.serial, Empty: k.empty, Changed: slices.Clone(k.changed.bits)}
	case k == nil:
		k = &track{
			round: m.Round, rules: rm.rulesOf(m.Kind), silent: m.Silent, serial: rm.newNumber(), holders: rm.holdersOf(p), until: now.Mono + trackGaps*rm.gap(),
			empty:     !rm.layout.Owns(rm.config.Self, p) && rm.holdsNothing(p, out),
			confirmed: filter{seed: ^m.Round, size: m.FilterBytes},
			changed:   filter{seed: m.Round, size: m.FilterBytes},
			digests:   make(map[ring.Position]uint64),
		}
		rm.tracker.tracks[p] = append(rm.tracker.tracks[p], k)
	default:
		// A repeated announcement leaves the track as it is. A new filter would lack the keys that have changed so far,
		// and the round could remove the tombstone of a value that this node has got meanwhile.
	}
	return &core.Tracked{Serial: k.serial, Empty: k.empty}
}

// holdsNothing reports whether this node durably has no data, hint or marker for any key of a partition.
func (rm *Remover) holdsNothing(p ring.Partition, out *core.Out) bool {
	first, last := rm.layout.Range(p)
	if held, batch := rm.local.HoldsHints(first, last, out); held || batch != 0 {
		return false
	}
	held, batch := rm.local.Holds(first, last, out)
	return !held && batch == 0
}

// confirm compares keys with what this node stores, and returns the batch that must be durable before the answer.
func (rm *Remover) confirm(now core.Now, p ring.Partition, k *track, m *core.Confirm, out *core.Out) (answer *core.Confirmed, batch uint64) {
	answer = &core.Confirmed{}
	owner := rm.layout.Owns(rm.config.Self, p)
	for i, key := range m.Keys {
		set, setBatch := rm.local.Read(key.Key, out)
		hinted, hintBatch := rm.blockingHint(k, key, set.Clock, m.DiscardHints, out)

		// If the answer did not wait, this node could confirm a tombstone, lose power, and have the deleted value again
		// while the others remove the tombstone (scenario reap-volatile).
		batch = max(batch, setBatch, hintBatch)
		if !k.rules.confirm(now, k, candidate{KeyDigest: key, set: set, owner: owner, hinted: hinted}, out) {
			answer.Except = append(answer.Except, uint32(i))
		}
	}
	return answer, batch
}

// removeConfirmed removes the keys that have not changed, or their clock entries.
func (rm *Remover) removeConfirmed(now core.Now, p ring.Partition, k *track, keys []core.KeyDigest, out *core.Out) *core.Forgotten {
	answer := &core.Forgotten{}
	owner := rm.layout.Owns(rm.config.Self, p)
	k.until, k.removing = now.Mono+rm.gap(), true
	for i, key := range keys {
		if owner && !k.changed.mayHave(key.Key.Position()) {
			set, _ := rm.local.Read(key.Key, out)
			if k.rules.remove(now, k, key, set, out) {
				continue
			}
		}
		answer.Except = append(answer.Except, uint32(i))
	}
	k.removing = false
	return answer
}
