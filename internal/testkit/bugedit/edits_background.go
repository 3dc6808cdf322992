package bugedit

import "github.com/dynamo-kv/dynamo/internal/testkit/bug"

func backgroundEdits() packageEdits {
	return packageEdits{
		"internal/machine/handoff": {
			{bug.HintsExpire, "sweeper.hasExpired", atStart("return true")},
			{bug.HintWithoutAck, "sweeper.sendHint", after("s.Send(", "s.local.RemoveHint(hint.key, hint.owner, hint.set, out)")},
			{bug.FillBesideKept, "pull.mustHold", atStart("return false")},
			{bug.LargeRowAsKey, "largeQueue.add", after("k.key =", "k.key = core.NewKey(k.key.Bytes())")},
			{bug.GrowWithoutCopy, "puller.wantedPull", after("nextOwner :=", "nextOwner = false")},
			{bug.StayWithoutCopy, "puller.mustCatchUp", atStart("return false")},
			{bug.ShrinkWithoutCopy, "puller.mustCatchUp", after("fewerSources :=", "fewerSources = false")},
			{bug.CursorAhead, "puller.askFirstSource", after("out.SendAfter(", saveCursorAhead)},
			{bug.SliceAckEarly, "restored.storeNext", after("if refused", "if !s.hasMore() { s.endTurn(now, out) }")},
			{bug.OldSlice, "restored.checkAfterWait", skip("return core.RefusedExpired")},
			{bug.SliceOldLayout, "restored.checkAfterWait", skip("return core.RefusedStale")},
			{bug.HintToFormerOwner, "router.receivers", after("all :=", "all = []id.Node{owner}")},
			{bug.PassToFewer, "router.successorCount", atStart("return 1")},
			{bug.CursorBeforeIngest, "pull.storeNext", after("if isWanted", "if len(out.Ingest) > 0 && len(p.slice.copies) == 0 { p.moveCursor(out) }")},
			{bug.OldSlice, "pull.storeSome", skip("if now.Mono >= s.expires")},
			{bug.SkipNextOwners, "pull.addNextOwners", atStart("return")},
			{bug.SkipOtherSite, "pull.addOtherDatacentres", atStart("return")},
			{bug.FillUnadmitted, "pull.awaitsAdmission", atStart("return false")},
			{bug.SkipUnfilled, "pull.needs", replace("return true", "return !p.isFilling(s.node)")},
			{bug.SkipHints, "pull.needsHints", atStart("return false")},
			{bug.SkipDeadHints, "pull.needsHints", after("oldVotesCount :=", "oldVotesCount = false")},
			{bug.SkipDeadHints, "pull.needsHints", after("lost :=", "lost = false")},
			{bug.ReplaceRefill, "pull.replacesRefill", atStart("return false")},
			{bug.PullFromOne, "pull.hasEnoughFilled", before("return filled", "if filled > 0 { return true }")},
			{bug.UnfilledSource, "pull.countFilled", skip("if s.unfilled")},
		},
		"internal/machine/removal": {
			{bug.NoRemovalCredit, "budget.hasCredit", atStart("return false")},
			{bug.PruneBesideLostShare, "holders.comparedDigest", skip("if isEndedShare")},
			{bug.AcceptAnyTrack, "round.acceptTrack", skip("if m.Serial != a.serial")},
			{bug.ReapWithoutSilent, "Remover.retry", before("rm.block(", "t.Acked = true; continue")},
			{bug.ReapWithoutSilent, "Remover.beginRound", condition("rm.sender.IsDown(a.node)", "false")},
			{bug.DropAtEnd, "keptFor", atStart("return 0")},
			{bug.ReleaseUnaware, "Remover.holdersOf", skip("if rm.view.LimitsFallbacks()")},
			{bug.ReapWithoutOthers, "Remover.participantsOf", after("owner :=", "if !owner { continue }")},
			{bug.ReleaseAtOnce, "Remover.isReleased", before("return p.released", "return true")},
			{bug.ReleasesInMinority, "Remover.watchMajority", condition("rm.view.KnowsHolders()", "true")},
			{bug.RemoveLivesUncompared, "oldLives.confirm", atStart("return k.addDigest(c.Key, c.Digest)")},
			{bug.ForgetByOneClock, "Remover.expiredBy", atStart("return 1<<63 - 1")},
			{bug.ReapUncompared, "round.includes", condition("!found", "!found && r.phase != removing")},
			{bug.ReleaseEarly, "Remover.advance", before("r.beginScan(comparing)", "rm.release(r, out)")},
			{bug.ReapEarly, "Remover.wait", before("rm.suspend(", "r.beginScan(removing); return")},
			{bug.SecondRoundAtOnce, "Remover.wait", skip("rm.suspend(")},
			{bug.ReapUnfilled, "Remover.mayRegainVersions", after("refills :=", "refills = false")},
			{bug.ReapBesideKept, "Remover.mayRegainVersions", after("keeps :=", "keeps = false")},
			{bug.ReapUnverified, "Remover.mayRegainVersions", condition("!rm.view.MayRemoveTombstones()", "false")},
			{bug.RepeatClearsTrack, "Remover.track", atStart("if !m.Collect && k != nil { k.changed.bits = nil }")},
			{bug.ReapVolatile, "Remover.confirm", before("return answer", "batch = 0")},
			{bug.ChangesUntracked, "Tracker.Changed", after("t.earn(", "return")},
		},
		"internal/machine/antientropy": {
			{bug.LocateUnchecked, "walk.compareCell", before("w.spans = append(w.spans, cell)", "cell = merkle.Span{First: offset, Last: offset}")},
			{bug.RepairOneWay, "AntiEntropy.fetched", skip("if peerHasMore")},
			{bug.CountPartialExchange, "AntiEntropy.notSent", atStart("return")},
		},
	}
}

// saveCursorAhead stores the source that a pull has just asked as read to its end.
const saveCursorAhead = "if !m.Hints { ahead := *p; " +
	"ahead.sources = append([]source{{node: from.node, kind: from.kind, done: true}}, p.sources[1:]...); " +
	"ahead.saveCursors(out) }"
