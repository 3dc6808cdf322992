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

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// The flags of this package's tests.
var (
	seedFlag  = flag.Uint64("sim.seed", 1, "the seed of TestSeed, and the first seed of TestHours")
	onlyFlag  = flag.String("sim.only", "", "the numbers of the faults that TestSeed keeps, separated by commas; empty: all")
	traceFlag = flag.String("sim.trace", "", "the file to which TestSeed writes its trace as text")
	hoursFlag = flag.Int("sim.hours", 0, "the number of simulated hours of TestHours; 0: a few")
	// A run adds the same number of nodes whatever its length, so short runs have more of them per hour.
	shrinkFlag = flag.Int("sim.shrink", 150, "the number of runs that look for the fewest faults of a failed run")
	lengthFlag = flag.Duration("sim.length", time.Hour, "the simulated time of each seed")
	// Otherwise only some seeds have two datacentres.
	dividedFlag  = flag.Bool("sim.divided", false, "whether all clusters of TestSeed and TestHours have two datacentres")
	guardedFlag  = flag.Bool("sim.guarded", false, "whether the clusters of TestSeed and TestHours have guarded keys")
	swapsFlag    = flag.Bool("sim.swaps", false, "whether operators replace disks in all clusters of TestSeed and TestHours")
	restoresFlag = flag.Bool("sim.restores", false, "whether the clients of TestSeed and TestHours restore keys")
	damageFlag   = flag.Bool("sim.damage", false, "whether blocks are damaged in all clusters of TestSeed and TestHours that can copy them")
)

const (
	// defaultHours is the number of hours in each normal test run.
	defaultHours = 24
	// enoughHours is the number of hours in which every kind of event must have happened.
	enoughHours = 20

	// rareHours is the number of hours in which events that need several lost disks must have
	// happened too.
	rareHours = 300
)

// regressions lists seeds that have failed once, with the reason.
func regressions() map[uint64]string {
	return map[uint64]string{
		2011: "a read returned a version of its own replica that was not durable, when other nodes were its quorum",
		209:  "the checker of blocking reads did not expect an owner to lose its disk between its acknowledgement and the answer",
		846:  "the simulator ignored a fault that was active until healing, and expected all requests to succeed",
		1177: "an unowned key that came back while its partition was being sent to the owners was never removed",
		1373: "after a layout change a forwarded write was executed again by an owner at which it had failed, and minted twice",
		650:  "after a layout change a forwarded write was sent to an owner's next start, which minted it too",
		1793: "a forwarded write that the receiver's next start had refused was sent to it again, and minted twice",
		497:  "the context of a repeated overwrite did not cover what it had replaced, and the checker ignored what those versions had replaced",
		222:  "an acknowledgement of a request from before a crash was taken for that of a later request with the same ID",
		22:   "the simulator took the data of a lost disk for restored while no node was up",
		12:   "the context of a repeated delete with overwrite covered writes from after its first execution",
		1880: "the checker of hints did not expect an owner to keep the clock of a key that the others had forgotten",
		29:   "the checker of hints did not expect markers to expire that were written while the clock was ahead",
	}
}

// shortRegressions lists seeds that have failed in runs of 15 minutes, which have more new
// nodes per hour.
func shortRegressions() map[uint64]string {
	return map[uint64]string{
		31024: "the simulator took a node for complete although no other node had its lost hints",
		31096: "a fallback voted for an owner that its hint of the same write was not for",
	}
}

// dividedRegressions lists seeds that have failed in runs with two datacentres, by their lengths.
func dividedRegressions() map[time.Duration]map[uint64]string {
	return map[time.Duration]map[uint64]string{
		time.Hour: {
			4:    "the first copies of a new datacentre were cancelled, and it went back to the owners of another one",
			1629: "the simulator took a node for a member that did not know yet that its datacentre was removed",
		},
		20 * time.Minute: {
			14: "the nodes of a removed datacentre went on with its old layout when they returned with empty disks",
			95: "a node with an old disk brought a removed datacentre back, and no deleted key was forgotten any more",
		},
	}
}

// TestCarriedVersions runs a seed in which a node keeps a version from a disk that it sets
// aside. The clock of this version covers what other writes had replaced there. The checker of
// contexts must accept that.
func TestCarriedVersions(t *testing.T) {
	plan := sim.NewPlan(5085, time.Hour)
	plan.Seed = 100462
	check(t, sim.Run(plan, nil))
}

