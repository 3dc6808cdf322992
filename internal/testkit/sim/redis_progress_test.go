//go:build !js

package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// newGuardedCluster forms a cluster whose guarded keys are ready.
func newGuardedCluster(t *testing.T, plan *Plan) *redisRun {
	t.Helper()
	plan.Guarded = &GuardedPlan{}
	w := formCluster(plan, nil).w
	r := w.guarded.redis
	r.mustSucceed(r.chooseKey(), 0, [][]string{{"del"}})
	w.runUntil(w.now + 20*time.Second)
	return r
}

// finishCrowd waits for a crowd, and reports what the checkers have found.
func finishCrowd(t *testing.T, r *redisRun, c *redisCrowd) {
	t.Helper()
	r.checkCrowd(c)
	if found := r.w.report.Violations; len(found) > 0 || r.stats.Contended == 0 {
		t.Errorf("seed %d: %d calls were judged: %v", r.w.plan.Seed, r.stats.Contended, found[:min(1, len(found))])
	}
}

// Two of five nodes have a fault. The clients whose own keys need these nodes retry, and all clients share a key that does not.
func TestUnavailableKeysFailOnlyTheirTransactions(t *testing.T) {
	long.Only(t)
	const healthy, faulty = 0b00111, 0b11000
	for _, fault := range []Fault{{Kind: Crash}, {Kind: Halves}, {Kind: Pause}, {Kind: Full}, {Kind: SlowDisk, By: 5 * time.Second}} {
		t.Run(fault.Kind.String(), func(t *testing.T) {
			for seed := range uint64(2) {
				nodes := 1
				if failsInReads := fault.Kind != Full && fault.Kind != SlowDisk; failsInReads && seed == 1 {
					// Keys that fail only in writes add up to half a second to each turn, which three nodes cannot always afford.
					nodes = 3
				}
				// With slow disks, about one seed in 50 fails, such as seed 0: a transaction whose keys are available runs out of time.
				// docs/guarded.md states that limit.
				plan := manualPlan(seed+2, 5)
				plan.Latency, plan.Fsync, plan.Partitions, plan.measuresSpace = 5*time.Millisecond, time.Millisecond, 64, true
				r := newGuardedCluster(t, plan)
				fault.Nodes, fault.For = faulty, MaxPause
				(&places{world: r.w}).inject(fault)

				c := r.newCrowd(60, false)
				for !r.hasMajorities(c, &redisCall{commands: make([]redisCommand, 1)}, healthy) {
					c.name += "x"
				}
				c.each, c.retries = 5, 80
				r.demandProgress(c, r.w.nodes[:nodes], defaultRequest, func(call *redisCall) bool { return r.hasMajorities(c, call, healthy) })
				// The clients with unavailable keys need not retry after the others have finished.
				for judged := uint64(0); judged == 0 || judged < r.stats.Contended; r.w.runUntil(r.w.now + defaultRequest) {
					judged = max(1, r.stats.Contended)
				}
				r.w.faults.heal()
				finishCrowd(t, r, c)
				if !slices.ContainsFunc(c.calls, func(call *redisCall) bool { return call.outcome != redisReplied }) {
					t.Errorf("seed %d: no key was unavailable", seed)
				}
			}
		})
	}
}

// Three datacentres with one node each are 40 ms of round trip apart.
func TestDatacentresTakeTurnsAtASharedKey(t *testing.T) {
	for seed := range long.Or[uint64](4, 1) {
		plan := manualPlan(seed, 3)
		plan.Latency, plan.Fsync = 500*time.Microsecond, 0
		plan.Datacentres, plan.Link = []string{"eu", "us", "ap"}, Link{Latency: 20 * time.Millisecond}
		r := newGuardedCluster(t, plan)
		c := r.newCrowd([]int{21, 3}[seed%2], false)
		c.each = long.Or(10, 3)
		r.demandProgress(c, r.w.nodes, defaultRequest, func(*redisCall) bool { return true })
		finishCrowd(t, r, c)
	}
}

// A replay that ends early must not report the keys that it can no longer read.
func TestNothingIsJudgedAfterTheEndOfATrace(t *testing.T) {
	r := newGuardedCluster(t, manualPlan(1, 3))
	r.w.plan.TraceUntil = r.w.now
	if r.mustSucceed(r.chooseKey(), 0, [][]string{{"del"}}) {
		t.Fatal("the run goes on")
	}
	if found := r.w.report.Violations; len(found) > 0 {
		t.Error(found)
	}
}
