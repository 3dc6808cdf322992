package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/bug"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
)

// stage is a part of a pull. The package's documentation says why they have this order.
type stage uint8

const (
	firstHints  stage = iota // all members end their older requests, and send their hints
	secondHints              // they send their hints again
	replicas                 // the owners send their replicas
)

// source is a node from which a pull copies.
type source struct {
	node       id.Node
	kind       sourceKind
	generation uint32   // of its requests; each source has its own
	after      core.Key // all keys that it has up to this one are stored here
	done       bool     // it has no keys after that one
	unfilled   bool     // it was not filled when it sent one of its chunks
	kept       bool     // one of its chunks had core.PullReply.Kept
	keeps      bool     // its latest chunk had it
	equal      int      // how often its latest answers had few keys in a row, at most maxEqual
}

// sourceKind says what a source sends. A pull prefers the earlier kinds.
type sourceKind uint8

const (
	hintsOfMember sourceKind = iota
	// replicaOfOwner counts only in the stage replicas. Before it, an owner is asked while a member that must send its
	// hints cannot be reached, so that the data is copied all the same.
	replicaOfOwner
	// replicaOfNextOwner is that of a node which gains the partition in a layout change. It never counts as filled.
	replicaOfNextOwner
	replicaOfOtherSite
)

// beginStage gives a pull the sources of a stage.
func (h *Handoff) beginStage(p *pull, s stage) {
	invariant.Check(!p.call.Pending(), "a stage begins only while no chunk is requested")
	p.stage, p.sources = s, nil
	for _, n := range p.from.Owners(p.partition) {
		h.addSource(p, n, replicaOfOwner)
	}
	h.rng.Shuffle(len(p.sources), func(i, j int) { p.sources[i], p.sources[j] = p.sources[j], p.sources[i] })
	if s == replicas {
		h.addNextOwners(p)
		h.addOtherSites(p)
		return
	}
	for _, peer := range h.view.Peers {
		h.addSource(p, peer.ID, hintsOfMember)
	}
	for _, m := range p.from.Members() {
		if _, known := h.view.Peer(m.ID); !known { // its record arrives soon
			h.addSource(p, m.ID, hintsOfMember)
		}
	}
}

// addNextOwners adds the nodes that gain the partition as sources of a refill. They vote on writes already, so one of them
// may have the only other copy of a write that the lost disk has acknowledged (scenario refill-while-growing).
func (h *Handoff) addNextOwners(p *pull) {
	if !p.refill || bug.On(bug.SkipNextOwners) {
		return
	}
	for _, n := range h.view.Layouts.Newest().Owners(p.partition) {
		if !p.from.Owns(n, p.partition) && !h.view.IsForeign(n) {
			h.addSource(p, n, replicaOfNextOwner)
		}
	}
}

// addOtherSites adds the owners in other sites as sources.
func (h *Handoff) addOtherSites(p *pull) {
	for i := range h.view.Sites {
		for _, n := range h.view.Sites[i].Layouts.Reading().Owners(p.partition) {
			if h.view.IsForeign(n) && !p.from.Owns(n, p.partition) && !bug.On(bug.SkipOtherSite) {
				h.addSource(p, n, replicaOfOtherSite)
			}
		}
	}
}

func (h *Handoff) addSource(p *pull, n id.Node, kind sourceKind) {
	if n != h.config.Self {
		h.pullGeneration++
		p.sources = append(p.sources, source{node: n, kind: kind, generation: h.pullGeneration})
	}
}

// advance begins the next stages of a pull that has all it needs from the present one. It reports whether the pull is
// complete.
func (h *Handoff) advance(p *pull) (complete bool) {
	for !slices.ContainsFunc(p.sources, func(s source) bool { return h.needs(p, &s) }) {
		if p.stage == replicas {
			held := h.mustHold(p)
			if held && !p.held {
				p.held, h.changed = true, true
			}
			return !held
		}
		h.beginStage(p, p.stage+1)
	}
	return false
}

// needs reports whether the stage of a pull cannot end without a source.
func (h *Handoff) needs(p *pull, s *source) bool {
	switch {
	case s.done || h.isRemoved(s.node):
		return false
	case s.kind == hintsOfMember:
		return h.needsHints(p, s.node)
	case p.stage != replicas || h.hasEnoughFilled(p):
		return false
	case s.kind == replicaOfOwner:
		return !bug.On(bug.SkipUnfilled) || !h.isFilling(s.node)
	case s.kind == replicaOfNextOwner:
		return h.view.Layouts.Owns(s.node, p.partition) // the change may have been cancelled
	}
	// One owner in another site is enough. The link may be cut for long, so a dead one is not waited for.
	peer, known := h.view.Peer(s.node)
	return known && peer.Status != core.Dead && p.countFilled(replicaOfOtherSite) == 0
}

