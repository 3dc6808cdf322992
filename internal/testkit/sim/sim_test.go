package sim_test

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// The flags of this package's tests.
var (
	seedFlag  = flag.Uint64("sim.seed", 1, "the seed of TestSeed, and the first seed of TestHours")
	onlyFlag  = flag.String("sim.only", "", "the numbers of the faults that TestSeed keeps, separated by commas; empty: all")
	traceFlag = flag.String("sim.trace", "", "the file to which TestSeed writes its trace as text")
	fromFlag  = flag.Duration("sim.from", 0, "the simulated time at which that text begins")
	untilFlag = flag.Duration("sim.until", 0, "the simulated time at which TestSeed ends; 0: it runs to the end")
	hoursFlag = flag.Int("sim.hours", 0, "the number of simulated hours of TestHours; 0: one hour, and only with the tag long")
	// A run adds the same number of nodes whatever its length, so short runs have more of them per hour.
	shrinkFlag = flag.Int("sim.shrink", 150, "the number of runs that look for the fewest faults of a failed run")
	lengthFlag = flag.Duration("sim.length", time.Hour, "the simulated time of each seed")
	// Otherwise only some seeds have these features.
	dividedFlag      = flag.Bool("sim.divided", false, "whether all clusters of TestSeed and TestHours have two datacentres")
	guardedFlag      = flag.Bool("sim.guarded", false, "whether all clusters of TestSeed and TestHours have guarded keys")
	cachesFlag       = flag.Bool("sim.caches", false, "whether all clusters of TestSeed and TestHours have guarded keys, and evict some")
	disruptionsFlag  = flag.Bool("sim.disruptions", false, "like -sim.guarded, and proposals trigger faults in all clusters that have only guarded keys")
	largeValuesFlag  = flag.Bool("sim.largevalues", false, "whether all clusters of TestSeed and TestHours have guarded keys, some with large values")
	swapsFlag        = flag.Bool("sim.swaps", false, "whether operators replace disks in all clusters of TestSeed and TestHours")
	bystandersFlag   = flag.Bool("sim.bystanders", false, "whether the bystanders of layout changes fail in all clusters of TestSeed and TestHours")
	absenteesFlag    = flag.Bool("sim.absentees", false, "whether new disks join through outdated members in all clusters of TestSeed and TestHours that allow it")
	restoresFlag     = flag.Bool("sim.restores", false, "whether clients restore keys in all clusters of TestSeed and TestHours")
	applicationsFlag = flag.Bool("sim.applications", false, "whether applications use all clusters of TestSeed and TestHours")
	transactionsFlag = flag.Bool("sim.transactions", false, "whether clients send transactions to all clusters of TestSeed and TestHours")
	fallbacksFlag    = flag.Bool("sim.fallbacks", false, "whether all clusters of TestSeed and TestHours that change layouts limit their fallbacks")
	upgradeFlag      = flag.Bool("sim.upgrade", false, "whether all clusters of TestSeed and TestHours that restart nodes are upgraded")
	shutdownsFlag    = flag.Bool("sim.shutdowns", false, "whether nodes stop in order in all clusters of TestSeed and TestHours that restart nodes")
	oldPairsFlag     = flag.Bool("sim.oldpairs", false, "whether pairs of nodes start from old disks in all clusters of TestSeed and TestHours that allow it")
	smallDisksFlag   = flag.Bool("sim.smalldisks", false, "whether clients fill small disks in all clusters of TestSeed and TestHours")
	damageFlag       = flag.Bool("sim.damage", false, "whether blocks are damaged in all clusters of TestSeed and TestHours that can copy them")
)

const (
	// defaultHours is the number of hours without -sim.hours. CI runs more with make sim-long.
	defaultHours = 1
	// enoughHours is the number of hours in which every kind of event must have happened.
	enoughHours = 20

	// rareHours is the number of hours in which events that need several lost disks, or rare settings, must have
	// happened too.
	rareHours = 300
)

// TestSeed runs one seed and prints a summary.
func TestSeed(t *testing.T) {
	if flag.Lookup("test.run").Value.String() == "" {
		long.Only(t) // TestHours has this seed too
	}
	plan := only(t, newPlan(*seedFlag), *onlyFlag)
	plan.Hashed = testing.Verbose() // a hunt does not need the hash, which takes time
	plan.TraceFrom, plan.TraceUntil = *fromFlag, *untilFlag
	var text io.Writer
	if *traceFlag != "" {
		f, err := os.Create(*traceFlag)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := f.Close(); err != nil {
				t.Error(err)
			}
		})
		text = f
	}
	r := sim.Run(plan, text)
	if plan.Hashed {
		t.Logf("%v\ntrace %016x\n%v", plan, r.TraceHash, &r.Stats)
	}
	check(t, r)
}

