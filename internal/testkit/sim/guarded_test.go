package sim_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// TestGuardedKeys runs clusters with guarded keys. make sim-long GUARDED=true runs more.
func TestGuardedKeys(t *testing.T) {
	long.Only(t)
	if s := runFeature(t, 8, (*sim.Plan).WithGuarded).Guarded; s.Won == 0 || s.Lost == 0 || s.Reads == 0 {
		t.Errorf("too little has happened: %v", &s)
	}
}

func withCaches(p *sim.Plan) *sim.Plan { return p.WithGuarded().WithCaches() }

// TestEvictions runs clusters that evict guarded keys.
func TestEvictions(t *testing.T) {
	long.Only(t)
	if s := runFeature(t, 1, withCaches).Guarded; s.Evictions == 0 {
		t.Errorf("too little has happened: %v", &s)
	}
}

func withCounts(p *sim.Plan) *sim.Plan { return p.WithGuarded().WithCounts() }

// TestCounts runs clusters with a client that counts guarded keys.
func TestCounts(t *testing.T) {
	long.Only(t)
	if s := runFeature(t, 2, withCounts).Guarded; s.Counts == 0 {
		t.Errorf("too little has happened: %v", &s)
	}
}

// disruptedPlan returns a plan of two minutes whose guarded keys have so many owners, and whose only faults are disruptions.
func disruptedPlan(seed uint64, owners int) *sim.Plan {
	for candidate := seed << 16; ; candidate++ {
		p := sim.NewPlan(candidate, 2*time.Minute).WithGuarded()
		if p.Guarded.Alone && p.N == owners && p.Initial >= owners && !p.NoWarmup && p.Datacentres == nil {
			p.Faults, p.Bursts, p.Guarded.Resizes = nil, nil, nil // in so short a run, the owners would change all the time
			return p.WithDisruptions()
		}
	}
}

// TestDisruptions runs clusters whose proposals trigger faults.
func TestDisruptions(t *testing.T) {
	long.Only(t)
	t.Parallel()
	var total sim.Stats
	for seed := range uint64(10) {
		r := sim.Run(disruptedPlan(seed, 3), nil)
		check(t, r)
		total.Add(&r.Stats)
	}
	if s := &total.Guarded; min(s.Incidents, s.Work.Short, s.Work.FellBack) == 0 {
		t.Errorf("too little has happened: %v", s)
	}
}

// checkGuardedCoverage fails if some kind of event has not happened.
func checkGuardedCoverage(t *testing.T, s *sim.GuardedStats) {
	t.Helper()
	for what, n := range map[string]uint64{
		"reads": s.Reads, "lists": s.Lists, "counts": s.Counts, "wins": s.Won, "losses": s.Lost, "unknown outcomes that were accepted": s.TookEffect,
		"refusals": s.Refused, "short rounds": s.Work.Short, "short rounds that fell back": s.Work.FellBack,
		"conflicts": s.Work.Conflicts, "repeats": s.Work.Repeated,
		"copied keys": s.Work.Copied, "erased keys": s.Work.Erased, "renewed disks": s.Renewed,
		"evictions": s.Evictions, "delayed writes": s.Delayed, "incidents": s.Incidents,
		"locks": s.Locks, "renewals": s.Renewals, "expired locks": s.Expired, "restored disks that a peer could prove": s.ProvenCopies,
		"transactions across keys": s.Redis.Across, "reservations": s.Redis.Reservations, "decided transactions": s.Redis.Decisions,
		"large transactions": s.Redis.Large, "interrupted attempts": s.Redis.Interrupted, "discarded runs": s.Redis.Discarded, "transactions that had to succeed": s.Redis.Contended,
		"scripts with counted keys": s.Redis.Counted, "blocks of pipelines": s.Redis.Blocks, "divided commands": s.Redis.Divided,
		"unordered commands": s.Redis.Unordered, "shared reads": s.SharedReads, "commits at held keys": s.Redis.HeldCommits,
		"reads with a pause": s.Redis.Pauses, "guesses": s.Redis.Guesses,
	} {
		if n == 0 {
			t.Errorf("guarded keys had no %s", what)
		}
	}
	if min(s.Undisturbed, s.Redis.ContendedInFaults) == 0 && !*dividedFlag { // the link between datacentres loses messages at any time
		t.Error("guarded keys had no undisturbed requests or transactions")
	}
}
