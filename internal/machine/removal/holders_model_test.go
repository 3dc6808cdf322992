package removal_test

import (
	"slices"
	"strings"
	"testing"
)

// This file is a model of limited fallbacks, which shares no code with the product. It visits every state of one partition
// with one value x, its owners, and two other nodes F and G. F is the only fallback in layouts 0 and 2, and G in layout 1.
//
// No step is ever forced, so each node may be dead or cut off for any time. A layout change waits for nobody, and each node
// acts by the layout that it knows. Clients reach all nodes.

// modelFlaw turns one safeguard off.
type modelFlaw string

const (
	noFlaw            modelFlaw = ""
	asksOnlyHolders   modelFlaw = "a former holder needs no release"
	releasesAtStart   modelFlaw = "a release does not wait for the end of the round"
	releasesUnaware   modelFlaw = "a node is released while it has another layout"
	keepsReleases     modelFlaw = "a release outlives its layout"
	ignoresMajority   modelFlaw = "releases count without contact to a majority"
	writesAnywhere    modelFlaw = "any node coordinates a write"
	hintsAnywhere     modelFlaw = "any node takes a hint"
	servesOldDisk     modelFlaw = "an old disk is not detected"
	carriesAll        modelFlaw = "an old disk always keeps its new writes"
	carriesHeld       modelFlaw = "an old disk keeps its new writes if the node is a holder again"
	restoresBothNodes modelFlaw = "one old disk exposes another one" // no safeguard, but a limit that the manual states
)

func TestModelKeepsDeletedValuesDeleted(t *testing.T) {
	steps, states := searchModel(noFlaw)
	if steps != nil {
		t.Errorf("x comes back: %s", strings.Join(steps, "; "))
	}
	t.Logf("%d states", states)
}

func TestModelNeedsEachSafeguard(t *testing.T) {
	for _, flaw := range []modelFlaw{
		asksOnlyHolders, releasesAtStart, releasesUnaware, keepsReleases, ignoresMajority, writesAnywhere, hintsAnywhere,
		servesOldDisk, carriesAll, carriesHeld, restoresBothNodes,
	} {
		steps, states := searchModel(flaw)
		if steps == nil {
			t.Errorf("x stays deleted in all %d states, although %s", states, flaw)
		}
		t.Logf("%s: %s", flaw, strings.Join(steps, "; "))
	}
}

type modelDisk struct {
	layout uint8
	hasX   bool
}

type modelNode struct {
	modelDisk
	released     bool
	asked, dirty bool // in the present round; dirty: it has had x since the round began
}

// modelSnapshot is the snapshot of F's disk.
type modelSnapshot struct {
	modelDisk
	exists      bool
	beforeRound bool // it is older than the present round, in which F takes part
	old         bool // peers can prove its age
	inUse       bool // F runs on it although it is old, and so exchanges no data
	mintedX     bool // F has minted x meanwhile
}

// modelHint is a message with x. Its receiver may be any node, as if the sender were in another datacentre.
type modelHint struct {
	inFlight, beforeRound bool
	layout                uint8 // of its sender
}

type modelState struct {
	decided uint8     // the newest layout that a majority has allowed
	owners  modelDisk // they act as one
	nodes   [2]modelNode
	copyOfF modelSnapshot
	hint    modelHint

	written, tombstone, removed bool
	minute                      uint8 // of the round: 0 if there is none, then 1, and 3 when older messages have expired
	due                         bool  // the round has begun with the tombstone
}

// modelStep changes a state, and reports whether it is possible there.
type modelStep struct {
	name string
	do   func(s *modelState, flaw modelFlaw) bool
}

// searchModel returns the shortest sequence that brings x back, or nil.
func searchModel(flaw modelFlaw) (sequence []string, states int) {
	type visit struct {
		state        modelState
		parent, step int
	}
	steps := slices.Concat(clusterSteps(), nodeSteps(0, "F"), nodeSteps(1, "G"))
	queue, seen := []visit{{}}, map[modelState]bool{{}: true}
	var next modelState
	for at := 0; at < len(queue); at++ {
		from := queue[at].state
		if from.removed && from.owners.hasX {
			for ; at > 0; at = queue[at].parent {
				sequence = append(sequence, steps[queue[at].step].name)
			}
			slices.Reverse(sequence)
			break
		}
		for i, step := range steps {
			next = from
			if step.do(&next, flaw) && next != from && !seen[next] {
				seen[next] = true
				queue = append(queue, visit{next, at, i})
			}
		}
	}
	return sequence, len(queue)
}

func clusterSteps() []modelStep {
	return []modelStep{
		{"a majority allows the next layout", func(s *modelState, _ modelFlaw) bool {
			s.decided++
			return s.decided <= 2
		}},
		{"the owners adopt the next layout", func(s *modelState, flaw modelFlaw) bool {
			s.owners.layout++
			s.cancelRound()
			if flaw != keepsReleases {
				s.nodes[0].released, s.nodes[1].released = false, false
			}
			return s.owners.layout <= s.decided
		}},
		{"the owners mint x", func(s *modelState, _ modelFlaw) bool {
			s.owners.hasX = true
			return s.writeOnce()
		}},
		{"the owners send a hint", func(s *modelState, _ modelFlaw) bool {
			s.hint = modelHint{inFlight: true, layout: s.owners.layout}
			return s.owners.hasX
		}},
		{"the client deletes x at the owners", func(s *modelState, _ modelFlaw) bool {
			s.owners.hasX, s.tombstone = false, true
			return s.written && !s.removed
		}},
		{"a round begins", (*modelState).beginRound},
		{"two minutes pass", (*modelState).expireMessages},
		{"the round ends", (*modelState).endRound},
		{"F's disk is copied", func(s *modelState, _ modelFlaw) bool {
			first := !s.copyOfF.exists
			s.copyOfF = modelSnapshot{modelDisk: s.nodes[0].modelDisk, exists: true}
			return first
		}},
		{"F starts from the copy", (*modelState).restore},
		{"the owners expose F's disk", func(s *modelState, flaw modelFlaw) bool { return s.setAside(s.owners.layout, flaw) }},
		{"G exposes F's disk", func(s *modelState, flaw modelFlaw) bool { return s.setAside(s.nodes[1].layout, flaw) }},
		{"G starts from a copy with layout 0, and exposes F's disk", func(s *modelState, flaw modelFlaw) bool {
			return flaw == restoresBothNodes && s.setAside(0, flaw)
		}},
	}
}

