package bugedit

import "github.com/dynamo-kv/dynamo/internal/testkit/bug"

func coordinatorEdits() packageEdits {
	return packageEdits{
		"internal/machine/coordinator": requestEdits(),
		"internal/machine/quorum": {
			{bug.SuccessBelowW, "Quorum.Count", after("t :=", "if q.Kind == Write { t.Need-- }")},
			{bug.CountFallbackTwice, "Quorum.countSpare", after("lacking :=", "n := min(t.Fallbacks, lacking); t.Yes += n; t.Fallbacks += n; t.No = max(0, t.No-n)")},
			{bug.CompareUnfilled, "Quorum.comparedSurplus", atStart("return 0")},
			{bug.CountUnfilled, "Quorum.readSurplus", atStart("return 0")},
			{bug.ReduceAtOnce, "Quorum.reduce", condition("q.AwaitsVotes() || q.mayAsk(l)", "false")},
		},
		"internal/machine/peercall": {
			{bug.IgnoreBreaker, "Caller.Open", atStart("return false")},
		},
	}
}

func requestEdits() []edit {
	return []edit{
		// Fallbacks and writes.
		{bug.StoreAnywhere, "Coordinator.holds", atStart("return true")},
		{bug.EarlierHintCounts, "request.askAsFallback", skip("r.repeatQuestions")},
		{bug.WriteWithoutVoters, "request.lacksConfirmedOwners", atStart("return false")},
		{bug.PullBesideOldVote, "Coordinator.MayCountOldVote", before("return slices.ContainsFunc", "return false")},
		{bug.MintSliceAgain, "writing.localWrite", skip("if minted :=")},
		{bug.NoMarkers, "writing.end", condition("len(missed) == 0", "true")},

		// Reads.
		{bug.ChangeUnseen, "request.lacksSeen", after("writeNeedsContent :=", "writeNeedsContent = false")},
		{bug.IgnoreSeen, "request.lacksSeen", atStart("return false")},
		{bug.AnswerBeforeRepair, "request.conclude", after("repairsFirst :=", "repairsFirst = false")},
		{bug.SkipByOwnCopy, "request.skipIfMissing", after("found :=", "found = r.found.own")},
		{bug.SkipRepeated, "request.skipIfMissing", skip("if r.repeat()")},
		{bug.SearchBesideKept, "searching.afterQuestion", skip("if s.kept")},
		{bug.SeekForgotten, "searching.afterQuestion", condition("s.question >= last", "false")},
		{bug.HintsLast, "lastQuestion", atStart("return 0")},
		{bug.SearchOnce, "lastQuestion", atStart("return 1")},
		{bug.ExcerptsUnchecked, "request.mustReadWhole", condition("r.found.hasDifferentExcerpts()", "false")},
		{bug.CollectionsEarly, "Coordinator.SubmitBulk", condition("q.ListsCollections()", "false")},

		// Clocks.
		{bug.TrustWrongClock, "Coordinator.clockCode", condition("state == core.ClockWrong", "false")},
		{bug.TrustUncomparedClock, "Coordinator.clockCode", after("awaitsComparison :=", "awaitsComparison = false")},
		{bug.ReadByWrongClock, "Coordinator.readClockCode", skip("if unexpiredHere !=")},

		// Shortcuts.
		{bug.CombineAnyContext, "Coordinator.countCombinable", skip("if !stored.Clock.Dominates")},
		{bug.CombineAnySign, "Coordinator.countCombinable", skip("if overflows")},
		{bug.CombineAnySign, "isAlike", after("sameSign :=", "sameSign = true")},
		{bug.TrustUnconfirmed, "request.isConfirmed", atStart("return true")},
		{bug.DifferenceWithoutDigest, "request.replicationOf", condition("r.c.view.Agreed < core.FormatDifferences", "r.c.view.Agreed < core.FormatDifferences || isLarge")},

		// Forwarded and repeated writes.
		{bug.AnyOwnerDecides, "request.earlierOwners", atStart("return nil")},
		{bug.ForwardTwice, "Coordinator.Forward", after("isAnswered :=", "isAnswered = false")},
		{bug.ForwardTwice, "Coordinator.Forward", after("isUnderWay :=", "isUnderWay = x.begun && m.Attempt <= x.refused")},
		{bug.CountAgain, "forwarding.counts", atStart("return false")},
		{bug.PassBusyOwner, "forwarding.settle", condition("r.refusals.overloaded", "false")},
		{bug.ExecuteWhileStopping, "Coordinator.isStopping", atStart("return false")},
		{bug.RefuseWhileFinishing, "Coordinator.postpone", atStart("return false")},
		{bug.RepeatUnasked, "request.route", condition("r.repeat() != core.NoRepeat", "false")},

		// Overwrites.
		{bug.OverwriteUnread, "request.mustRead", condition("o.Expires != 0", "false")},
		{bug.OverwriteOwnCopy, "writing.mayMiss", atStart("return false")},
		{bug.OverwriteReplaced, "writing.endComparison", skip("if !stands")},
		{bug.ShowFirstVersion, "request.findUnfinished", atStart("return version.Dot{}, false")},

		// Datacentres.
		{bug.RefuseForeignResult, "request.isStaleVote", skip("if r.calls.policy.executes")},
		{bug.VoteByOlderLayout, "request.isStaleVote", atStart("return false")},
		{bug.ReadEmptySite, "otherDatacentre.awaits", after("mayAsk :=", "mayAsk = false")},
		{bug.RelayAtOnce, "spreading.settle", before("if s.r.calls.isOpen()", "return s.answer(now, out)")},

		// Watches.
		{bug.ListFromOneOwner, "following.isStrict", atStart("return false")},
		{bug.ResumeTrustsCursor, "following.begin", skip("if r.Watch.Resumes")},
		{bug.StandbyNotReady, "readySource", skip("if !s.IsReady()")},
		{bug.KeepOtherSources, "newNextCursor", skip("s.Differs = union")},
		{bug.NoInterimCursor, "newNextCursor", skip("c.interim =")},
		{bug.OlderStatesAtOnce, "nextCursor.mustWithhold", atStart("return false")},
		{bug.UnknownStandby, "nextCursor.beginComparing", condition("c.watch.OnlyCurrent", "false")},
		{bug.StandbyTrustsSource, "standbyCheck.conclude", after("delivered :=", "delivered = true")},
		{bug.ChangeMeansNewer, "standbyCheck.conclude", after("sendsNoOlder :=", "sendsNoOlder = their.Number > s.Number")},
		{bug.StandbySkipsChange, "standbyCheck.passChanges", skip("through = min")},
	}
}
