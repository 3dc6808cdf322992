package bugedit

import "github.com/dynamo-kv/dynamo/internal/testkit/bug"

func replicaEdits() packageEdits {
	return packageEdits{
		"internal/machine/forest": {
			{bug.TreeBeforeIngest, "Forest.BeginIngest", replace("pt.ingesting =", "pt.ingesting = false")},
			{bug.TreeOutlivesWrite, "Forest.Update", skip("f.removeSaved")},
			{bug.TreeOutlivesWrite, "Forest.Update", skip("f.logChange")},
			{bug.JournalOnlyLeaves, "Forest.logChange", before("b :=", "c.Offset = merkle.SpanAt(c.Offset, 0).First")},
			{bug.JournalOverwritten, "Forest.beginRecord", after("refreshed :=", "refreshed = true")},
			{bug.JournalOverwritten, "Forest.beginRecord", skip("f.refreshNext")},
			{bug.ReplayWholeLap, "Journals.Tree", after("from :=", "from.change = 0")},
		},
		"internal/machine/replica": {
			// Writes.
			{bug.ContinueEpoch, "Replica.epochFor", after("isOfThisStart :=", "isOfThisStart = isOfThisStart || !rec.epoch.IsZero()")},
			{bug.DeleteHalf, "Replica.applyWrite", after("nameLives(", coverHalf)},
			{bug.ForgetCounts, "Replica.applyWrite", skip("if known.HasCounts()")},
			{bug.OverwriteOwnDot, "Replica.applyWrite", replace("seen = set.Clock", "seen = others.With(dot)")},
			{bug.ContextCoversUnseen, "Replica.applyWrite", replace("seen = context", "seen = set.Clock")},
			{bug.EqualDots, "mintVersion", atStart(dotFromContext)},
			{bug.ContextNotJoined, "mintVersion", atStart(clockWithoutContext)},
			{bug.ChangeByWrongClock, "Replica.applyUpdate", skip("if distrustsClock")},
			{bug.KeepEndedSiblings, "checkLimits", condition("unexpired > id.MaxSiblings", "true")},
			{bug.LimitRemovals, "overfillsClock", skip("if !adds(w)")},
			{bug.LimitUsedEntries, "overfillsClock", condition("w.Update == nil", "true")},
			{bug.KeepEndedSiblings, "withFewExpired", atStart("return set")},
			{bug.RemoveEndedAtOnce, "withFewExpired", condition("len(set.Versions) <= keptExpired", "false")},
			{bug.RemoveEndedAtOnce, "withFewExpired", skip("if expired <=")},
			{bug.RepeatReplaced, "Replica.findEarlier", skip("minted.replaced =")},
			{bug.RepeatWithoutDot, "repeatedContext", skip("if minted.replaced")},
			{bug.CompareOnlyRead, "Replica.applyTransaction", after("if found == nil", "found = types.SnapshotOf(w.Known, w.Wall)")},
			{bug.IgnoreExpected, "Replica.applyTransaction", skip("if changedSinceRead")},
			{bug.SkipUnforeseen, "transaction.senderForesees", before("return t.typ", "return true")},
			{bug.ExpireBetweenSteps, "transaction.expiryOf", before("return max(", "return s.Expires")},

			// Records and hints.
			{bug.ReadUndurable, "Replica.readRecord", before("return rec", "batch = 0")},
			{bug.DifferenceUnchecked, "Replica.Complete", condition("core.DigestOf(whole) == digest", "true")},
			{bug.NoopAtOnce, "Replica.merge", before("return batch, 0", "batch = 0")},
			{bug.EpochFromMerge, "Replica.merge", before("rec.set = merged", epochFromClock("rec"))},
			{bug.TreeSkipsApply, "Replica.merge", replace("r.put(", "rec.hash = record{}.hash; rec.due = nil; r.store.put(dataKey, rec, out)")},
			{bug.SkipFsyncWait, "Replica.pendingBatch", atStart("return 0")},
			{bug.PruneKeepsActor, "Replica.putShortened", skip("if lostOwnEntry")},
			{bug.StoreWhenFull, "space.has", atStart("return true")},
			{bug.RemoveEndedHints, "Replica.dropExpired", before("r.putHint(", "after.owners = nil")},
			{bug.DropWithoutMark, "Replica.dropExpired", before("invariant.Check(", clearDropMarks)},
			{bug.EpochFromMerge, "Replica.Hint", before("after.set = merged", epochFromClock("after"))},
			{bug.StaleHintAck, "Replica.storedHint", condition("set.Stores(required)", "true")},
			{bug.HintsExpire, "Replica.ExpireMarkers", skip("if !o.Expired")},
			{bug.HintsExpire, "Replica.ExpireMarkers", after("o.Since = 0", "o.Data = false")},
			{bug.TwoHintRecords, "Replica.reduceHint", after("after.owners =", "after.set = version.Siblings{}")},
			{bug.DropNewWrites, "CarryOver", atStart("return nil")},
			{bug.CarryOwnVersions, "CarryOver", before("if types.IsMintedIn", keepOwnVersions)},
			{bug.CarryWithoutIndex, "appendCarriedHint", skip("if core.IsRowRecord")},
			{bug.IngestOverLocal, "Replica.isNew", skip("if found")},
			{bug.MissingOutlivesIngest, "Replica.ingest", skip("r.store.missing.remove")},

			// Rows and watchers.
			{bug.RangeWithoutHints, "Replica.updateOrder", before("p :=", "if core.IsHintKey(storeKey) { return }")},
			{bug.RangeWithoutTombstones, "Replica.listRows", after("batch = max", "if len(rec.set.Live()) == 0 { continue }")},
			{bug.CollectionsWithoutTombstones, "Replica.listCollections", before("item :=", "if len(rec.set.Live()) == 0 { continue }")},
			{bug.WatchBelowFloor, "arrivals.continues", skip("if belowFloor")},
			{bug.WatchAnyRun, "arrivals.continues", before("i :=", "return true")},
			{bug.StandbyGoesBack, "arrivals.resumes", before("reached :=", "return true")},
			{bug.WatchAfterLoss, "Replica.resetWatchers", before("r.useNumber", "return")},
			{bug.CompareWithoutEnds, "equalsSource", skip("if mayHaveDropped")},
			{bug.PrefixLogOverflows, "prefixLogs.note", skip("log.since =")},
			{bug.DeletesLookAlike, "watchedDigest", atStart("if len(set.Live()) == 0 { return 0 }")},
		},
	}
}