// newPlan returns the plan for a seed as the flags say.
func newPlan(seed uint64) *sim.Plan {
	plan := sim.NewPlan(seed, *lengthFlag)
	if *smallDisksFlag || core.Stream(seed, "sim/with-small-disks").IntN(25) == 0 && !asksForFeature() {
		return plan.WithSmallDisks()
	}
	if *dividedFlag {
		plan = sim.NewDividedPlan(seed, *lengthFlag)
	}
	if core.Stream(seed, "sim/with-bystanders").IntN(5) == 0 || *bystandersFlag {
		plan.WithBystanders() // first, because the other features depend on the numbers of nodes and partitions
	}
	if core.Stream(seed, "sim/with-absentees").IntN(4) == 0 && !*swapsFlag || *absenteesFlag {
		plan.WithAbsentees()
	}
	rng := core.Stream(seed, "sim/features")
	for _, feature := range []struct {
		always bool
		share  float64 // of the seeds that have it without the flag, beside those that NewPlan gives it
		add    func() *sim.Plan
	}{
		{*swapsFlag, 0, plan.WithSwaps},
		{*restoresFlag, 0.15, plan.WithRestores},
		{sim.RowsInScenarios, 0.15, plan.WithRows},
		{*damageFlag, 0, plan.WithDamage},
		{*guardedFlag || *cachesFlag || *disruptionsFlag || *largeValuesFlag, 0.15, plan.WithGuarded},
		{*applicationsFlag, 0.5, plan.WithApplications},
		{*upgradeFlag, 0.4, plan.WithUpgrade},
		{*fallbacksFlag, 0.25, plan.WithFallbackLimit},
		{*transactionsFlag, 0.3, plan.WithTransactions},
		{*shutdownsFlag, 0.5, plan.WithShutdowns},
		{*oldPairsFlag, 0.3, plan.WithOldPairs},
		{*cachesFlag, 0.5, plan.WithCaches},
		{*disruptionsFlag, 0.7, plan.WithDisruptions},
		{*largeValuesFlag, 0.5, plan.WithLargeValues},
		{*guardedFlag, 0.5, plan.WithCounts},
	} {
		if rng.Float64() < feature.share || feature.always {
			feature.add()
		}
	}
	return plan
}

// asksForFeature reports whether a flag asks for a feature in all seeds. Small disks exclude the other features.
func asksForFeature() (asks bool) {
	flag.Visit(func(f *flag.Flag) { asks = asks || strings.HasPrefix(f.Name, "sim.") && f.Value.String() == "true" })
	return asks
}

// only returns the plan with only the listed faults.
func only(t *testing.T, plan *sim.Plan, list string) *sim.Plan {
	t.Helper()
	if list == "" {
		return plan
	}
	var keep []int
	for part := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(part))
		if err != nil {
			t.Fatalf("-sim.only: %v; use the numbers of faults, separated by commas, such as 3,17", err)
		}
		keep = append(keep, n)
	}
	return plan.Without(func(i int) bool { return !slices.Contains(keep, i) })
}

// TestHours runs many seeds on all cores.
func TestHours(t *testing.T) {
	hours := *hoursFlag
	if hours == 0 {
		long.Only(t) // the quick tests run shorter random plans with runFeature
		hours = defaultHours
	}
	began := time.Now()
	reports := runAll(t, int(time.Duration(hours)*time.Hour / *lengthFlag))
	var total sim.Stats
	for _, r := range reports {
		total.Add(&r.Stats)
		if r.Failed() && t.Failed() {
			t.Errorf("%v\n  %v", r.Plan, r.Violations[0])
		} else {
			check(t, r)
		}
	}
	took := time.Since(began)
	t.Logf("\n%v  %-12s %v, %.1f cluster-hours a second on %d cores", &total, "real time", took.Round(time.Millisecond), total.Hours()/took.Seconds(), runtime.GOMAXPROCS(0))
	t.Logf("the plans leave out:%s", sim.Exclusions)
	if hours >= enoughHours && (*guardedFlag || *disruptionsFlag) {
		checkGuardedCoverage(t, &total.Guarded)
		if min(total.Reads.KeptWrites, total.Reads.KeptVersions) == 0 {
			t.Error("guarded keys had no writes or new versions without their data")
		}
	} else if hours >= enoughHours && !*smallDisksFlag {
		checkCoverage(t, &total)
	}
}