// TestStampOfAnEarlierDisk runs a seed in which a node has stamped its disk by a clock that is hours ahead, and gets an
// empty one. A peer forgets the old stamp, loses power, and has it again. The node must not take its new disk for an old copy.
func TestStampOfAnEarlierDisk(t *testing.T) {
	check(t, sim.Run(sim.NewDividedPlan(40004042, time.Hour), nil))
}

// TestLostWhileAnswered runs a seed in which a get finds nothing of a write that was lost with its datacentre. While the answer
// travels, the context of a put brings its dot back. The checker of sessions must accept that.
func TestLostWhileAnswered(t *testing.T) {
	check(t, sim.Run(sim.NewDividedPlan(48003017, time.Hour), nil))
}

// TestRepeatAtAnOwnerThatStandsIn runs a seed in which a node executes a repeated write in its hint, after its replica has
// replaced the first version.
func TestRepeatAtAnOwnerThatStandsIn(t *testing.T) {
	check(t, sim.Run(sim.NewPlan(48500239, time.Hour), nil))
}

// TestOverwriteReplacedEarly runs a seed in which a delete replaces an overwrite in one datacentre, before the other one has
// answered with a value that both have missed. The judge must accept that this value stays.
func TestOverwriteReplacedEarly(t *testing.T) {
	check(t, sim.Run(sim.NewPlan(48500419, time.Hour), nil))
}

// TestFirstNodeWipedEarly runs a seed in which the first node loses its disk before it has stored a peer. It must get seeds, or
// it forms a second cluster.
func TestFirstNodeWipedEarly(t *testing.T) {
	check(t, sim.Run(sim.NewPlan(430000082, time.Hour).WithRows(), nil))
}

// TestSeed runs one seed and prints a summary.
func TestSeed(t *testing.T) {
	plan := only(t, newPlan(*seedFlag), *onlyFlag)
	plan.Hashed = true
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
	t.Logf("%v\ntrace %016x\n%v", plan, r.TraceHash, &r.Stats)
	check(t, r)
}

// newPlan returns the plan for a seed as the flags say.
func newPlan(seed uint64) *sim.Plan {
	plan := sim.NewPlan(seed, *lengthFlag)
	if *dividedFlag {
		plan = sim.NewDividedPlan(seed, *lengthFlag)
	}
	if *swapsFlag {
		plan.WithSwaps()
	}
	if *restoresFlag {
		plan.WithRestores()
	}
	if sim.RowsInScenarios {
		plan.WithRows()
	}
	if *damageFlag {
		plan.WithDamage()
	}
	if *guardedFlag {
		plan.WithGuarded()
	}
	return plan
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

// TestRegressions runs the seeds that have failed once.
func TestRegressions(t *testing.T) {
	for seed, what := range regressions() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			t.Log(what)
			check(t, sim.Run(withValuesOnly(sim.NewPlan(seed, time.Hour)), nil))
		})
	}
	for seed, what := range shortRegressions() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			t.Log(what)
			check(t, sim.Run(withValuesOnly(sim.NewPlan(seed, 15*time.Minute)), nil))
		})
	}
	for length, seeds := range dividedRegressions() {
		for seed, what := range seeds {
			t.Run(fmt.Sprint("divided/", seed), func(t *testing.T) {
				t.Parallel()
				t.Log(what)
				check(t, sim.Run(withValuesOnly(sim.NewDividedPlan(seed, length)), nil))
			})
		}
	}
}

// withValuesOnly returns a plan without counters, sets and maps, as it was when its seed failed.
func withValuesOnly(p *sim.Plan) *sim.Plan {
	p.TypedShare, p.TypedKeys, p.MixedShare, p.MixedKeys = 0, 0, 0, 0
	return p
}

