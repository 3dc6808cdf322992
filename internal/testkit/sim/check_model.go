package sim

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// modelChecker checks mixed keys by the promises alone.
type modelChecker struct{ *facts }

func (c modelChecker) observe(e event) {
	switch e := e.(type) {
	case keyRead:
		if e.operation.key.mixed != nil {
			c.judgeGet(e.operation, e.result)
		}
	case finished:
		if e.operation.key.mixed != nil && e.result.Outcome == core.Written {
			c.noteFound(e.operation, e.result)
		}
	case keyMerged:
		if e.key.mixed != nil {
			c.judgeFinal("the final merge", e.key, e.set)
		}
	}
}

// judgedChange returns what the judge must know of a write. final says that no node will execute it any more.
func (c modelChecker) judgedChange(wr *write, final bool) *audit.Change {
	change := *wr.change
	change.Began, change.Ended, change.Outcome = wr.began, wr.ended, wr.outcome
	change.Seen, change.Partly = wr.key.writesOf(wr.found), wr.key.writesWithOthers(wr.found)
	switch {
	case wr.outcome != audit.Unknown:
	case !final:
		change.Ended = core.Never
	case len(wr.mints) == 0:
		change.Outcome = audit.NotWritten
	}
	for _, i := range wr.mints {
		if wr.outcome == audit.Unknown || wr.mayBeLate {
			change.Ended = max(change.Ended, wr.key.mints[i].minted)
		}
	}
	if slices.ContainsFunc(wr.mints, wr.key.mixed.lost.Has) { // a restored disk may have it
		change.Outcome, change.Ended = audit.Unknown, core.Never
	}
	return &change
}

// judge compares what is read of a mixed key with the writes of its clients. certain has the writes that the reader must
// find. In the end, these are all that are acknowledged. With latest, the reader has asked for the newest sibling only.
func (c modelChecker) judge(who string, k *keyHistory, final, latest bool, certain audit.Set, typ types.Type, fields []types.Field) {
	j := audit.Judge{ClockError: judgeError, OnlyNewest: latest}
	if c.clocksMislead {
		j.ClockError = year
	}
	for i, wr := range k.mixed.writes {
		j.Changes = append(j.Changes, c.judgedChange(wr, final))
		if final && wr.outcome == audit.Done {
			certain.Add(i)
		}
	}
	problems := j.Check(c.now, certain, typ, fields)
	c.report.Stats.Excuses.EarlierEnd += j.EarlierEnds
	if len(problems) == 0 {
		return
	}
	for i, change := range j.Changes {
		c.trace.printf(c.now, "  %v, certain %v", change, certain.Has(i))
	}
	for _, p := range problems {
		c.fail(p.Promise, "%s of %s, a %v with %q: %s", who, k.key, typ, fields, p.Detail)
	}
}

// judgeGet checks the result of a get.
func (c modelChecker) judgeGet(o *operation, r *core.Result) {
	k := o.key
	if r.Code == core.CodeOK && !c.excuseOldDisk() && !c.excuseRemoved(o) && !o.byWrongClock {
		var found audit.Set
		if !isReduced(r) && o.reverts == c.reverts && o.answeredIn == o.site {
			found = k.writesOf(o.mustSee)
		}
		typ, fields := contentOf(r.Set, int64(epoch+c.now))
		c.judge("a get", k, false, o.options.Latest, found, typ, fields)
	}
}

// judgeFinal checks the merged replicas of all owners.
func (c modelChecker) judgeFinal(who string, k *keyHistory, final *version.Siblings) {
	if c.siteLost {
		return
	}
	typ, fields := contentOf(*final, int64(epoch+c.now))
	c.judge(who, k, true, false, nil, typ, fields)
}

// noteFound records which changes a write has certainly found.
func (c modelChecker) noteFound(o *operation, r *core.Result) {
	wr := o.write
	switch {
	case wr.change.OnlySeen: // see noteEarlier
	case o.reverts != c.reverts, o.answeredIn != o.site, isReduced(r), c.plan.MinR > 0 && c.mayReduce(o):
	case o.mayNotRead() && (wr.firstReplaced || wr.builtOn || (wr.attempts > 1 || wr.forwarded) && wr.isFollowed()):
		// This case and the next are the limits in docs/design.md, "Overwrites".
	case c.excuseNamedRepeat(o):
	default:
		wr.found = o.mustFind
	}
}

// judgeError is how much earlier or later than its end a value may end for a client: the difference of two clocks, and the
// time of a request.
const judgeError = core.MaxClockError + 2*longestRequest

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