func nodeSteps(n int, name string) []modelStep {
	return []modelStep{
		{name + " adopts the next layout", func(s *modelState, _ modelFlaw) bool {
			s.nodes[n].layout++
			s.interrupt(n)
			return s.nodes[n].layout <= s.decided
		}},
		{name + " mints x", func(s *modelState, flaw modelFlaw) bool {
			s.store(n)
			s.copyOfF.mintedX = s.isOnOldDisk(n)
			return s.writeOnce() && (isModelHolder(n, s.nodes[n].layout) || flaw == writesAnywhere)
		}},
		{name + " sends a hint", func(s *modelState, _ modelFlaw) bool {
			s.hint = modelHint{inFlight: true, layout: s.nodes[n].layout}
			return s.nodes[n].hasX && !s.isOnOldDisk(n)
		}},
		{name + " takes the hint", func(s *modelState, flaw modelFlaw) bool {
			s.store(n)
			own := s.nodes[n].layout
			return s.hint.inFlight && (isModelHolder(n, own) || s.hint.layout > own || flaw == hintsAnywhere)
		}},
		{name + " delivers x", func(s *modelState, _ modelFlaw) bool {
			had := s.nodes[n].hasX
			s.nodes[n].hasX, s.owners.hasX = false, !s.tombstone
			return had && !s.isOnOldDisk(n)
		}},
	}
}

func isModelHolder(n int, layout uint8) bool { return n == int(layout%2) }

func (s *modelState) isOnOldDisk(n int) bool { return n == 0 && s.copyOfF.inUse }

func (s *modelState) writeOnce() bool {
	first := !s.written
	s.written = true
	return first
}

func (s *modelState) store(n int) { s.nodes[n].hasX, s.nodes[n].dirty = true, s.nodes[n].asked }

// interrupt cancels the round if a node takes part in it.
func (s *modelState) interrupt(n int) {
	if s.nodes[n].asked {
		s.cancelRound()
	}
}

func (s *modelState) cancelRound() {
	s.minute, s.due, s.hint.beforeRound, s.copyOfF.beforeRound = 0, false, false, false
	for n := range s.nodes {
		s.nodes[n].asked, s.nodes[n].dirty = false, false
	}
}

func (s *modelState) beginRound(flaw modelFlaw) bool {
	s.cancelRound()
	for n := range s.nodes {
		node, holds := &s.nodes[n], isModelHolder(n, s.owners.layout)
		if !holds && (node.released || flaw == asksOnlyHolders) {
			continue
		}
		agrees := node.layout == s.owners.layout || !holds && flaw == releasesUnaware
		if !agrees || s.isOnOldDisk(n) {
			return false
		}
		node.asked, node.dirty = true, node.hasX
		if flaw == releasesAtStart && !holds && !node.hasX {
			node.released = true
		}
	}
	s.minute, s.due, s.hint.beforeRound = 1, s.tombstone, s.hint.inFlight
	s.copyOfF.beforeRound = s.copyOfF.exists && !s.copyOfF.old && s.nodes[0].asked
	return true
}

// expireMessages ends the first minutes of a round. In the remaining ones, owners that reach a majority hear of each layout
// that it has allowed so far. They may miss a later one.
func (s *modelState) expireMessages(flaw modelFlaw) bool {
	if s.minute != 1 {
		return false
	}
	s.minute = 3
	if s.hint.beforeRound {
		s.hint = modelHint{}
	}
	asksAll := s.nodes[0].asked && s.nodes[1].asked
	return asksAll || s.owners.layout == s.decided || flaw == ignoresMajority
}

func (s *modelState) endRound(modelFlaw) bool {
	if s.minute != 3 {
		return false
	}
	for n := range s.nodes {
		if node := &s.nodes[n]; node.asked && !node.dirty && !isModelHolder(n, s.owners.layout) {
			node.released = true
		}
	}
	if s.due && !s.nodes[0].dirty && !s.nodes[1].dirty {
		s.tombstone, s.removed = false, true
	}
	s.copyOfF.old = s.copyOfF.old || s.copyOfF.beforeRound
	s.cancelRound()
	return true
}

func (s *modelState) restore(flaw modelFlaw) bool {
	c := &s.copyOfF
	s.nodes[0].modelDisk = c.modelDisk
	c.inUse, c.mintedX = c.old && flaw != servesOldDisk, false
	s.interrupt(0)
	return c.exists
}

// setAside gives F an empty disk, with the layout of the peer that has exposed the old one.
func (s *modelState) setAside(layoutOfPeer uint8, flaw modelFlaw) bool {
	c, f := &s.copyOfF, &s.nodes[0]
	if !c.inUse {
		return false
	}
	known := max(f.layout, layoutOfPeer)
	carries := known == c.layout || flaw == carriesAll || flaw == carriesHeld && isModelHolder(0, known)
	f.modelDisk = modelDisk{layout: layoutOfPeer, hasX: c.mintedX && carries}
	c.inUse, c.mintedX = false, false
	return true
}
