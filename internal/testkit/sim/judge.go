package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// mixedKey is the history of a mixed key. audit.Judge decides what the key may show.
type mixedKey struct {
	kind    keyKind  // that most commands fit
	writes  []*write // in the order in which they began
	digits  int      // the number of digits that were used
	running int      // operations that have not ended
	// inTurn is set if clients use the key one after the other, without contexts, and with strict quorums.
	inTurn bool
	lost   audit.Set // mints that were on no disk at some time
}

// drawCommands chooses how many operations use mixed keys. It has random numbers of its own, so that runs without them do
// not change.
func (p *Plan) drawCommands(rng *rand.Rand) {
	if p.MixedShare = pick(rng, 0, 0, 0.3, 0.6); p.MixedShare > 0 {
		p.addMixedKeys()
		p.drawPauses(rng)
		p.drawWrongStarts(rng)
	}
}

// drawPauses lets nodes stand still while requests of clients and messages wait in their sockets.
func (p *Plan) drawPauses(rng *rand.Rand) {
	for range p.times(pick(rng, 0, 6, 20)) {
		at, node := drawTime(rng, p.Length), rng.IntN(p.Nodes)
		length := min(100*time.Millisecond+drawTime(rng, pick(rng, time.Second, 12*time.Second)), p.Length-at)
		p.Faults = append(p.Faults, Fault{At: at, For: length, Kind: Pause, Nodes: 1 << node})
		p.Bursts = append(p.Bursts, Burst{At: max(0, at-time.Second), For: length + 2*time.Second, Focused: rng.IntN(2) == 0, Key: rng.IntN(p.Keys), Node: node})
	}
}

// wrongStart is by how much the clocks of some nodes are wrong when they start: by more than farEnd.
const wrongStart = 5 * time.Hour

// drawWrongStarts lets nodes start with wrong clocks, as before a time service has set them.
func (p *Plan) drawWrongStarts(rng *rand.Rand) {
	count := p.times(pick(rng, 0, 0, 6))
	if p.HintsOnly {
		return
	}
	for range count {
		at, node := drawTime(rng, p.Length), rng.IntN(p.Nodes)
		length := min(pick(rng, 5*time.Second, 30*time.Second), p.Length-at)
		p.Faults = append(p.Faults,
			Fault{At: at, For: min(length, drawTime(rng, time.Second)), Kind: Restart, Nodes: 1 << node},
			Fault{At: at, For: length, Kind: Skew, Nodes: 1 << node, By: pick(rng, -wrongStart, wrongStart)})
		p.Bursts = append(p.Bursts, Burst{At: at, For: length, Focused: true, Key: rng.IntN(p.Keys), Node: node})
	}
}

func (p *Plan) addMixedKeys() { p.MixedKeys = mixedAtOnce * max(1, int(p.Length/mixedTurn)) }

// mixedOf returns the history of a key, by its index, or nil if it is no mixed key.
func (p *Plan) mixedOf(key int) *mixedKey {
	i := key - p.Keys - p.TypedKeys
	if i < 0 {
		return nil
	}
	return &mixedKey{kind: keyKind(i % int(keyKinds)), inTurn: i/int(keyKinds)%2 > 0}
}

// judgeError is how much earlier or later than its end a value may end for a client: the difference of two clocks, and the
// time of a request.
const judgeError = core.MaxClockError + 2*longestRequest

// judgedChange returns what the judge must know of a write. final says that no node will execute it any more.
func (w *world) judgedChange(wr *write, final bool) *audit.Change {
	c := *wr.change
	c.Began, c.Ended, c.Outcome = wr.began, wr.ended, wr.outcome
	c.Seen, c.Partly = wr.key.writesOf(wr.found), wr.key.writesWithOthers(wr.found)
	switch {
	case wr.outcome != audit.Unknown:
	case !final:
		c.Ended = core.Never
	case len(wr.mints) == 0:
		c.Outcome = audit.NotWritten
	}
	for _, i := range wr.mints {
		if wr.outcome == audit.Unknown || wr.mayBeLate {
			c.Ended = max(c.Ended, wr.key.mints[i].minted)
		}
	}
	if slices.ContainsFunc(wr.mints, wr.key.mixed.lost.Has) { // a restored disk may have it
		c.Outcome, c.Ended = audit.Unknown, core.Never
	}
	return &c
}

// judge compares what is read of a mixed key with the writes of its clients. certain has the writes that the reader must
// find. In the end, these are all that are acknowledged. With latest, the reader has asked for the newest sibling only.
func (h *history) judge(who string, k *keyHistory, final, latest bool, certain audit.Set, typ types.Type, fields []types.Field) {
	j := audit.Judge{ClockError: judgeError, OnlyNewest: latest}
	if h.w.clocksMislead {
		j.ClockError = year
	}
	for i, wr := range k.mixed.writes {
		j.Changes = append(j.Changes, h.w.judgedChange(wr, final))
		if final && wr.outcome == audit.Done {
			certain.Add(i)
		}
	}
	problems := j.Check(h.w.now, certain, typ, fields)
	h.w.report.Stats.Excuses.EarlierEnd += j.EarlierEnds
	if len(problems) == 0 {
		return
	}
	for i, c := range j.Changes {
		h.w.trace.printf(h.w.now, "  %v, certain %v", c, certain.Has(i))
	}
	for _, p := range problems {
		h.w.fail(p.Promise, "%s of %s, a %v with %q: %s", who, k.key, typ, fields, p.Detail)
	}
}

