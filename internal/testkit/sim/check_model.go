package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/usermodel"
)

// modelChecker gives the history of each mixed key to package usermodel, and checks each answer that shows its content.
type modelChecker struct {
	*facts
	before *write // the transaction whose snapshot is checked, and which so has not happened yet; may be nil
}

func (c modelChecker) observe(e event) {
	switch e := e.(type) {
	case keyRead:
		if e.operation.key.mixed != nil {
			typ, fields := contentOf(e.result.Set, int64(epoch+c.now), types.None)
			c.checkAnswer(e.operation, e.result, typ, fields)
		}
	case finished:
		if e.operation.key.mixed != nil && e.result.Outcome == clientop.Written {
			c.checkWrite(e.operation, e.result)
		}
		if e.operation.isSkipped(e.result) {
			c.checkSkipped(e.operation, e.result)
		}
	case keyMerged:
		if e.key.mixed != nil {
			c.checkFinal(e.key, e.set)
		}
	}
}

// checkWrite records what an acknowledged write has seen. The answer to an increment is also a read of its counter.
func (c modelChecker) checkWrite(o *operation, r *clientop.Result) {
	wr := o.write
	if wr.update != nil {
		covered, _ := o.key.CoveredBy(r.Context)
		for _, i := range wr.mints { // the context of a retry also covers what has come since the first execution
			covered = covered.And(o.key.mints[i].beside)
		}
		wr.covered.AddAll(covered)
	}
	readMayBeReduced := c.mayReduce(o) && (c.plan.MinR > 0 || o.mayReadOnlyW())
	if !wr.change.ByContext && !readMayBeReduced {
		wr.found = c.stillOwed(o, r, o.mustFind)
	}
	if r.Found != nil {
		o.mustSee, c.before = wr.found, wr
		c.checkAnswer(o, r, r.Found.Type, r.Found.Fields)
	}
	if wr.counts() && wr.update.Type == types.Value && r.Number != 0 {
		o.mustSee = wr.found
		c.checkAnswer(o, r, types.Value, []types.Field{{Value: strconv.AppendInt(nil, r.Number, 10)}})
	}
}

// checkSkipped checks a write that has found nothing, which is a read of a missing key. For the client of a DEL it is also a delete of
// all that this read covers.
func (c modelChecker) checkSkipped(o *operation, r *clientop.Result) {
	c.report.Stats.Types.Skipped++
	if o.mustSee = o.mustFind; c.plan.MinR > 0 && c.mayReduce(o) {
		o.mustSee = owed{}
	}
	c.checkAnswer(o, r, types.None, nil)
	if o.op == clientop.OpDelete {
		wr := &write{key: o.key, began: o.began, ended: c.now, outcome: audit.Done, change: &usermodel.Write{Number: -1, RemovesAll: true, ByContext: true}}
		wr.covered, _ = o.key.CoveredBy(r.Context)
		o.key.mixed.writes = append(o.key.mixed.writes, wr)
	}
}

// checkAnswer checks what an operation has read. It must agree with its own context, and with the promise of a strict quorum.
func (c modelChecker) checkAnswer(o *operation, r *clientop.Result, typ types.Type, fields []types.Field) {
	k, read := o.key, c.readOf(o.began, typ, fields)
	read.OnlyField = o.field
	read.OneSibling = o.options.Latest || c.before != nil
	covered, _ := k.CoveredBy(r.Context)
	must := c.stillOwed(o, r, o.mustSee)
	c.verify(func() {
		if !c.mayShowOldData() && !c.excusedIf(o.byWrongClock, readerClock) {
			read.Seen = k.writesOf(covered).Minus(k.writesWithOthers(covered))
			read.Seen.AddAll(k.writesOf(c.due(must)))
			c.compare("the answer to "+o.op.String(), k, read)
		}
	})
}

// checkFinal checks the merged replicas of all owners, which must agree with all acknowledged writes, in each type.
func (c modelChecker) checkFinal(k *keyHistory, final *version.Siblings) {
	for _, as := range []types.Type{types.Value, types.Set, types.Map} {
		typ, fields := contentOf(*final, int64(epoch+c.now), as)
		read := c.readOf(c.now, typ, fields)
		read.Asked = modelType(as)
		for i := range k.mixed.writes {
			read.Seen.Add(i)
		}
		c.verify(func() { c.compare("the final merge", k, read) })
	}
}

// compare reports what the model finds wrong with a read.
func (c modelChecker) compare(who string, k *keyHistory, read usermodel.Read) {
	h := &usermodel.History{ClockError: c.clockError(), Writes: make([]usermodel.Write, len(k.mixed.writes))}
	var uncertain audit.Set
	for i, wr := range k.mixed.writes {
		if h.Writes[i] = c.modelWrite(i, wr); h.Writes[i].Outcome != audit.Done {
			uncertain.Add(i)
		}
	}
	read.Seen = read.Seen.Minus(uncertain)
	for _, p := range h.Check(&read) {
		if !c.isExcused(k, h) {
			c.fail(p.Promise, "%s of %s, a %q with %v: %s%s", who, k.key, read.Type, read.Fields, p.Detail, c.describe(h, &read))
		}
	}
}

