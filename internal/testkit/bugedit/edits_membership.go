package bugedit

import "github.com/dynamo-kv/dynamo/internal/testkit/bug"

func membershipEdits() packageEdits {
	return packageEdits{
		"internal/machine/membership": {
			{bug.ServeForming, "Machine.formCluster", condition("len(members) == 1", "true")},
			{bug.AcceptRemovedSource, "Machine.refuseSources", atStart("return false")},
			{bug.MemoryWaits, "Machine.recoverInMemory", atStart("return")},
			{bug.RecoverWithDisks, "Machine.recoverInMemory", skip("if !m.cfg.InMemory")},
			{bug.MoveByMistake, "checkMove", atStart("return nil")},
			{bug.CarryFormerHolder, "Machine.judgeOldDisk", atStart("return failure")},
			{bug.ServeBeforeConfirmation, "Machine.mayServe", skip("if !m.disk.Serving")},
		},
		"internal/machine/membership/diskage": diskAgeEdits(),
		"internal/machine/membership/filling": {
			{bug.JoinFilled, "Filling.Reset", atStart("joined = false")},
		},
		"internal/machine/membership/guarding": {
			{bug.GuardedOldDisk, "Guarding.hasLostVotes", skip("if g.disk.Reverted")},
			{bug.GuardedWipedDisk, "Guarding.Acceptor", before("return cmp.Or", "return cmp.Or(g.Published.Guard.Live[0].DiskOf(g.roster.Self.ID).Instance, g.roster.Self.Instance)")},
			{bug.FirstGuardOnDemand, "Guarding.mustPrepare", atStart("return false")},
			{bug.GuardedNoCopy, "Guarding.isCopying", atStart("return false")},
		},
		"internal/machine/membership/health": {
			{bug.NeverClose, "Monitor.Probed", skip("successes = 1")},
			{bug.TrustTiedClock, "Monitor.JudgeClock", after("next.Tied =", "if next.Tied { next.State = core.ClockRight }")},
			{bug.NeverSuspect, "detector.status", atStart("return core.Alive, core.Never")},
			{bug.ServeOlder, "Monitor.IsTooOld", atStart("return false")},
			{bug.AgreeWithoutDead, "Monitor.formatIf", before("if p.Format == 0", "if p.Status == core.Dead { continue }")},
		},
		"internal/machine/membership/joining": {
			{bug.RecoverWithoutSeeds, "Joiner.AllSeedsAnswer", atStart("return true")},
			{bug.LeaveFounder, "Joiner.mustGiveUp", after("founder :=", "if jn.roster.IsDead(founder.Node) { return true }")},
		},
		"internal/machine/membership/layouts":  layoutChangeEdits(),
		"internal/machine/membership/operator": operatorEdits(),
		"internal/machine/membership/roster": {
			{bug.AcceptEarlierDisk, "Roster.Merge", skip("continue")},
			{bug.KeepEarlierDisk, "Roster.Obey", before("runs :=", "return false")},
		},
		"internal/machine/membership/topology": {
			{bug.ServeWithoutSites, "Topology.LacksDatacentre", before("return len(t.unheard)", "return false")},
			{bug.LeaveFilling, "Topology.FillsDatacentre", atStart("return false")},
			{bug.MixLines, "Topology.Diverges", atStart("return false")},
			{bug.RemoveKnownDisks, "Removes", condition("s.HasRemovedDatacentre(rec.HomeID)", "false")},
			{bug.AcceptRemoved, "Topology.IsRemoved", atStart("return false")},
			{bug.KeepRemovedDisk, "Topology.ObeyRemoval", atStart("return false, nil")},
		},
		"internal/machine/membership/upkeep": {
			{bug.AgreeWhileDown, "Upkeep.upgradeComplete", skip("if slices.ContainsFunc")},
			{bug.AdmitOnlyStable, "Upkeep.needsAdmission", atStart("return false")},
		},
		"internal/machine/membership/voting": {
			{bug.IgnoreOlderRemoval, "Voting.Learn", after("isRemoved :=", "isRemoved = false")},
			{bug.AdmitOwnDisk, "Voting.mayDecideWithoutVoters", atStart("return true")},
			{bug.MixDecisions, "Voting.isOfOwnDatacentre", atStart("return true")},
		},
	}
}