// runFeature checks some seeds with a feature, and returns the sum of their counts. The quick tests run one short seed.
func runFeature(t *testing.T, seeds uint64, with func(*sim.Plan) *sim.Plan) (total sim.Stats) {
	t.Helper()
	t.Parallel()
	for seed := range long.Or(seeds, 1) {
		r := sim.Run(with(sim.NewPlan(seed, long.Or(30*time.Minute, 10*time.Minute))), nil)
		check(t, r)
		total.Add(&r.Stats)
	}
	return total
}

// TestTransactions runs clusters whose clients send transactions, conditions and scripts.
func TestTransactions(t *testing.T) {
	long.Only(t)
	s := runFeature(t, 4, (*sim.Plan).WithTransactions).Transactions
	if min(s.Written, s.Skipped, s.Changed, s.AtFirstOwner) == 0 {
		t.Errorf("a kind of result has never occurred: %+v", s)
	}
}

// TestShutdowns runs clusters whose nodes stop in order while peers forward increments and transactions to them.
func TestShutdowns(t *testing.T) {
	long.Only(t)
	if s := runFeature(t, 6, withForwardsToStopping); s.Availability.ToStopping == 0 {
		t.Error("no write that was forwarded to a stopping node was judged")
	}
}

// withForwardsToStopping changes a plan so that nodes forward many writes, and have a quorum without a node that stops.
func withForwardsToStopping(p *sim.Plan) *sim.Plan {
	p.WithTransactions().WithShutdowns()
	p.N, p.R, p.W, p.FirstOwner = 3, 2, 2, true
	return p
}

// TestApplications runs clusters that applications use during an upgrade.
func TestApplications(t *testing.T) {
	s := runFeature(t, 2, func(p *sim.Plan) *sim.Plan { return p.WithApplications().WithUpgrade() })
	if s.Types.Modelled == 0 {
		t.Error("no answer was compared with the model")
	}
}

// TestAbsentees runs clusters whose new disks join through members that have been away.
func TestAbsentees(t *testing.T) {
	long.Only(t)
	if s := runFeature(t, 6, (*sim.Plan).WithAbsentees).Absentees; s.OutdatedJoins == 0 || s.VotersLost == 0 {
		t.Errorf("no new disk has been misled: %+v", s)
	}
}

// TestSmallDisks runs clusters whose disks fill by their bytes.
func TestSmallDisks(t *testing.T) {
	long.Only(t)
	if s := runFeature(t, 3, (*sim.Plan).WithSmallDisks).Space; s.Filled == 0 {
		t.Error("no disk was filled")
	}
}

// TestBystanders runs clusters whose layout changes end without members that are cut off or down.
func TestBystanders(t *testing.T) {
	long.Only(t)
	if s := runFeature(t, 6, (*sim.Plan).WithBystanders); s.Bystanders.Missed == 0 {
		t.Error("no bystander has missed a layout change")
	}
}

// runAll runs the seeds from the flag on. It logs failures at once, because check may need hours to find the smallest
// set of faults, and its progress after each 100 runs.
func runAll(t *testing.T, runs int) []*sim.Report {
	t.Helper()
	reports := make([]*sim.Report, runs)
	var wg sync.WaitGroup
	var begun, done atomic.Int64
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for i := begun.Add(1) - 1; i < int64(runs); i = begun.Add(1) - 1 {
				reports[i] = sim.Run(newPlan(*seedFlag+uint64(i)), nil)
				if reports[i].Failed() {
					t.Logf("%v\n  %v", reports[i].Plan, reports[i].Violations)
				}
				if n := done.Add(1); n%100 == 0 {
					t.Logf("%d of %d clusters simulated", n, runs)
				}
			}
		})
	}
	wg.Wait()
	return reports
}

// check reports a failed run: its seed, the violations, the smallest set of faults that causes
// one, and the commands to repeat it.
func check(t *testing.T, r *sim.Report) {
	t.Helper()
	if !r.Failed() {
		return
	}
	checker := r.Checkers()[0]
	shrunk := sim.Shrink(r.Plan, *shrinkFlag, func(p *sim.Plan) bool {
		return slices.Contains(sim.Run(p, nil).Checkers(), checker)
	})
	var b strings.Builder
	fmt.Fprintf(&b, "%v\n", r.Plan)
	for _, v := range r.Violations {
		fmt.Fprintf(&b, "  %v\n", v)
	}
	fmt.Fprintf(&b, "  %d of the %d faults are enough for [%s]:\n", len(shrunk.Faults), len(r.Plan.Faults), checker)
	numbers := make([]string, 0, len(shrunk.Faults))
	for _, f := range shrunk.Faults {
		fmt.Fprintf(&b, "    %v\n", f)
		numbers = append(numbers, strconv.Itoa(f.Number))
	}
	if slices.Equal(r.Plan.Faults, newPlan(r.Plan.Seed).Faults) { // other tests make their own plans
		b.WriteString("  replay: go test ./internal/testkit/sim -run TestSeed -v -sim.trace=trace.txt")
		flag.Visit(func(f *flag.Flag) {
			if strings.HasPrefix(f.Name, "sim.") && !slices.Contains([]string{"sim.seed", "sim.only", "sim.hours", "sim.trace"}, f.Name) {
				fmt.Fprintf(&b, " -%s=%v", f.Name, f.Value)
			}
		})
		fmt.Fprintf(&b, " -sim.seed=%d -sim.only=%s\n", r.Plan.Seed, cmp.Or(strings.Join(numbers, ","), "-1"))
	}
	t.Error(b.String())
}