// isExcused reports whether a limit holds for a whole item, whatever the other writes have seen.
func (c modelChecker) isExcused(k *keyHistory, h *usermodel.History) bool {
	hasTTL := h.Any(func(_ int, w *usermodel.Write) bool { return w.Expiry != 0 })
	return hasTTL && (c.excusedIf(k.mixed.wrongClock, writerClock) || c.excusedIf(k.misled, mostClocksWrong))
}

// describe lists a history, if the run has a trace.
func (c modelChecker) describe(h *usermodel.History, read *usermodel.Read) string {
	var b strings.Builder
	for i := 0; i < len(h.Writes) && c.trace.out != nil; i++ {
		fmt.Fprintf(&b, "\n    %d (the read has seen it: %v): %v", i, read.Seen.Has(i), h.Writes[i])
	}
	return b.String()
}

// modelWrite returns the write with the index i as the model needs it.
func (c modelChecker) modelWrite(i int, wr *write) usermodel.Write {
	k, m := wr.key, *wr.change
	m.Began, m.Ended, m.Outcome, m.Seen = wr.began, wr.ended, wr.outcome, c.seenBy(i, wr)
	if wr.context != nil {
		m.Context = k.writesOf(wr.context.seen)
	}
	if wr.transaction() != nil && len(m.Adds) > 0 && !wr.hasAdded() { // transactionChecker checks that these steps had to be skipped
		m.Adds, m.Removes = nil, nil
	}
	if wr.isHit() && !wr.hasSetExpiry() { // transactionChecker checks that the key had a TTL
		m.Expiry = 0
	}
	switch executed := len(wr.mints) > 0; {
	case wr == c.before, wr.transaction() != nil && !executed:
		m.Outcome = audit.NotWritten
	case wr.outcome == audit.Unknown && !executed:
		m.Outcome = audit.NotWritten // so far
	case !executed:
		m.Expiry = 0 // the answer says that the key does not exist
	default:
		last := k.mints[wr.mints[len(wr.mints)-1]].minted
		if last > m.Ended && (wr.outcome == audit.Unknown || c.excusedIf(wr.mayBeLate, lateWrite)) {
			m.Ended = last
		}
	}
	if m.ChangesTTL() && !slices.ContainsFunc(wr.mints, func(n int) bool { return k.mints[n].setsExpiry || !k.mints[n].tombstone }) {
		m.Expiry = 0 // a removal has left nothing that could expire
	}
	lost := slices.ContainsFunc(wr.mints, k.mixed.lost.Has) || len(wr.mints) == 0 && !wr.covered.And(k.mixed.lost).IsEmpty()
	if m.Outcome != audit.NotWritten && c.excusedIf(lost, allDisksLost) { // a restored disk may have it
		m.Outcome, m.Ended = audit.Unknown, usermodel.Never
	}
	return m
}

// seenBy returns the writes that the write with the index i has certainly seen.
func (c modelChecker) seenBy(i int, wr *write) audit.Set {
	k, mints := wr.key, c.due(wr.found).Clone()
	mints.AddAll(wr.covered)
	unseen := k.incrementsNamedByReceipt() // a clock covers them, but no node may have told this write of their amounts
	unseen.Add(i)
	seen := k.writesOf(mints)
	seen.And(k.writesWithOthers(mints)).Each(func(n int) {
		// The last attempt at a numbered write has cancelled the others. Whoever has seen only an earlier one has not seen the write.
		switch other := k.mixed.writes[n]; {
		case other.numbering == notNumbered:
			if c.excusedIf(other.maySendTwice(), executedTwice) {
				unseen.Add(n)
			}
		case !mints.Has(other.mints[len(other.mints)-1]):
			unseen.Add(n)
		}
	})
	return seen.Minus(unseen)
}

// readOf returns a read that ends now.
func (c modelChecker) readOf(began time.Duration, typ types.Type, fields []types.Field) usermodel.Read {
	c.report.Stats.Types.Modelled++
	read := usermodel.Read{Began: began, Ended: c.now, Type: modelType(typ)}
	for _, f := range fields {
		number := int64(1)
		if typ != types.Set {
			number, _ = strconv.ParseInt(string(f.Value), 10, 64) // the model reports a 0
		}
		read.Fields = append(read.Fields, usermodel.Field{Name: string(f.Name), Number: number})
	}
	return read
}

func modelType(t types.Type) usermodel.Type {
	return [...]usermodel.Type{types.Value: usermodel.Value, types.Set: usermodel.Set, types.Map: usermodel.Map}[t]
}

// contentOf returns what readers see of a sibling set: several values if there are siblings.
func contentOf(set version.Siblings, at int64, as types.Type) (types.Type, []types.Field) {
	values, typ := types.ValuesAs(set, at, as)
	if typ != types.Value {
		return types.ReadAs(set, at, as)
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
