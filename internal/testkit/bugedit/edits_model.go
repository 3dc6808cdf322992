package bugedit

import "github.com/dynamo-kv/dynamo/internal/testkit/bug"

func modelEdits() packageEdits {
	return packageEdits{
		"internal/model/types": {
			{bug.OrderEarly, "nextGeneration", condition("ordered", "true")},
			{bug.AbsorbEach, "tally.absorb", before("return c.generation", "return !t.isOpen(&c, s, clock)")},
			{bug.AbsorbUnordered, "tally.absorb", before("return c.generation", "if c.generation+1 == lowest { return !t.isOpen(&c, s, clock) }")},
			{bug.DropHiddenType, "content.read", before("continue", "c.rest = append(c.rest, v)")},
			{bug.VoidOtherLives, "tally.isVoid", condition("t.isIn(s.life, a)", "true")},
			{bug.CountAbsorbedTwice, "latest", skip("if hasAbsorbedSince")},
			{bug.ContinueShare, "writer.add", before("return share{", "if len(own) == 1 { return share{amount: amount{actor: actor, sum: own[0].sum + delta}} }")},
			{bug.ShareChangesLife, "writer.replacesShare", condition("life == w.life", "true")},
			{bug.ContinueOlderShare, "field.isLatest", atStart("return true")},
			{bug.ExcerptWithoutExpiry, "Index.Excerpt", after("found :=", "found = slices.DeleteFunc(found, func(v *version.Version) bool { return v.Kind == version.Expiry })")},
			{bug.EvictDeletes, "Result.evict", skip("if recordsDeletes")},
			{bug.EvictDeletes, "cancelsOthers", atStart("return false")},
			{bug.OneLife, "writer.chooseLife", atStart("return 0")},
			{bug.TrustUncomparedClock, "writer.spares", atStart("return false")},
			{bug.EndWritesAgain, "expire", condition("!s.Lives", "true")},
			{bug.TrimVolatile, "trim", skip("if !durable.Covers")},
			{bug.TrimOthers, "trimRemnant", condition("a.actor == actor", "true")},
			{bug.CarryOldAmounts, "IsMintedIn", skip("if slices.ContainsFunc")},
			{bug.ChangeDropsTTL, "Update.Apply", skip("if withTTL")},
			{bug.RemovalSkipsHidden, "writer.change", after("isHidden :=", "isHidden = false")},
		},
		"internal/model/expiry": {
			{bug.JoinEmptied, "View.WasEmptied", atStart("return false")},
			{bug.FreshLifeAlone, "collect", skip("joinFreshLives")},
			{bug.NoLinks, "View.Links", atStart("return nil, nil")},
			{bug.ReplaceEnds, "KeepExpiries", atStart("return set")},
			{bug.LivesExpireAlone, "collect", skip("if k.Hides")},
			{bug.BornAfterExpiry, "Life.began", atStart("return l.Born")},
			{bug.JoinPersisted, "Life.joins", skip("if wasPersisted")},
			{bug.JoinOnlyFirst, "firstGroup", after("hadExpired :=", "hadExpired = hadExpired || isPast(all[0].Expires, l.Born)")},
			{bug.YoungerExtendsOlder, "joinCounters", before("latest = max", "if overlapsOlder { all[i-1].Expires = l.Expires }")},
			{bug.DropHidden, "Key.KeepsData", atStart("return false")},
			{bug.EvictOldest, "Surplus", after("oldest :=", "if !unsure { oldest = 0 }")},
			{bug.IgnoreBirths, "Key.latestBirth", atStart("return 0")},
			{bug.ReplaceHidden, "View.IsHidden", atStart("return false")},
			{bug.RemovalSkipsHidden, "HasContent", atStart("return false")},
		},
		"internal/model/core": {
			{bug.TieDecidesExpiry, "Tie.AgreesOn", atStart("return !t.IsZero()")},
			{bug.TieAllowsShortTTL, "Tie.AllowsTTL", atStart("return !t.IsZero()")},
			{bug.CollectionsEarlierRow, "laterRow", after("aIsLater :=", "aIsLater = !aIsLater")},
			{bug.BeginLate, "Request.IsLate", atStart("if q.BeginBy != 0 { return false }")},
			{bug.IgnoreStandstill, "Request.IsLate", after("waited :=", "waited = false")},
			{bug.CollectionsWithoutIndex, "ListOptions.UsesRowIndex", condition("o.Collections", "false")},
			{bug.AcceptRemoved, "View.IsRemoved", atStart("return false")},
			{bug.ServeStrangers, "View.IsStranger", atStart("return false")},
		},
		"internal/model/decision": {
			{bug.ReuseSites, "Datacentre.ID", atStart("return dc.Name")},
			{bug.MoveReplacedPlan, "State.IsOpen", skip("if isCancelled")},
			{bug.DecideAlone, "Proposal.ByMajority", atStart("return true")},
		},
		"internal/model/version": {
			{bug.SummaryUnchecked, "History.Merge", after("explainsAll :=", "explainsAll = true")},
		},
		"internal/model/nodestatus": {
			{bug.ReadyWithoutGuarded, "lacksGuardedKeys", atStart("return false")},
			{bug.StopBesideUnfilled, "Doubt", condition("m.Status != core.Alive", "true")},
		},
	}
}