func diskAgeEdits() []edit {
	return []edit{
		{bug.RefillFromUnverified, "New", skip("d.replacesOld =")},
		{bug.TrustAnySeed, "Disk.JoinThrough", atStart("return")},
		{bug.ForgetSources, "Disk.WriteSources", atStart("return")},
		{bug.ProvisionalVouch, "Disk.HandleSources", condition("len(state.Sources) == 0", "true")},
		{bug.SetAsideKnownDisk, "Disk.AdvanceSources", atStart("removed = nil")},
		{bug.ServeOldDisk, "Disk.needsConfirmation", atStart("return false")},
		{bug.TrustClock, "Disk.needsConfirmation", atStart("if !d.old { return false }")},
		{bug.CountAllSites, "Disk.countConfirmations", skip("continue")},
		{bug.EmptyWitness, "Disk.noteVerified", atStart("d.hasWitness = true")},
		{bug.OverwriteProof, "Disk.keepsProof", atStart("if d.Confirmed { return false }")},
		{bug.ServeBeforeConfirmation, "Disk.Trusts", before("return d.Verified", "return true")},
		{bug.TrustUnverified, "Disk.Trusts", condition("d.Verified", "d.Verified || d.Confirmed")},
		{bug.GuardedYoungDisk, "Disk.HandleVoted", skip("d.Reverted = true")},
		{bug.GuardedVoteEarly, "Disk.advanceVotes", skip("if needsAnswers")},
	}
}

func layoutChangeEdits() []edit {
	return []edit{
		{bug.SkipDeadOwner, "Change.Needs", condition("c.Involves(n)", "false")},
		{bug.SkipBesideLostCopy, "Change.Needs", condition("c.LacksCopy()", "false")},
		{bug.MoveToDeadVoters, "Change.Needs", condition("c.keepsMajority()", "true")},
		{bug.SkipAtNewQuorums, "Change.moves", after("otherQuorums :=", "otherQuorums = false")},
		{bug.LeaveBesideUnfilled, "WaitsForFilled", atStart("return false")},
		{bug.SyncedByNumber, "Planner.AllSynced", before("hasCopied :=", "if rec.Synced.Number == l.Name().Number { continue }")},
		{bug.RetireAtOnce, "Planner.readsRetired", atStart("return true")},
		{bug.RetireBesideNewDisk, "Planner.filledAnswers", atStart("return l.ReadQuorum(pl.cfg.R)")},
		{bug.PlanAlone, "Planner.begin", skip("if !allowed")},
		{bug.PlanBehind, "Planner.isBehind", atStart("return false")},
		{bug.StopWithKept, "Planner.UpdateSelf", after("keeps :=", "keeps = false")},
	}
}

func operatorEdits() []edit {
	return []edit{
		{bug.KeepEarlierVoter, "applier.removeDisk", skip("a.state = a.state.WithoutVoter")},
		{bug.WarnAtLastCopy, "applier.mayLose", condition("lost >= l.WriteQuorum(a.st.Quorums.W)", "lost >= l.OwnerCount()")},
		{bug.RemoveBesideUnfilled, "applier.isLost", skip("if m.Fill.IsFilling()")},
		{bug.CancelMoved, "applier.mayCancelLayout", after("readsMoved :=", "readsMoved = false")},
		{bug.RemovalsEnd, "applier.inheritDecisions", atStart("return")},
		{bug.StopWithKept, "applier.stop", condition("m.Fill.Kept != core.KeptNone", "false")},
		{bug.StopBesideUnfilled, "applier.isOnlyUnfilled", atStart("return true")},
		{bug.StopUncompared, "applier.hasCompared", atStart("return true")},
	}
}