// TestHours runs many seeds on all cores.
func TestHours(t *testing.T) {
	hours := *hoursFlag
	if hours == 0 {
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
	if hours >= enoughHours && *guardedFlag {
		checkGuardedCoverage(t, &total.Guarded)
	} else if hours >= enoughHours {
		checkCoverage(t, &total)
	}
}

// runAll runs the seeds from the flag on. It logs failures at once, because check may need hours to find the smallest
// set of faults, and its progress after each 100 runs.
func runAll(t *testing.T, runs int) []*sim.Report {
	t.Helper()
	reports := make([]*sim.Report, runs)
	var wg sync.WaitGroup
	var done atomic.Int64
	for worker := range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for i := worker; i < runs; i += runtime.GOMAXPROCS(0) {
				reports[i] = sim.Run(newPlan(*seedFlag+uint64(i)), nil)
				if reports[i].Failed() {
					t.Logf("%v\n  %v", reports[i].Plan, reports[i].Violations[0])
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
	if r.Plan.Length == time.Hour && r.Plan.Guarded == nil && !*swapsFlag && !*damageFlag && r.Plan.RestoreShare == 0 && !r.Plan.Rows {
		fmt.Fprintf(&b, "  replay: make sim SEED=%d\n", r.Plan.Seed)
	}
	fmt.Fprintf(&b, "  with only these faults: go test ./internal/testkit/sim -run TestSeed -v -sim.seed=%d -sim.divided=%v -sim.guarded=%v -sim.swaps=%v -sim.damage=%v -sim.restores=%v -sim.rows=%v -sim.length=%v -sim.only=%s -sim.trace=trace.txt\n",
		r.Plan.Seed, r.Plan.Datacentres != nil, r.Plan.Guarded != nil, *swapsFlag, *damageFlag, r.Plan.RestoreShare > 0, r.Plan.Rows, r.Plan.Length, cmp.Or(strings.Join(numbers, ","), "-1"))
	t.Error(b.String())
}

// checkCoverage fails if some kind of event has not happened. Such runs would prove little.
func checkCoverage(t *testing.T, s *sim.Stats) {
	t.Helper()
	must := map[string]uint64{
		"gets": s.Operations[core.OpGet], "puts": s.Operations[core.OpPut], "deletes": s.Operations[core.OpDelete],
		"blind puts": s.Blind, "writes with a read's context": s.ByRead, "writes with a write's context": s.ByPut,
		"overwrites": s.Overwrites, "retries": s.Retries, "gets with siblings": s.Siblings,
		"writes with several mints": s.MintedTwice, "lost replies": s.RepliesLost, "spans": s.Spans,
		"keys reaped during faults": s.ReapedUnderFaults, "keys written again after they were reaped": s.Recreated,
		"clock entries pruned": s.Pruned, "pruned clock entries of keys in use": s.PrunedInUse, "cancelled rounds": s.Cancelled,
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
		"reads with a reduced quorum": s.Reduced.Reads, "writes with a reduced quorum": s.Reduced.Writes,
		"reads with a quorum in each datacentre": s.Each.Reads, "writes with a quorum in each datacentre": s.Each.Writes,
		"gets that covered what their client had seen": s.Sessions.Found, "stale gets": s.Sessions.Stale,
		"updates": s.Operations[core.OpUpdate], "increments that count": s.Types.Counted, "increments that were deleted": s.Types.Removed,
		"blocking gets": s.Repairs.Blocking, "blocking gets that waited": s.Repairs.Waited, "gets after a blocking get": s.Repairs.Checked,
		"breakers opened": s.Breakers.Opened, "breakers closed again": s.Breakers.Closed, "breakers opened by a probe": s.Breakers.Reopened,
		"disks wiped": s.LostDisks.Wiped, "young copies restored": s.LostDisks.YoungCopies, "old copies restored": s.LostDisks.OldCopies,
		"starts that waited for confirmation": s.LostDisks.Checked, "disks set aside": s.LostDisks.SetAside,
		"versions on lost disks":              s.LostDisks.Versions,
		"writes stored by another datacentre": s.Sites.Relayed, "clients that moved to another datacentre": s.Sites.Moves,
		"waits for slots": s.SlotWaits, "views with fewer slots": s.Throttled, "disks that operators replaced": s.LostDisks.Swapped,
	}
	if !*dividedFlag { // two datacentres always have anti-entropy
		must["keys made equal by hints alone"] = s.Hints.EqualByHints
	}
	if s.Hours() >= rareHours {
		must["acknowledged versions lost with their disks"] = s.LostDisks.VersionsGone
	}
	for _, outcome := range []string{"get ok", "get not_found", "put ok", "put quorum unknown", "put timeout unknown", "put stopped not_written", "put too_many_siblings not_written", "delete ok"} {
		must[outcome] = s.Results[outcome]
	}
	for k, n := range s.Faults {
		if sim.FaultKind(k) == sim.Lose && s.Hours() < rareHours {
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
	seen := make(map[uint64]uint64)
	for seed := range uint64(4) {
		p, q := sim.NewPlan(seed, 20*time.Minute), sim.NewPlan(seed, 20*time.Minute)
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
	plan := sim.NewDividedPlan(3, 10*time.Minute)
	plan.Link.Latency = plan.PeerTimeout * 6 / 10
	check(t, sim.Run(plan, nil))
}