// contentOf returns what readers see of a sibling set: several values if there are siblings.
func contentOf(set version.Siblings, at int64) (types.Type, []types.Field) {
	values, typ := types.AsValues(set, at)
	if typ != types.Value {
		return types.Read(set, at)
	}
	var fields []types.Field
	for _, v := range values.Live() {
		fields = append(fields, types.Field{Value: v.Data})
	}
	if len(fields) == 0 {
		typ = types.None
	}
	return typ, fields
}

// writesOf returns the writes that have created some mints.
func (k *keyHistory) writesOf(mints audit.Set) (writes audit.Set) {
	for i, wr := range k.mixed.writes {
		for _, n := range wr.mints {
			if mints.Has(n) {
				writes.Add(i)
			}
		}
	}
	return writes
}

// writesWithOthers returns the writes that have been executed once more beside some mints.
func (k *keyHistory) writesWithOthers(mints audit.Set) (writes audit.Set) {
	for i, wr := range k.mixed.writes {
		if len(wr.mints) < 2 {
			continue
		}
		known := func(n int) bool {
			return slices.ContainsFunc(wr.mints, func(o int) bool { return mints.Has(o) && k.mints[o].record == k.mints[n].record })
		}
		if slices.ContainsFunc(wr.mints, func(n int) bool { return !known(n) }) {
			writes.Add(i)
		}
	}
	return writes
}

// judgeFinal checks the merged replicas of all owners.
func (h *history) judgeFinal(who string, k *keyHistory, final *version.Siblings) {
	if h.w.siteLost {
		return
	}
	typ, fields := contentOf(*final, int64(epoch+h.w.now))
	h.judge(who, k, true, false, nil, typ, fields)
}

// mixedGetDone checks a get of a mixed key.
func (h *history) mixedGetDone(o *operation, r *core.Result) {
	k := o.key
	covered, _ := k.CoveredBy(r.Context)
	if r.Code == core.CodeOK && !h.w.excuseOldDisk() && !h.w.excuseRemoved(o) && !o.byWrongClock {
		var found audit.Set
		if !isReduced(r) && o.reverts == h.w.reverts && o.answeredIn == o.site {
			found = k.writesOf(o.mustSee)
		}
		typ, fields := contentOf(r.Set, int64(epoch+h.w.now))
		h.judge("a get", k, false, o.options.Latest, found, typ, fields)
	}
	if o.options.Latest && len(r.Set.Live()) > 1 {
		h.w.fail("latest", "a get of the latest value of %s returns %d siblings", k.key, len(r.Set.Live()))
	}
	h.checkCovered(o, r, covered)
	if o.final {
		h.w.finalReads[k.index], _ = h.lookUp("a get", k, &r.Set)
	}
}

// noteFound records which changes a write has certainly found.
func (h *history) noteFound(o *operation, r *core.Result) {
	wr := o.write
	switch {
	case wr.change.OnlySeen: // see noteEarlier
	case o.reverts != h.w.reverts, o.answeredIn != o.site, isReduced(r), h.w.plan.MinR > 0 && h.w.mayReduce(o):
	case o.mayNotRead() && (wr.firstReplaced || wr.builtOn || (wr.attempts > 1 || wr.forwarded) && wr.isFollowed()):
		// This case and the next are the limits in docs/design.md, "Overwrites".
	case h.w.excuseNamedRepeat(o):
	default:
		wr.found = o.mustFind
	}
}

// mayNotRead reports whether the operation is a put that may mint its version before it has read a quorum.
func (o *operation) mayNotRead() bool {
	return o.op == core.OpPut && !o.options.Previous && o.options.Expires == 0
}

// isFollowed reports whether another write of the key was minted after the first version of this one.
func (wr *write) isFollowed() bool {
	return len(wr.mints) > 0 && slices.ContainsFunc(wr.key.mints[wr.mints[0]:], func(m mint) bool { return m.write != wr })
}

// noteReplacedWrites marks the other writes whose first version a write has replaced or built on. kind is that of the version
// that this write has minted, and set is the key after it.
func (k *keyHistory) noteReplacedWrites(by *write, kind version.Kind, set *version.Siblings) {
	for _, wr := range k.mixed.writes {
		if wr == by || len(wr.mints) == 0 {
			continue
		}
		first := k.mints[wr.mints[0]].dot
		if wr.builtOn = wr.builtOn || kind != version.Value && set.Clock.Covers(first); len(wr.mints) > 1 {
			continue
		}
		stays := slices.ContainsFunc(set.Versions, func(v version.Version) bool { return v.Dot == first })
		wr.firstReplaced = wr.firstReplaced || set.Clock.Covers(first) && !stays
	}
}

// noteDropped records the writes of a mixed key that a node lacks when it stores a version without its data.
func (k *keyHistory) noteDropped(dot version.Dot, clock version.Clock) {
	at, ok := k.At(dot)
	if !ok || k.mixed == nil {
		return
	}
	for i, wr := range k.mixed.writes {
		if slices.ContainsFunc(wr.mints, func(n int) bool { return !clock.Covers(k.mints[n].dot) }) {
			k.mints[at].write.change.DroppedWithout.Add(i)
		}
	}
}

// countKeys returns the number of keys of a run.
func (p *Plan) countKeys() int { return p.Keys + p.TypedKeys + p.MixedKeys }
