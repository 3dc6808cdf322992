//go:build simbugs

package sim_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// seeded is a bug and the checkers that must find it. Each must do so within the first budget
// seeds, which have an hour each.
type seeded struct {
	bug        bug.Bug
	budget     uint64
	checkers   []string
	firstSeeds []uint64 // seeds below the budget that have found it, to be tried first
}

// TestSeededBugs proves that the checkers find mistakes.
func TestSeededBugs(t *testing.T) {
	t.Cleanup(func() { bug.Set(bug.None) })
	list := []seeded{
		{bug.EqualDots, 5, []string{"equal dots", "strict quorum"}, nil},
		{bug.SkipFsyncWait, 40, []string{"lost write"}, []uint64{3}},
		{bug.SuccessBelowW, 20, []string{"strict quorum"}, []uint64{1}},
		{bug.ContextCoversUnseen, 10, []string{"context", "lost write"}, nil},
		{bug.GrowWithoutCopy, 40, []string{"strict quorum"}, []uint64{3}},
		{bug.NeverSuspect, 5, []string{"failure detection"}, []uint64{2}},
		{bug.TreeSkipsApply, 5, []string{"trees"}, nil},
		{bug.TreeOutlivesWrite, 5, []string{"trees"}, nil},
		{bug.JournalOverwritten, 5, []string{"trees"}, nil},
		{bug.ReplayWholeLap, 5, []string{"trees"}, nil},
		{bug.DigestUnchecked, 40, []string{"strict quorum", "blocking reads"}, []uint64{0, 1}},
		{bug.IngestOverLocal, 20, []string{"ingest"}, []uint64{2}},
		{bug.JournalOnlyLeaves, 5, []string{"trees"}, []uint64{1}},
		{bug.RepairOneWay, 150, []string{"convergence"}, []uint64{1}},
		{bug.StaleHintAck, 20, []string{"hints"}, nil},
		{bug.CountFallbackTwice, 40, []string{"durable"}, []uint64{2}},
		{bug.HintWithoutAck, 80, []string{"hints", "lost write", "convergence"}, []uint64{3, 7}},
		{bug.HintsExpire, 20, []string{"hints", "lost write"}, []uint64{2, 3}},
		{bug.TwoHintRecords, 40, []string{"equal dots"}, []uint64{25}},
		{bug.AnswerBeforeRepair, 40, []string{"blocking reads"}, []uint64{1}},
		{bug.ReapEarly, 40, []string{"resurrection"}, []uint64{6}},
		{bug.ContinueEpoch, 20, []string{"equal dots"}, []uint64{3}},
		{bug.NoopAtOnce, 10, []string{"durable"}, nil},
		{bug.ContextNotJoined, 20, []string{"false sibling"}, []uint64{8}},
		{bug.ReadUndurable, 20, []string{"durable"}, []uint64{2}},
		{bug.ForwardTwice, 20, []string{"minted twice"}, []uint64{3}},
		{bug.StoreWhenFull, 5, []string{"space"}, nil},
		{bug.IgnoreBreaker, 5, []string{"breaker"}, nil},
		{bug.NeverClose, 10, []string{"breaker"}, []uint64{1}},
		{bug.DropWithoutMark, 10, []string{"equal dots"}, nil},
		{bug.RemoveEndedHints, 20, []string{"hints"}, []uint64{3}},
		{bug.ForgetByOneClock, 40, []string{"forgetting"}, []uint64{1}},
		{bug.ReduceAtOnce, 10, []string{"reduced quorum"}, []uint64{5}},
		{bug.IgnoreSeen, 10, []string{"session"}, []uint64{6}},
		{bug.ForgetCounts, 80, []string{"types"}, []uint64{5}},
		{bug.ContinueShare, 120, []string{"types"}, []uint64{61}},
		{bug.CountAgain, 20, []string{"minted twice"}, []uint64{3}},
		{bug.BeginLate, 20, []string{"late"}, []uint64{3}},
		{bug.ShowFirstVersion, 100, []string{"first version"}, []uint64{27}},
		{bug.EndWritesAgain, 60, []string{"not lost"}, []uint64{4}},
		{bug.ChangeDropsTTL, 60, []string{"stays gone"}, []uint64{1}},
		{bug.RepeatWithoutDot, 20, []string{"reply"}, []uint64{3}},
		{bug.DeleteHalf, 20, []string{"types"}, nil},
		{bug.TrustUnconfirmed, 40, []string{"durable"}, []uint64{4}},
		{bug.DifferenceWithoutDigest, 60, []string{"durable"}, []uint64{29}},
	}
	guarded, swaps := guardedBugs(), swapBugs()
	damage := []seeded{{bug.DiscardKeepsVote, 10, []string{"damaged disk"}, []uint64{1}}}
	restores := []seeded{{bug.SliceAckEarly, 40, []string{"durable"}, []uint64{4}}, {bug.MintSliceAgain, 40, []string{"minted twice"}, []uint64{3}}}
	shutdowns := []seeded{{bug.StopAtOnce, 40, []string{"availability"}, nil}}
	rows := rowBugs()
	// Random runs seldom find these bugs. They have scenarios instead, which
	// its safety rule names.
	scenarios := []bug.Bug{
		bug.EpochFromMerge, bug.PruneKeepsActor, bug.OverwriteOwnDot, bug.LocateUnchecked,
		bug.PullFromOne, bug.IgnoreStamp, bug.RetireAtOnce, bug.SyncedByNumber,
		bug.ReapWithoutOthers, bug.ReapWithoutSilent, bug.OverwriteOwnCopy, // less than one run in a hundred finds them
		bug.ReapVolatile, bug.SecondRoundAtOnce, bug.ChangesUntracked, bug.OldMessages,
		bug.RepeatClearsTrack, bug.AcceptAnyTrack, bug.ReapUncompared, bug.ReleaseAtOnce, bug.NoRemovalCredit, bug.PruneBesideLostShare,
		bug.StoreAnywhere, bug.ReleaseEarly, bug.ReleasesInMinority, bug.ReleaseUnaware, bug.CarryFormerHolder,
		bug.PassToFewer, bug.PlanAlone, bug.PlanBehind, bug.MoveReplacedPlan,
		bug.SkipDeadOwner, bug.SkipAtNewQuorums, bug.SkipBesideLostCopy, bug.MoveToDeadVoters, bug.ReplaceRefill, bug.HintToFormerOwner,
		bug.ServeOldDisk, bug.ServeBeforeConfirmation, bug.TrustClock, bug.DropNewWrites,
		bug.CarryOwnVersions, bug.OverwriteProof, bug.TrustUnverified, bug.EmptyWitness, bug.RefillFromUnverified, bug.ReapUnverified,
		bug.TrustAnySeed, bug.ForgetSources, bug.ProvisionalVouch, bug.AcceptRemovedSource, bug.IgnoreOlderRemoval, bug.SetAsideKnownDisk,
		bug.SalvageOldOwners, bug.MemoryWaits, bug.RecoverWithoutSeeds, bug.RecoverWithDisks, bug.ReadyWithoutGuarded,
		bug.ServeForming, bug.LeaveFounder, bug.AcceptRemoved, bug.KeepRemovedDisk, bug.DecideAlone,
		bug.AdmitOnlyStable, bug.MixLines, bug.RetireBesideNewDisk, bug.WriteWithoutVoters,
		bug.KeepEarlierVoter, bug.KeepEarlierDisk, bug.AcceptEarlierDisk, bug.WarnAtLastCopy, bug.CancelMoved, bug.StayWithoutCopy,
		bug.TrustUncomparedClock, bug.ChangeByWrongClock, bug.ReadByWrongClock,
		bug.OneLife, bug.ReplaceEnds, bug.RemoveEndedAtOnce,
		bug.ReplaceHidden, bug.DropHidden, bug.RemovalSkipsHidden, bug.VoidOtherLives, bug.ShareChangesLife, bug.ContinueOlderShare,
		bug.EvictOldest, bug.EvictDeletes, bug.LivesExpireAlone, bug.JoinOnlyFirst, bug.NoLinks, bug.YoungerExtendsOlder,
		bug.JoinPersisted, bug.JoinEmptied, bug.FreshLifeAlone, bug.IgnoreBirths, bug.BornAfterExpiry, bug.RemoveLivesUncompared,
		bug.DropAtEnd, bug.KeepEndedSiblings, bug.OverwriteUnread,
		bug.TrustWrongClock, bug.AgreeWithoutDead, bug.AgreeWhileDown, bug.ServeOlder,
		bug.TieAllowsShortTTL, bug.TieDecidesExpiry, bug.TrustTiedClock,
		bug.NoMarkers, bug.EarlierHintCounts, bug.SeekForgotten, bug.HintsLast, bug.SearchOnce, bug.ChangeUnseen,
		bug.IgnoreStandstill, bug.RepeatReplaced, bug.RepeatUnasked, bug.OverwriteReplaced, bug.RefuseForeignResult,
		bug.RelayAtOnce, bug.CountAllSites, bug.MixDecisions,
		bug.BarrierTrustsMarkers, bug.BarrierPairsOwners, bug.CountPartialExchange, bug.BarrierSkipsHints, bug.BarrierSkipsSpread,
		bug.BarrierSkipsSync, bug.DrainSkipsDead, bug.DrainServes, bug.DrainSkipsRequests, bug.DrainOutlivesRestart,
		bug.MissingOutlivesIngest, bug.DifferenceUnchecked, bug.SkipByOwnCopy, bug.SkipRepeated, bug.CombineAnySign, bug.CombineAnyContext,
		bug.PassBusyOwner, bug.ExecuteWhileStopping, bug.RefuseWhileFinishing, bug.StopUnfinished, bug.StopWithoutLingering, bug.ExpireBetweenSteps, bug.SkipUnforeseen,
		bug.DropHiddenType, bug.CarryOldAmounts, bug.TrimOthers, bug.TrimVolatile,
		bug.AbsorbEach, bug.AbsorbUnordered, bug.CountAbsorbedTwice, bug.OrderEarly, bug.LimitUsedEntries, bug.LimitRemovals,
		bug.VoteByOlderLayout, bug.ServeWithoutSites, bug.LeaveFilling,
		bug.RemoveKnownDisks, bug.ReuseSites, bug.RemovalsEnd, bug.ServeStrangers,
		bug.ReadEmptySite, bug.FirstGuardOnDemand, bug.MoveByMistake,
		bug.CompareUnfilled, bug.UnfilledSource, bug.SkipUnfilled, bug.SkipOtherSite, bug.SkipHints, bug.SkipDeadHints,
		bug.PullBesideOldVote, bug.CursorAhead, bug.CursorBeforeIngest, bug.TreeBeforeIngest, bug.OldSlice, bug.SliceOldLayout, bug.ReapUnfilled, bug.StopUncompared, bug.RemoveBesideUnfilled,
		bug.LeaveBesideUnfilled, bug.ShrinkWithoutCopy, bug.SkipNextOwners, bug.DiscardFilled,
		bug.RemoveKeptEarly, bug.FillBesideKept, bug.ReapBesideKept, bug.StopWithKept, bug.ForgetKeptTombstone, bug.SearchBesideKept,
		bug.CollectionsEarlierRow, bug.CollectionsWithoutIndex, bug.CollectionsEarly,
		bug.RangeWithoutHints, bug.CarryWithoutIndex, bug.DiscardKeepsIndex, bug.WatchBelowFloor, bug.WatchAnyRun, bug.WatchAfterLoss,
		bug.StandbySkipsChange, bug.StandbyTrustsSource, bug.StandbyNotReady, bug.StandbyGoesBack, bug.ListFromOneOwner, bug.PrefixLogOverflows,
		bug.NoInterimCursor, bug.OlderStatesAtOnce, bug.ResumeTrustsCursor, bug.UnknownStandby, bug.ChangeMeansNewer, bug.DeletesLookAlike,
		bug.KeepOtherSources, bug.CompareWithoutEnds, bug.LargeRowAsKey,
		bug.SummaryUnchecked, bug.ExcerptWithoutExpiry, bug.ExcerptsUnchecked,
		bug.MissingWithoutStamp, bug.ReadKeysNotHeld, bug.AbortKeepsStamp, bug.ReceiptDroppedEarly, bug.HeldValueExpires,
		bug.RerunAfterUnknown, bug.AbortErased, bug.CommitAnyTime, bug.ReceiptUndecided,
		bug.SharedCommitRerun, bug.FirstKeysChecked, bug.FailedInstallForgotten, bug.LargeBeforeFormat,
		bug.GuardedVolatilePromise, bug.GuardedVolatileValue, bug.GuardedOneGroup, bug.GuardedOldRounds, bug.GuardedLowBallot,
		bug.GuardedOneSource, bug.GuardedCopyRefused, bug.GuardedStayUncopied, bug.GuardedOldRecords, bug.GuardedOldDisk, bug.GuardedWipedDisk,
		bug.GuardedErasePromise, bug.GuardedEraseEarly, bug.GuardedLossUnstored, bug.GuardedReadUndecided,
		bug.GuardedEndUnstored, bug.GuardedWrongClock, bug.GuardedYoungDisk, bug.GuardedVoteEarly, bug.GuardedWallTTL,
		bug.GuardedForgetPromise, bug.GuardedOneAge, bug.GuardedAgeAnew, bug.GuardedLateWrite, bug.GuardedAnswerEarly,
		bug.GuardedListVolatile, bug.GuardedCopyDecides,
		bug.CacheEvictsNewer, bug.CacheEvictsHeld, bug.CacheEvictsLocally, bug.CacheKeepsStamp, bug.CacheEvictsBehind,
	}
	source, err := os.ReadFile("../bug/bug.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, declared := range regexp.MustCompile(`= "(.+)"`).FindAllSubmatch(source, -1) {
		b := bug.Bug(declared[1])
		if !slices.Contains(scenarios, b) && !slices.ContainsFunc(slices.Concat(list, guarded, swaps, damage, restores, shutdowns, rows, transactionBugs(), absenteeBugs()), func(s seeded) bool { return s.bug == b }) {
			t.Errorf("the bug %v is in neither list", b)
		}
	}
	for _, s := range list {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, func(p *sim.Plan) *sim.Plan { return p })
		})
	}
	for _, s := range guarded {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, (*sim.Plan).WithGuarded)
		})
	}
	for _, s := range cacheBugs() {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, withCaches)
		})
	}
	for _, s := range damage {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, func(p *sim.Plan) *sim.Plan { return p.WithDamage().WithGuarded() })
		})
	}
	for _, s := range restores {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, (*sim.Plan).WithRestores)
		})
	}
	for _, s := range shutdowns {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, withForwardsToStopping)
		})
	}
	for _, s := range transactionBugs() {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, (*sim.Plan).WithTransactions)
		})
	}
	for _, s := range absenteeBugs() {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, (*sim.Plan).WithAbsentees)
		})
	}
	for _, s := range rows {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, (*sim.Plan).WithRows)
		})
	}
	for _, s := range swaps {
		t.Run(string(s.bug), func(t *testing.T) {
			bug.Set(s.bug)
			s.mustBeFound(t, (*sim.Plan).WithSwaps)
		})
	}
}

