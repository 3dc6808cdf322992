package sim

import (
	"fmt"
	"testing"
	"time"
)

// The disks of a removed datacentre bring nothing back, also if the other one has never heard of them.
func TestLostDatacentreBringsNothingBack(t *testing.T) {
	if bad := lostDatacentre(t); bad != "" {
		t.Error(bad)
	}
}

// lostDatacentre lets a node join us while the link is cut, and writes another key there. Then us is lost and removed, and eu
// deletes the first key. All nodes of us return with their old disks, which have hints for eu. Before they reach eu, it has
// removed the deleted key. Then us gets its own copies again. It returns the failure, or nothing.
func lostDatacentre(t *testing.T) string {
	t.Helper()
	s := newPlaces(t)
	s.expect("before the loss", s.write(s.us, false))
	s.inject(Fault{Kind: Cut, For: time.Minute})
	s.startNextNode()
	s.runUntil(s.now + 30*time.Second)
	if late := s.nodes[s.plan.Initial]; !late.joined || !late.view.Layouts.HasPartitions(late.id) {
		t.Fatalf("%v has no partitions", late.id)
	}
	s.key = s.history.keys[1]
	for range 10 { // each node of us gets some, and keeps them for eu
		s.write(s.us, false)
		s.runUntil(s.now + time.Second)
	}
	s.key = s.history.keys[0]
	s.inject(Fault{Kind: Lose, For: 100 * time.Hour, Nodes: 1<<1 | 1<<3 | 1<<5 | 1<<6})
	s.runUntil(s.now + 30*time.Second)
	if s.report.Stats.Datacentres.Lost != 1 {
		t.Fatal("us is not removed")
	}
	s.write(s.eu, true)
	s.runUntil(s.now + 10*time.Second)
	if bad := s.findValue(); bad != "" {
		t.Fatalf("the key is not deleted: %s", bad)
	}
	s.inject(Fault{Kind: Cut, For: s.plan.removalTime()})
	for _, o := range s.operators {
		if o.kind == Remove && o.state == opAway {
			o.state = opReturning
			s.crew.returnOldDisk(o)
		}
	}
	s.runUntil(s.now + s.plan.removalTime())
	removalChecker{s.facts}.checkRemovedMints(s.key, true)
	for _, v := range s.report.Violations {
		t.Error(v)
	}
	s.runUntil(s.now + 10*time.Second) // the link works again
	s.inject(Fault{Kind: Divide})
	s.runUntil(s.now + 2*time.Minute)
	return s.findValue()
}

// A cluster whose second datacentre was removed is not divided, also while some nodes do not know of the removal yet. Later the
// new nodes of this datacentre need the link to copy their data.
func TestLostDatacentreEndsDivision(t *testing.T) {
	s := newPlaces(t)
	s.inject(Fault{Kind: Lose, For: 100 * time.Hour, Nodes: 1<<1 | 1<<3 | 1<<5})
	for s.report.Stats.Datacentres.Lost == 0 {
		s.runUntil(s.now + time.Millisecond)
	}
	if s.areDatacentresApart() {
		t.Error("the cluster counts as divided")
	}
}

// findValue returns a node of eu that has a value of any key.
func (s *places) findValue() string {
	for _, k := range s.history.keys {
		for _, p := range s.nodes {
			if live := p.durable[k.index].Live(); len(live) > 0 && s.datacentre(p.id) == "eu" {
				return fmt.Sprintf("%v has %d values of %s", p.id, len(live), k.key)
			}
		}
	}
	return ""
}