// needsHints reports whether a pull must ask a node for its hints.
func (h *Handoff) needsHints(p *pull, n id.Node) bool {
	peer, known := h.view.Peer(n)
	switch {
	case max(h.view.Agreed, h.view.Possible) < core.FormatFill || bug.On(bug.SkipHints):
		return false
	case !known:
		return p.from.Has(n) && !h.isOfOtherSite(p)
	case p.refill && p.stage == firstHints && h.oldVotesEnd != 0 && !bug.On(bug.SkipDeadHints):
		return true // any member may be the coordinator of a request
	case h.view.IsForeign(n):
		return false
	case peer.Status != core.Dead:
		return true
	}
	// If a copy is lost, the dead member may have the only other one (scenario refill-dead-fallback).
	lost := p.refill || slices.ContainsFunc(p.from.Owners(p.partition), h.isRemoved) || h.replacesRefill(p)
	return lost && p.from.Has(n) && !bug.On(bug.SkipDeadHints)
}

// replacesRefill reports whether a pull takes its partition from an owner that is not filled. The layout change ends that
// owner's refill, so the pull must wait for the same hints (scenario replace-unfilled).
func (h *Handoff) replacesRefill(p *pull) bool {
	return !bug.On(bug.ReplaceRefill) && slices.ContainsFunc(p.from.Owners(p.partition), func(n id.Node) bool {
		return h.isFilling(n) && !h.view.Layouts.Newest().Owns(n, p.partition)
	})
}

// isOfOtherSite reports whether a pull copies the first data of this site from another one.
func (h *Handoff) isOfOtherSite(p *pull) bool {
	return slices.ContainsFunc(p.from.Owners(p.partition), h.view.IsForeign)
}

// hasEnoughFilled reports whether a pull has read N−W+1 filled owners, so that it has each acknowledged write. This node
// counts if it is one of them.
func (h *Handoff) hasEnoughFilled(p *pull) bool {
	filled := p.countFilled(replicaOfOwner)
	if !p.refill && p.from.Owns(h.config.Self, p.partition) {
		filled++
	}
	return filled >= p.from.Overlap(h.config.W) || filled > 0 && bug.On(bug.PullFromOne)
}

// hasReadAllOwners reports whether a pull has read each other owner to its end, except those that were removed.
func (h *Handoff) hasReadAllOwners(p *pull) bool {
	for _, n := range p.from.Owners(p.partition) {
		read := slices.ContainsFunc(p.sources, func(s source) bool { return s.node == n && s.done })
		if !read && n != h.config.Self && !h.isRemoved(n) {
			return false
		}
	}
	return true
}

// countFilled returns how many filled sources of a kind a pull has read to their end.
func (p *pull) countFilled(kind sourceKind) (n int) {
	for i := range p.sources {
		if s := &p.sources[i]; s.kind == kind && s.done && (!s.unfilled || bug.On(bug.UnfilledSource)) {
			n++
		}
	}
	return n
}

// nextSource returns the index of the source to ask, or −1 if none of those that could help can be reached. Of equally
// good ones it takes the first.
func (h *Handoff) nextSource(p *pull) int {
	best, bestRank := -1, 0
	for i := range p.sources {
		s := &p.sources[i]
		early := p.stage != replicas && s.kind == replicaOfOwner && !s.done && !h.isRemoved(s.node)
		if !early && !h.needs(p, s) || h.isDown(s.node) {
			continue
		}
		rank := 2 * int(s.kind)
		if s.kind != hintsOfMember && h.isFilling(s.node) {
			rank++
		}
		if best < 0 || rank < bestRank {
			best, bestRank = i, rank
		}
	}
	return best
}

// askFilledAgain lets a pull read those owners again that have become filled since the view before. They count then.
func (h *Handoff) askFilledAgain(p *pull, before *core.View) {
	for i := range p.sources {
		s := &p.sources[i]
		if old, _ := before.Peer(s.node); p.stage == replicas && s.unfilled && s.done && old.Filling && !h.isFilling(s.node) {
			h.pullGeneration++
			*s = source{node: s.node, kind: s.kind, generation: h.pullGeneration}
		}
	}
}

// isRemoved reports whether a member of a live layout was removed from the cluster.
func (h *Handoff) isRemoved(n id.Node) bool { return slices.Contains(h.view.Gone, n) }

// isDown reports whether a node looks dead, or its breaker is open.
func (h *Handoff) isDown(n id.Node) bool {
	p, _ := h.view.Peer(n)
	return p.Status == core.Dead || h.caller.Open(n)
}

// isFilling reports whether a node has said that its disk is not filled.
func (h *Handoff) isFilling(n id.Node) bool {
	p, _ := h.view.Peer(n)
	return p.Filling
}
