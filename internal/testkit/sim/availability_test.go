package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// TestAvailabilityIsJudgedBesideFaults lets a write fail in eu, because the test loses its messages unknown to the checker. That is a
// violation unless faults explain it.
func TestAvailabilityIsJudgedBesideFaults(t *testing.T) {
	for name, tt := range map[string]struct {
		fault  Fault
		judged bool
	}{
		"one owner is down":               {Fault{Kind: Crash, Nodes: 1 << 2}, true},
		"two owners are down":             {Fault{Kind: Crash, Nodes: 1<<2 | 1<<4}, false},
		"the other datacentre is cut off": {Fault{Kind: Cut}, true},
		"another clock is wrong":          {Fault{Kind: Skew, Nodes: 1 << 2, By: time.Hour}, true},
		"its node is cut off":             {Fault{Kind: Isolate, Nodes: 1}, false},
		"the network loses its messages":  {Fault{Kind: Loss, Share: 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newPlaces(t)
			tt.fault.For, s.plan.MinW = time.Minute, 0
			s.plan.Fsync = 0 // a slow fsync would explain the failure
			s.inject(tt.fault)
			s.hold = func(*core.Envelope) time.Duration { return core.Never }
			o := s.eu.put(s.world, s.key, nil, false)
			o.via, o.final, o.timeout, o.strict, o.options.Quorum = s.nodes[0], true, time.Second, true, core.QuorumStrict
			s.load.startOperation(o)
			s.runUntil(s.now + o.timeout + answerGrace)
			if slices.Contains(s.report.Checkers(), "availability") != tt.judged {
				t.Errorf("the violations are %v; want one of availability: %v", s.report.Violations, tt.judged)
			}
		})
	}
}
