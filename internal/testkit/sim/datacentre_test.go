package sim

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// places is a cluster whose two datacentres have their own copies, with a link of 100 ms and no faults.
type places struct {
	*world
	t      *testing.T
	eu, us *client
	key    *keyHistory
}

func newPlaces(t *testing.T) *places {
	t.Helper()
	p := NewDividedPlan(1, time.Hour)
	p.Faults, p.Bursts, p.Noise, p.Link = []Fault{{Kind: Divide}}, nil, Fault{}, Link{Latency: 100 * time.Millisecond}
	p.N, p.R, p.W, p.VaryQuorums, p.ExpiryShare = 3, 2, 2, false, 0
	p.Nodes, p.Datacentres[p.Initial] = p.Initial+1, "us" // the last one does not run yet
	w := newWorld(p, nil)
	w.begin()
	w.runUntil(p.Warmup + time.Minute)
	if why := w.whyUnsettled(); why != "" || len(w.finalLayouts()) != 2 {
		t.Fatalf("the cluster is not divided: %s", why)
	}
	s := &places{world: w, t: t, eu: w.clients[0], us: w.clients[1], key: w.history.keys[0]}
	s.eu.datacentre, s.us.datacentre = "eu", "us"
	return s
}

// inject begins a fault.
func (s *places) inject(f Fault) {
	s.plan.Faults, s.faults.faultStarted = append(s.plan.Faults, f), append(s.faults.faultStarted, false)
	s.faults.startFault(len(s.plan.Faults) - 1)
}

// write begins an overwrite in a datacentre.
func (s *places) write(c *client, remove bool) *write {
	o := c.overwrite(s.world, s.key, remove)
	o.final, o.timeout, o.strict, o.options.Quorum = true, time.Second, false, clientop.QuorumDefault
	s.load.startOperation(o)
	return o.write
}

// expect waits until both datacentres agree, and checks which writes can be read.
func (s *places) expect(when string, want ...*write) {
	s.t.Helper()
	s.runUntil(s.now + 2*time.Second)
	for _, copies := range s.ownerCopies()[:1] {
		if len(copies) != 2*s.plan.N {
			s.t.Errorf("%s, %d nodes have the key; want %d", when, len(copies), 2*s.plan.N)
		}
		for _, c := range copies {
			live := c.set.Live()
			for _, w := range want {
				found := false
				for i := range live {
					found = found || string(live[i].Data) == string(w.value)
				}
				if !found {
					s.t.Errorf("%s, %v does not have write %d", when, c.node, w.number)
				}
			}
			if len(live) != len(want) {
				s.t.Errorf("%s, %v has %d values; want %d", when, c.node, len(live), len(want))
			}
		}
	}
	for _, v := range s.report.Violations {
		s.t.Error(v)
	}
}

// An overwrite replaces what its own datacentre has. What is still on the link is concurrent.
func TestOverwritesInTwoDatacentres(t *testing.T) {
	s := newPlaces(t)
	a, b := s.write(s.eu, false), s.write(s.us, false)
	s.expect("after an overwrite in each datacentre at the same time", a, b)
	c := s.write(s.us, false)
	s.expect("after a later overwrite", c)

	d := s.write(s.eu, false)
	s.runUntil(s.now + 50*time.Millisecond)
	s.write(s.us, true)
	s.expect("after a delete that has not seen the newest value of the other datacentre", d)
	s.write(s.us, true)
	s.expect("after a later delete")
}

// While the link is cut, each datacentre reads and writes, and replaces a node that was down for six minutes. Afterwards
// both have all writes.
func TestCutDatacentresGoOn(t *testing.T) {
	s := newPlaces(t)
	s.inject(Fault{Kind: Cut, For: time.Hour})
	s.inject(Fault{Kind: Crash, For: 6 * time.Minute, Nodes: 1<<2 | 1<<3})
	s.runUntil(s.now + 7*time.Minute)
	a, b := s.write(s.eu, false), s.write(s.us, false)
	s.runUntil(s.now + time.Second)
	for _, p := range s.nodes {
		if p.created && (p.view == nil || p.view.Layouts.Phase != core.PhaseDone) {
			t.Errorf("%v does not serve", p.id)
		}
	}
	if a.outcome != audit.Done || b.outcome != audit.Done {
		t.Errorf("the outcomes are %d and %d", a.outcome, b.outcome)
	}
	s.faults.heal()
	s.runUntil(s.now + time.Minute)
	s.expect("after the cut", a, b)
}