// transactionBugs returns the bugs that runs with transactions must find. They have scenarios, too.
func transactionBugs() []seeded {
	return []seeded{
		{bug.AnyOwnerDecides, 20, []string{"one winner"}, nil},
		{bug.IgnoreExpected, 20, []string{"condition"}, nil},
		{bug.CompareOnlyRead, 20, []string{"not lost"}, nil},
	}
}

// absenteeBugs returns the bugs that runs with absentees must find. They have scenarios, too.
func absenteeBugs() []seeded {
	return []seeded{
		{bug.AdmitOwnDisk, 40, []string{"strict quorum"}, []uint64{1}},
		{bug.FillUnadmitted, 40, []string{"strict quorum"}, []uint64{1}},
	}
}

// rowBugs returns the bugs that runs with rows must find.
func rowBugs() []seeded {
	return []seeded{
		{bug.RangeWithoutTombstones, 5, []string{"strict quorum"}, nil},
		{bug.CollectionsWithoutTombstones, 10, []string{"strict quorum"}, nil},
	}
}

// swapBugs returns the bugs that runs must find in which operators replace disks. They have scenarios, too.
func swapBugs() []seeded {
	return []seeded{
		{bug.JoinFilled, 20, []string{"strict quorum", "lost write"}, []uint64{4}},
		{bug.CountUnfilled, 40, []string{"strict quorum"}, []uint64{17}},
		{bug.StopBesideUnfilled, 20, []string{"lost write"}, []uint64{7}},
	}
}