// checkCoverage fails if some kind of event has not happened. Such runs would prove little.
func checkCoverage(t *testing.T, s *sim.Stats) {
	t.Helper()
	must := map[string]uint64{
		"gets": s.Operations[clientop.OpGet], "puts": s.Operations[clientop.OpPut], "deletes": s.Operations[clientop.OpDelete],
		"blind puts": s.Blind, "writes with a read's context": s.ByRead, "writes with a write's context": s.ByPut,
		"overwrites": s.Overwrites, "retries": s.Retries, "gets with siblings": s.Siblings,
		"writes with several mints": s.MintedTwice, "lost replies": s.RepliesLost, "spans": s.Spans,
		"keys removed during faults": s.RemovedKeysUnderFaults, "keys written again after they were removed": s.Recreated,
		"clock entries removed": s.RemovedEntries, "removed clock entries of keys in use": s.RemovedEntriesInUse, "cancelled rounds": s.Cancelled,
		"restarts": s.Restarts, "layout changes": s.LayoutChanges, "nodes that joined": s.Joined,
		"nodes added during faults": s.NodesAddedUnderFault, "faults during layout changes": s.FaultsInLayoutChange,
		"crashes": s.Disk.Crashes, "dropped unsynced batches": s.Disk.Dropped, "kept unsynced batches": s.Disk.Survived,
		"torn tails": s.Disk.Torn, "lost messages": s.Network.Lost, "cut messages": s.Network.Cut,
		"duplicated messages": s.Network.Duplicated, "delayed messages": s.Network.Delayed,
		"suspected peers": s.Suspected, "dead peers that were down": s.DeadAndDown, "dead peers that were up": s.DeadButUp,
		"peers that were alive again": s.AliveAgain, "detected long failures": s.Detected,
		"exchanges of anti-entropy": s.Trees.Exchanges, "partitions that differed": s.Trees.Differing, "keys repaired": s.Trees.Repaired,
		"trees built": s.Trees.Built, "trees saved": s.Trees.Saved, "trees loaded": s.Trees.Loaded,
		"ingests": s.Ingests.Begun, "ingests that a shard waited for": s.Ingests.Awaited,
		"refused messages": s.Network.Refused, "messages to stopped nodes": s.Network.ToStopped,
		"hints stored": s.Hints.Stored, "markers": s.Hints.Marked, "hints removed": s.Hints.Removed,
		"hints refused at the limit": s.Hints.Refused, "versions minted into hints": s.Hints.Minted,
		"sets refused by full nodes": s.Space.Refused, "writes refused because nodes were full": s.Space.NotWritten,
		"deletes on full nodes":          s.Space.Shrunk,
		"writes with votes of fallbacks": s.Fallbacks.Writes, "reads with votes of fallbacks": s.Fallbacks.Reads,
		"read repairs": s.Repairs.Sent, "read repairs of the own copy": s.Repairs.Own, "read repairs dropped": s.Repairs.Dropped,
		"writes with a reduced quorum":           s.Reduced.Writes,
		"reads with a quorum in each datacentre": s.Each.Reads, "writes with a quorum in each datacentre": s.Each.Writes,
		"gets that covered what their client had seen": s.Sessions.Found, "stale gets": s.Sessions.Stale,
		"updates": s.Operations[clientop.OpUpdate], "increments that count": s.Types.Counted, "increments that were deleted": s.Types.Removed,
		"skipped writes": s.Types.Skipped, "confirmations": s.Types.Confirmed, "differences": s.Types.Differences, "refused differences": s.Types.Differed,
		"summaries": s.Large.Summaries, "excerpts": s.Large.Excerpts, "answers with only a size": s.Reads.Omitted,
		"blocking gets": s.Repairs.Blocking, "blocking gets that waited": s.Repairs.Waited, "gets after a blocking get": s.Repairs.Checked,
		"breakers opened": s.Breakers.Opened, "breakers closed again": s.Breakers.Closed, "breakers opened by a probe": s.Breakers.Reopened,
		"disks wiped": s.LostDisks.Wiped, "young copies restored": s.LostDisks.YoungCopies, "old copies restored": s.LostDisks.OldCopies,
		"starts that waited for confirmation": s.LostDisks.Checked, "disks set aside": s.LostDisks.SetAside,
		"versions on lost disks":              s.LostDisks.Versions,
		"writes stored by another datacentre": s.Datacentres.Relayed, "clients that moved to another datacentre": s.Datacentres.Moves,
		"writes checked against the replication lag": s.Datacentres.Lags,
		"answers that the model has judged":          s.Types.Modelled, "agreements on a format": s.Upgrades.Agreed,
		"requests that wait": s.Queues,
		"waits for slots":    s.SlotWaits, "views with fewer slots": s.Throttled, "disks that operators replaced": s.LostDisks.Swapped,
	}
	if !*dividedFlag { // two datacentres always have anti-entropy
		must["keys made equal by hints alone"] = s.Hints.EqualByHints
	}
	if s.Hours() >= rareHours {
		must["acknowledged versions lost with their disks"] = s.LostDisks.VersionsGone
		must["judged writes that were forwarded to a stopping node"] = s.Availability.ToStopping
		must["agreements on a format during faults"] = s.Upgrades.AmidFaults
		must["reads with a reduced quorum"] = s.Reduced.Reads
		must["bystanders that missed a layout change"] = s.Bystanders.Missed
		must["new disks that joined with an outdated layout"] = s.Absentees.OutdatedJoins
	}
	for _, outcome := range []string{"get ok", "get not_found", "put ok", "put quorum unknown", "put timeout unknown", "put stopped not_written", "put too_many_siblings not_written", "delete ok"} {
		must[outcome] = s.Results[outcome]
	}
	for k, n := range s.Faults {
		if kind := sim.FaultKind(k); (kind == sim.Lose || kind == sim.Disrupt) && s.Hours() < rareHours {
			continue
		}
		must["faults of the kind "+sim.FaultKind(k).String()] = n
	}
	if *swapsFlag { // these runs have anti-entropy, and restore no old copies
		for _, what := range []string{
			"keys made equal by hints alone", "young copies restored", "old copies restored", "disks set aside", "faults of the kind restore", "faults of the kind lose",
		} {
			delete(must, what)
		}
	}
	for what, n := range must {
		if n == 0 {
			t.Errorf("%.0f cluster-hours had no %s", s.Hours(), what)
		}
	}
	if a := s.Availability; 2*a.Judged < a.Answers && !*dividedFlag && !sim.RowsInScenarios {
		t.Errorf("availability: %v; at least half are needed", &a)
	}
	if perHour := float64(s.Total()) / s.Hours(); perHour < 2000 {
		t.Errorf("%.0f operations a cluster-hour; at least 2000 are needed", perHour)
	}
	if perHour := float64(s.FaultTotal()) / s.Hours(); perHour < 20 {
		t.Errorf("%.0f faults a cluster-hour; at least 20 are needed", perHour)
	}
}

