package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func shutdownScenarios() []coretest.Scenario {
	return []coretest.Scenario{
		{Name: "slow-forward", Bug: "stop-unfinished", Run: slowForward},
		{Name: "forward-under-way", Bug: "stop-without-lingering", Run: forwardUnderWay},
	}
}

func TestShutdownScenarios(t *testing.T) { coretest.RunScenarios(t, shutdownScenarios()) }

// stopping is the Control of a node with two shards, which has begun an orderly stop. The test takes the part of the shards.
type stopping struct {
	*node.Control
	now   core.Now
	stamp core.Stamp
}

func newStopping(t *testing.T) *stopping {
	t.Helper()
	d := coretest.NewStore()
	c, err := node.NewControl(controlOptions("a:1"), d)
	if err != nil {
		t.Fatal(err)
	}
	drain(c, d, c.Begin)
	s := &stopping{Control: c, now: core.Now{Mono: time.Second}, stamp: c.View().Stamp()}
	c.BeginShutdown(s.now, new(core.Out))
	if v := c.View(); v == nil || v.Shutdown != core.ShutdownFinishing {
		t.Fatalf("the shards get the view %+v", v)
	}
	return s
}

// report gives Control the report of a shard.
func (s *stopping) report(shard int, r core.ForwardReport) {
	s.Shard(s.now, core.ShardReport{Shard: shard, Stamp: s.stamp, Forwards: r}, new(core.Out))
}

// pass lets time pass, and returns the phase after it.
func (s *stopping) pass(d time.Duration) core.Shutdown {
	end := s.now.Mono + d
	for at, ok := s.Next(); ok && at <= end && s.Shutdown() != core.ShutdownDone; at, ok = s.Next() {
		s.now.Mono = max(s.now.Mono, at)
		s.Tick(s.now, new(core.Out))
	}
	s.now.Mono = end
	return s.Status().Shutdown
}

// slowForward: a forwarded increment waits for two peer timeouts. Its sender would give up on a node that has announced its stop.
func slowForward(t *testing.T) string {
	s, arrived := newStopping(t), time.Second
	s.report(0, core.ForwardReport{Finished: true})
	s.report(1, core.ForwardReport{Latest: arrived})
	if s.pass(600 * time.Millisecond); s.Status().Members[0].Stopped {
		return "the node has announced its stop while it executes an increment"
	}
	s.report(1, core.ForwardReport{Finished: true, Latest: arrived})
	if s.pass(0); !s.Status().Members[0].Stopped {
		t.Error("the node has finished, and does not announce its stop")
	}
	return ""
}

// forwardUnderWay: the shards of a peer go on forwarding for a while after its Control has answered the announcement.
func forwardUnderWay(t *testing.T) string {
	s := newStopping(t)
	s.report(0, core.ForwardReport{Finished: true})
	for i := range 4 {
		s.report(1, core.ForwardReport{Finished: true, Latest: s.now.Mono})
		if s.pass(60*time.Millisecond) == core.ShutdownDone {
			return fmt.Sprintf("the process has ended before forward %d arrives", i+2)
		}
	}
	if s.pass(60*time.Millisecond) != core.ShutdownDone {
		t.Error("the node goes on although no more forwards arrive")
	}
	return ""
}

func TestShutdownWithoutForwardsTakesNoTime(t *testing.T) {
	s := newStopping(t)
	s.report(0, core.ForwardReport{Finished: true})
	s.report(1, core.ForwardReport{Finished: true})
	if phase := s.pass(0); phase != core.ShutdownDone {
		t.Errorf("the phase is %d", phase)
	}
}

// One shard never reports, as if its disk hung, and the other one gets forwards without end.
func TestShutdownIsLimited(t *testing.T) {
	s := newStopping(t)
	for end := s.now.Mono + node.ShutdownTimeout; s.pass(10*time.Millisecond) != core.ShutdownDone; {
		if s.report(1, core.ForwardReport{Finished: true, Latest: s.now.Mono}); s.now.Mono >= end {
			t.Fatalf("the phase is %d after %v", s.Shutdown(), node.ShutdownTimeout)
		}
	}
}

func TestShardReportsItsForwards(t *testing.T) {
	l, key := newLayout(t, "n1"), []byte("key")
	b := newTestShard(controlOptions("a:1"), l)
	b.deliver("n2", key, &core.Forward{
		Start: 7, BeginBy: b.now.Mono + time.Second, Timeout: time.Second, Attempt: 1,
		Op: clientop.OpPut, Key: kvstore.NewKey(key), Options: clientop.Options{WriteID: version.WriteID{1}},
	})
	v := stableView("n1", l)
	v.Shutdown = core.ShutdownFinishing
	b.SetView(b.now, v, &b.out)
	for _, finished := range []bool{false, true} { // the write is durable after the first commit
		if b.commit(); b.lastReport.Forwards != (core.ForwardReport{Finished: finished, Latest: b.now.Mono}) {
			t.Errorf("the shard reports %+v; want finished: %v", b.lastReport.Forwards, finished)
		}
	}
}