// The code of the edits that are too long for the table.
const (
	coverHalf = "if w.Write.Tombstone && known.CountParts() > 1 { context = version.DotsOf(known.Versions[:len(known.Versions)/2]) }"

	dotFromContext = "fresh, dot := version.Siblings{Clock: context}.Put(version.Clock{}, a, w); " +
		"if merged, err := version.Merge(set, fresh); err == nil { fresh = merged }; " +
		"return fresh, dot"

	clockWithoutContext = "after, dot := set.Put(context, a, w); " +
		"return version.Siblings{Clock: set.Clock.With(dot), Versions: after.Versions}, dot"

	clearDropMarks = "for i := range after.set.Versions { v := &after.set.Versions[i]; v.Dropped = false; v.Expires = 0 }"

	keepOwnVersions = "isOlder := func(v version.Version) bool { return v.Dot.Actor.Epoch.Start != start }; " +
		"item.Set = version.Siblings{Clock: item.Set.Clock, Versions: slices.DeleteFunc(item.Set.Versions, isOlder)}"
)

// epochFromClock returns code that gives a record without an epoch the last epoch of this start in the merged clock.
func epochFromClock(record string) string {
	return "if epoch := &" + record + ".epoch; epoch.IsZero() { for _, d := range merged.Clock.Vector() { " +
		"if d.Actor.Node == r.config.Self && d.Actor.Epoch.Start == r.config.Start { *epoch = d.Actor.Epoch } } }"
}