// guardedBugs returns the bugs that runs with guarded keys must find.
func guardedBugs() []seeded {
	linearizable := []string{"linearizable"}
	return []seeded{
		{bug.GuardedSameBallot, 20, linearizable, []uint64{1}},
		{bug.GuardedNoCopy, 40, linearizable, []uint64{3}},
		{bug.GuardedListUndecided, 40, linearizable, []uint64{29}},
		{bug.GuardedRepeat, 20, linearizable, nil},
		{bug.GuardedExpiryOverwrites, 20, linearizable, []uint64{1}},
	}
}

// cacheBugs returns the bugs that runs with evictions must find. They have scenarios, too.
func cacheBugs() []seeded {
	return []seeded{
		{bug.CacheEvictsLocally, 20, []string{"linearizable"}, nil},
	}
}

// seeds returns the seeds in the order in which they are tried.
func (s seeded) seeds() []uint64 {
	all := slices.Clone(s.firstSeeds)
	for seed := range s.budget {
		if !slices.Contains(s.firstSeeds, seed) {
			all = append(all, seed)
		}
	}
	return all
}

func (s seeded) mustBeFound(t *testing.T, change func(*sim.Plan) *sim.Plan) {
	missing := slices.Clone(s.checkers)
	for _, seed := range s.seeds() {
		plan := change(sim.NewPlan(seed, time.Hour))
		plan.PrefetchTime = 0 // no seeded bug needs prefetches, and their delays would change which seeds find a bug
		plan.Rows, plan.StopAt = plan.Rows || sim.RowsInScenarios, missing
		if !strings.HasPrefix(string(s.bug), "large-") { // the same for indexes
			plan.LargeVersions = 0
		}
		r := sim.Run(plan, nil)
		missing = slices.DeleteFunc(missing, func(checker string) bool {
			i := slices.IndexFunc(r.Violations, func(v sim.Violation) bool { return v.Checker == checker })
			if i >= 0 {
				t.Logf("seed %d: %v", seed, r.Violations[i])
			}
			return i >= 0
		})
		if len(missing) == 0 {
			return
		}
	}
	t.Errorf("the bug %v was not found by %s within %d cluster-hours", s.bug, strings.Join(missing, ", "), s.budget)
}
