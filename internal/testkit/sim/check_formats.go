package sim

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/sortedset"
)

// formatChecker checks that a node with an earlier release gets and stores only what that release reads, and is not locked out.
type formatChecker struct{ *facts }

func (c formatChecker) observe(e event) {
	switch e := e.(type) {
	case viewChanges:
		c.checkAgreed(e.of, e.view)
		if e.view.LimitsFallbacks() {
			c.checkReads(e.of, core.FormatFallbackLimits, e.view.Layouts.Newest())
		}
	case sent:
		if f := formatOf(e.envelope.Msg); f != 0 {
			c.checkReads(c.nodes[peerIndex(e.envelope.To)], f, e.envelope.Msg)
		}
	case replicaChanges:
		if e.set.HasLives() {
			c.checkReads(e.at, core.FormatLives, &e.set)
		}
		if e.set.Hides() {
			c.checkReads(e.at, core.FormatOrderedShares, &e.set)
		}
		if !e.key.row.IsZero() {
			c.checkReads(e.at, core.FormatRows, &e.key.row)
		}
	}
}

// checkAgreed checks that the agreed format does not go back, and that all members of the layout read it.
func (c formatChecker) checkAgreed(p *process, v *core.View) {
	before := cmp.Or(c.plan.FirstFormat, core.FormatNewest)
	if p.view != nil && p.view.Cluster == v.Cluster {
		before = p.view.Agreed
	}
	if v.Agreed < before {
		c.fail("format", "%v goes back from the format %d to %d", p.id, before, v.Agreed)
	}
	if v.Agreed == before || p.view == nil || !p.joined {
		return
	}
	c.report.Stats.Upgrades.Agreed++
	if len(c.activeFaults) > 0 {
		c.report.Stats.Upgrades.AmidFaults++
	}
	for _, m := range v.ReadLayout().Members() {
		if q := c.nodes[peerIndex(m.ID)]; q.joined && q.format < v.Agreed {
			c.fail("format", "%v has agreed on the format %d, but %v reads only %d", p.id, v.Agreed, q.id, q.format)
		}
	}
}

func (c formatChecker) checkReads(p *process, f core.Format, what any) {
	if p.joined && p.format < f {
		c.fail("format", "%v gets a %T of the format %d, but reads only %d", p.id, what, f, p.format)
	}
}

// formatOf returns the format that has added a request between nodes, or 0 if release 0.2 has it.
func formatOf(m core.Message) core.Format {
	if needsLargeValues(m) {
		return core.FormatLargeValues
	}
	if needsSummaries(m) {
		return core.FormatSummaries
	}
	switch m := m.(type) {
	case *core.Propose, *core.Prepare, *core.Accept, *core.Erase, *core.Scan, *core.Prepared, *core.Scanned:
		return guardedFormatOf(m)
	case *core.Forwarded:
		if m.Result.Found != nil && m.Result.Found.At != 0 {
			return core.FormatScriptTime
		}
	case *core.Forward:
		if m.Update.IsTransaction() {
			return core.FormatOrdinaryTransactions
		}
	case *core.Apply:
		if m.Whole != 0 {
			return core.FormatDifferences
		}
	case *core.Relay:
		if m.Whole != 0 {
			return core.FormatDifferences
		}
	case *core.CellsAsk:
		return core.FormatCells
	case *core.BucketAsk:
		if len(m.Spans) > 0 {
			return core.FormatCells
		}
	case *core.List:
		if m.Collections {
			return core.FormatCollectionLists
		}
	case *core.Slice:
		return core.FormatSlices
	case *core.Follow:
		if m.ByPrefix || m.Survey != core.NoSurvey || m.Reached != 0 || len(m.Keys)+len(m.Repairs) > 0 {
			return core.FormatWatchSurveys
		}
		return core.FormatRows
	case *core.Lease, *core.Changed:
		return core.FormatRows
	case *core.Track:
		return core.FormatRemovalRounds
	case *core.Barrier:
		return core.FormatBarriers
	}
	return 0
}

// guardedFormatOf is formatOf for a message about guarded keys.
func guardedFormatOf(m core.Message) core.Format {
	switch m := m.(type) {
	case *core.Propose:
		if m.Peeks {
			return core.FormatPeeks
		}
		if m.Step.Is(core.WaitStep) {
			return core.FormatWaitlists
		}
		if m.Step != nil && (m.Step.Large || len(m.Step.Held) >= core.SmallTransactionKeys) {
			return core.FormatLargeTransactions
		}
		if m.Step != nil || m.Write != nil && (m.Write.Value.Time != 0 || sortedset.Is(m.Write.Value.Type, m.Write.Value.Data)) {
			return core.FormatTransactions
		}
	case *core.Prepare:
		if m.Known != 0 || m.OnlyUse {
			return core.FormatShortRounds
		}
	case *core.Prepared:
		if m.Full {
			return core.FormatFullOwners
		}
	case *core.Scan:
		if len(m.Spans) > 0 {
			return core.FormatGuardedIndexes
		}
	case *core.Scanned:
		if slices.ContainsFunc(m.States, func(s core.AcceptedState) bool { return s.Pending }) {
			return core.FormatOpenPromises
		}
	case *core.Accept:
		if m.First != 0 {
			return core.FormatShortRounds
		}
		if m.UsesReserve {
			return core.FormatFullOwners
		}
		if guarded.HasLargeTransaction(m.State) {
			return core.FormatLargeTransactions
		}
		if guarded.NeedsTransactions(m.State) {
			return core.FormatTransactions
		}
	}
	return core.FormatGuarded
}