// TestTraceHash checks that the same seed gives exactly the same trace, and another seed
// another one.
func TestTraceHash(t *testing.T) {
	long.Only(t)
	seen := make(map[uint64]uint64)
	for seed := range uint64(4) {
		plan := func() *sim.Plan {
			return sim.NewPlan(seed, 20*time.Minute).WithApplications().WithUpgrade()
		}
		p, q := plan(), plan()
		p.Hashed, q.Hashed = true, true
		a, b := sim.Run(p, nil), sim.Run(q, io.Discard)
		if a.TraceHash != b.TraceHash || a.Steps != b.Steps {
			t.Errorf("seed %d: %d steps with the trace %016x, then %d with %016x", seed, a.Steps, a.TraceHash, b.Steps, b.TraceHash)
		}
		if other, ok := seen[a.TraceHash]; ok {
			t.Errorf("seeds %d and %d have the same trace", other, seed)
		}
		seen[a.TraceHash] = seed
	}
}

// TestLinkLongerThanThePeerTimeout runs two datacentres whose round trip is longer than the peer timeout. Breakers
// must close all the same.
func TestLinkLongerThanThePeerTimeout(t *testing.T) {
	plan := sim.NewDividedPlan(3, long.Or(10*time.Minute, 3*time.Minute))
	plan.Link.Latency = plan.PeerTimeout * 6 / 10
	check(t, sim.Run(plan, nil))
}
