package bugedit

import "github.com/dynamo-kv/dynamo/internal/testkit/bug"

func nodeEdits() packageEdits {
	return packageEdits{
		"internal/machine/node": {
			{bug.DrainServes, "Shard.refusesClients", atStart("return false")},
			{bug.DiscardKeepsIndex, "Discard.planPartition", skip("if data || d.Lost.Overlaps(core.RowIndexRange(p))")},
			{bug.DiscardFilled, "Discard.planControl", skip("if len(d.Data) > 0")},
			{bug.DiscardKeepsVote, "Discard.planControl", skip("if d.Vote")},
			{bug.ForgetKeptTombstone, "CompareKept", after("filled :=", "filled = true")},
			{bug.RemoveKeptEarly, "CompareKept", after("replaced :=", "replaced = true")},
			{bug.OldMessages, "Shard.Deliver", skip("if e.Deadline <=")},
			{bug.IgnoreStamp, "Shard.deliverRequest", after("usesOldLayout :=", "usesOldLayout = false")},
			{bug.DigestUnchecked, "Shard.read", condition("m.Known == core.DigestOf(set)", "true")},
			{bug.StoreAnywhere, "Shard.mayStore", atStart("return true")},
			{bug.StopAtOnce, "Control.shutdownDue", before("switch s.phase", "if s.phase == core.ShutdownFinishing || s.phase == core.ShutdownLingering { return s.since }")},
			{bug.StopUnfinished, "Control.shutdownDue", skip("return s.since + finishTimeout")},
			{bug.StopWithoutLingering, "Control.shutdownDue", skip("if latest :=")},
		},
		"internal/machine/barrier": {
			{bug.DrainSkipsDead, "Machine.begin", after("lacksMember :=", "lacksMember = false")},
			{bug.DrainOutlivesRestart, "Machine.reviewLinks", skip("l.Drained = 0")},
			{bug.BarrierSkipsSync, "Machine.Serve", condition("q.Progress.Step == core.StepSync", "false")},
			{bug.BarrierSkipsHints, "Machine.beginStep", condition("inSource && delivers", "false")},
			{bug.BarrierSkipsSpread, "Machine.beginStep", skip("m.spread")},
			{bug.BarrierTrustsMarkers, "Machine.beginStep", skip("m.cross")},
			{bug.BarrierTrustsMarkers, "Machine.deliveryNeeds", after("awaitsTarget :=", "awaitsTarget = true")},
			{bug.BarrierPairsOwners, "Machine.cross", after("targets :=", "if i >= len(targets) { return }")},
			{bug.DrainSkipsRequests, "Machine.remaining", condition("m.local.HasClients()", "false")},
		},
	}
}
