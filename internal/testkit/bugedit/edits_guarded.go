package bugedit

import "github.com/dynamo-kv/dynamo/internal/testkit/bug"

func guardedEdits() packageEdits {
	return packageEdits{
		"internal/machine/guarded": {
			{bug.SalvageOldOwners, "copier.sourceGroups", skip("if g.Forced")},
			// Owners.
			{bug.GuardedOldRounds, "Machine.compareGuard", condition("order < 0", "false")},
			{bug.GuardedOldRecords, "Machine.tenure", skip("if becomesOwner")},
			{bug.GuardedSameBallot, "vote.mayPromise", atStart("return q.Last >= v.highest()")},
			{bug.GuardedVolatilePromise, "Machine.prepare", skip("v.batch =")},
			{bug.GuardedVolatileValue, "Machine.accept", after("batch :=", "batch = 0")},
			{bug.GuardedAgeAnew, "Machine.store", before("*r = record", "age = 0")},
			{bug.GuardedErasePromise, "Machine.keepPromise", atStart("return")},
			{bug.GuardedEraseEarly, "erasure.settle", skip("if !allAccepted")},

			// Copies.
			{bug.GuardedStayUncopied, "copier.restart", after("if !g.Copies", "if g.Live[0].Owns(m.disk(), p) { continue }")},
			{bug.GuardedOneSource, "copier.hasEnoughAnswers", after("needed :=", "needed = 1")},
			{bug.GuardedCopyRefused, "copier.store", after("isNeeded :=", "isNeeded = isNeeded && s.Ballot >= v.promised")},
			{bug.GuardedCopyDecides, "copier.mayBeOutbid", atStart("return false")},

			// Rounds, requests and lists.
			{bug.GuardedOneGroup, "poll.majority", after("live :=", "live = live[:1]")},
			{bug.GuardedLowBallot, "Machine.firstBallot", atStart("return core.FirstBallot(1)")},
			{bug.GuardedForgetPromise, "Machine.notePromise", atStart("return")},
			{bug.GuardedReadUndecided, "rounds.endRead", skip("if !r.majority")},
			{bug.GuardedRepeat, "state.write", skip("return from.outcomes[i]")},
			{bug.GuardedLossUnstored, "state.write", after("if s.tryWrite", "if done.version == 0 { return done.result() }")},
			{bug.GuardedLateWrite, "Machine.proposeFor", skip("p.deadline = min")},
			{bug.GuardedAnswerEarly, "request.fail", skip("if w.until >")},
			{bug.GuardedListUndecided, "listing.needsDecision", atStart("return false")},
			{bug.GuardedListVolatile, "Machine.scannedBatch", atStart("return 0")},

			// Expiry.
			{bug.GuardedEndUnstored, "rounds.endRead", replace("if r.agreesOnExpiry", "if r.agreesOnExpiry(now) { r.succeed(now, new(core.GuardedValue), out); return }")},
			{bug.GuardedWallTTL, "Machine.dropTTL", skip("if m.view.Agreed")},
			{bug.GuardedWrongClock, "rounds.decode", condition("r.next.needsWallClock()", "false")},
			{bug.GuardedOneAge, "rounds.agreesOnExpiry", condition("r.majority(agrees)", "true")},
			{bug.GuardedExpiryOverwrites, "request.writeAgain", after("w :=", "if v.Version != 0 { w.If = core.IfExists }")},

			// Transactions.
			{bug.HeldValueExpires, "rounds.agreesOnExpiry", skip("if r.next.hold")},
			{bug.MissingWithoutStamp, "state.deriveStamp", atStart("if !s.value.Exists() { s.stamp = 0; return }")},
			{bug.AbortKeepsStamp, "state.abort", atStart("return")},
			{bug.AbortErased, "state.abort", skip("s.aborted =")},
			{bug.LargeBeforeFormat, "formatOf", condition("step.Large", "false")},
			{bug.ReceiptUndecided, "onSuccess", condition("a.Code == core.CodeOK", "true")},

			// Evictions.
			{bug.CacheEvictsNewer, "state.evict", skip("if s.value.Version")},
			{bug.CacheEvictsHeld, "state.evict", skip("if s.hold")},
			{bug.CacheKeepsStamp, "state.evict", atStart("stamp = s.stamp")},
			{bug.CacheEvictsBehind, "evictor.isIdle", atStart("return !e.needsMore()")},
			{bug.CacheEvictsLocally, "evictor.begin", before("ev :=", "m.noteCacheWrite(now, v.key, own.state, &record{since: own.since}, out); m.records.put(v.key.Data(), nil, out); return 0")},
		},
		"internal/server/redis/batch": {
			{bug.ReceiptDroppedEarly, "Across.Finish", skip("a.cleanUpFailed =")},
			{bug.RerunAfterUnknown, "Across.giveUp", after("a.enter(ended)", "return 0")},
			{bug.SharedCommitRerun, "Across.giveUp", after("a.enter(ended)", "return q.failJobsWith(now, failedKeys, r)")},
			{bug.FirstKeysChecked, "Across.proceed", atStart("if q.attempt.phase == checking { q.attempt.remaining = nil }")},
			{bug.FailedInstallForgotten, "Across.Finish", atStart("q.attempt.cleanUpFailed = false")},
			{bug.CommitAnyTime, "attempt.request", skip("q.Guarded.Until =")},
			{bug.ReadKeysNotHeld, "attempt.step", atStart("if a.phase == holding && !a.writes(i) { return s }")},
			{bug.ReadKeysNotHeld, "attempt.noteHolds", condition("results[n].Outcome != core.NotWritten", "true")},
		},
	}
}
