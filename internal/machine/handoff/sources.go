package handoff

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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
	node     id.Node
	kind     sourceKind
	req      core.ReqID  // of all requests to it
	after    kvstore.Key // all keys that it has up to this one are stored here
	done     bool        // it has no keys after that one
	unfilled bool        // it was not filled when it sent one of its chunks
	kept     bool        // one of its chunks had core.PullReply.Kept
	keeps    bool        // its latest chunk had it
	equal    int         // number of consecutive answers with few keys, at most maxEqual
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
	replicaOfOtherDatacentre
)

// beginStage gives a pull the sources of a stage.
func (p *pull) beginStage(s stage) {
	invariant.Check(!p.call.Pending(), "a stage begins only while no chunk is requested")
	p.stage, p.sources = s, nil
	for _, n := range p.from.Owners(p.partition) {
		p.addSource(n, replicaOfOwner)
	}
	p.puller.rng.Shuffle(len(p.sources), func(i, j int) { p.sources[i], p.sources[j] = p.sources[j], p.sources[i] })
	if s == replicas {
		p.addNextOwners()
		p.addOtherDatacentres()
		return
	}
	for _, peer := range p.view.Peers {
		p.addSource(peer.ID, hintsOfMember)
	}
	for _, m := range p.from.Members() {
		if _, known := p.view.Peer(m.ID); !known { // its record arrives soon
			p.addSource(m.ID, hintsOfMember)
		}
	}
}

// addNextOwners adds the nodes that gain the partition as sources of a refill.
func (p *pull) addNextOwners() {
	if !p.refill {
		return
	}
	// These nodes vote on writes already, so one of them may have the only other copy of a write that the lost disk has
	// acknowledged. Reads would miss that write if the refill left them out (scenario refill-while-growing).
	for _, n := range p.view.Layouts.Newest().Owners(p.partition) {
		if !p.from.Owns(n, p.partition) && !p.view.IsForeign(n) {
			p.addSource(n, replicaOfNextOwner)
		}
	}
}

// addOtherDatacentres adds the owners in other datacentres as sources.
func (p *pull) addOtherDatacentres() {
	// All owners in this datacentre may have new disks. If they copied only from each other, they would count as filled,
	// and answer reads without the keys that another datacentre still has.
	for i := range p.view.OtherDatacentres {
		for _, n := range p.view.OtherDatacentres[i].Layouts.Reading().Owners(p.partition) {
			if p.view.IsForeign(n) && !p.from.Owns(n, p.partition) {
				p.addSource(n, replicaOfOtherDatacentre)
			}
		}
	}
}

func (p *pull) addSource(n id.Node, kind sourceKind) {
	if n != p.config.Self {
		p.sources = append(p.sources, source{node: n, kind: kind, req: p.puller.newID()})
	}
}

// advance begins the next stages of a pull that has all it needs from the present one. It reports whether the pull is
// complete.
func (p *pull) advance() (complete bool) {
	for p.firstNeeded() < 0 {
		if p.stage == replicas {
			held := p.mustHold() || p.awaitsAdmission()
			if held && !p.held {
				p.held, p.changed = true, true
			}
			return !held
		}
		p.beginStage(p.stage + 1)
	}
	return false
}

// awaitsAdmission reports whether a refill that has read all its sources must wait until the voters admit this disk.
func (p *pull) awaitsAdmission() bool {
	if !p.refill || p.view.MayEndIncompleteRefill() || p.hasEnoughFilled() {
		return false
	}
	// A datacentre that has lost all its disks has no voters, and gets its data from another one. That is not enough if the layout
	// has no other member: nobody has then confirmed that more than one disk is lost.
	rebuildsDatacentre := p.countFilled(replicaOfOtherDatacentre) > 0 && len(p.from.Members()) > 1
	return !rebuildsDatacentre
}

// firstNeeded returns the index of the first source that the stage needs, or −1.
func (p *pull) firstNeeded() int {
	return slices.IndexFunc(p.sources, func(s source) bool { return p.needs(&s) })
}

// isUnread reports whether a source may have more to send.
func (p *pull) isUnread(s *source) bool { return !s.done && !p.isRemoved(s.node) }

// needs reports whether the stage of a pull cannot end without a source.
func (p *pull) needs(s *source) bool {
	switch {
	case !p.isUnread(s):
		return false
	case s.kind == hintsOfMember:
		return p.needsHints(s.node)
	case p.stage != replicas || p.hasEnoughFilled():
		return false
	case s.kind == replicaOfOwner:
		// With too few filled sources, the pull also reads the owners that are not filled. Such an owner votes on writes,
		// so it may have the only remaining copy of an acknowledged one.
		return true
	case s.kind == replicaOfNextOwner:
		return p.view.Layouts.Owns(s.node, p.partition) // the change may have been cancelled
	}
	// One owner in another datacentre is enough. The link may be cut for long, so a dead one is not waited for.
	peer, known := p.view.Peer(s.node)
	return known && peer.Status != core.Dead && p.countFilled(replicaOfOtherDatacentre) == 0
}

// needsHints reports whether a pull must ask a node for its hints.
func (p *pull) needsHints(n id.Node) bool {
	// A fallback may have the only other copy of an acknowledged write, in a hint. A pull that read only the owners would
	// end without that write, and the loss of one more disk would lose it.
	peer, known := p.view.Peer(n)
	oldVotesCount := p.refill && p.stage == firstHints && p.puller.oldVotesEnd != 0
	switch {
	case !known:
		return p.from.Has(n) && !p.isOfOtherDatacentre()
	case oldVotesCount:
		// Any member, even one that seems dead, may coordinate a write that still counts the vote of the old disk. It
		// answers when such requests are over, so that the copy includes their writes.
		return true
	case p.view.IsForeign(n):
		return false
	case peer.Status != core.Dead:
		return true
	case p.awaitsAdoption(&peer):
		return true
	}
	// If a copy is lost, the dead member may have the only other one (scenario refill-dead-fallback).
	lost := p.refill || slices.ContainsFunc(p.from.Owners(p.partition), p.isRemoved) || p.replacesRefill()
	return lost && p.from.Has(n)
}

// awaitsAdoption reports whether a pull for a layout change must wait until an old owner knows of that change.
func (p *pull) awaitsAdoption(peer *core.Peer) bool {
	// The owners that were read refuse the old layout, but forget that if they lose their disks. This owner and such a new disk could
	// then acknowledge a write that the finished copy lacks (scenario absent-owner). The change waits for this owner anyway, unless it
	// is not in the next layout.
	return !p.gain.IsZero() && peer.Behind && p.from.Owns(peer.ID, p.partition) && p.view.Layouts.Newest().Has(peer.ID)
}

// replacesRefill reports whether a pull takes its partition from an owner that is not filled.
func (p *pull) replacesRefill() bool {
	// The layout change ends that owner's refill, so the pull must wait for the hints of dead members in its place. Such
	// a hint may be the last copy of a write that the lost disk has acknowledged (scenario replace-unfilled).
	return slices.ContainsFunc(p.from.Owners(p.partition), func(n id.Node) bool {
		return p.isFilling(n) && !p.view.Layouts.Newest().Owns(n, p.partition)
	})
}

// isOfOtherDatacentre reports whether a pull copies the first data of this datacentre from another one.
func (p *pull) isOfOtherDatacentre() bool {
	return slices.ContainsFunc(p.from.Owners(p.partition), p.view.IsForeign)
}

// hasEnoughFilled reports whether a pull has read N−W+1 filled owners, so that it has each acknowledged write. This node
// counts if it is one of them.
func (p *pull) hasEnoughFilled() bool {
	filled := p.countFilled(replicaOfOwner)
	if !p.refill && p.from.Owns(p.config.Self, p.partition) {
		filled++
	}
	// Up to N−W owners may have missed an acknowledged write. A copy from only those would lack it, and so would a read
	// of this node and one of them.
	return filled >= p.from.Overlap(p.config.W)
}

// hasReadAllOwners reports whether a pull has read each other owner to its end, except those that were removed.
func (p *pull) hasReadAllOwners() bool {
	for _, n := range p.from.Owners(p.partition) {
		read := slices.ContainsFunc(p.sources, func(s source) bool { return s.node == n && s.done })
		if !read && n != p.config.Self && !p.isRemoved(n) {
			return false
		}
	}
	return true
}

// countFilled returns how many filled sources of a kind a pull has read to their end.
func (p *pull) countFilled(kind sourceKind) (n int) {
	for _, s := range p.sources {
		if s.unfilled {
			// This source may have lost writes that it has acknowledged. If it counted, the pull could end before it has
			// read an owner that still has them.
			continue
		}
		if s.kind == kind && s.done {
			n++
		}
	}
	return n
}

// nextSource returns the index of the source to ask, or −1 if none of those that could help can be reached. Of equally
// good ones it takes the first.
func (p *pull) nextSource() int {
	best, bestRank := -1, 0
	for i := range p.sources {
		s := &p.sources[i]
		early := p.stage != replicas && s.kind == replicaOfOwner && p.isUnread(s)
		if !early && !p.needs(s) || p.caller.IsDown(s.node) {
			continue
		}
		rank := 2 * int(s.kind)
		if s.kind != hintsOfMember && p.isFilling(s.node) {
			rank++
		}
		if best < 0 || rank < bestRank {
			best, bestRank = i, rank
		}
	}
	return best
}

// askFilledAgain reads the owners again that have become filled since an earlier view, so that they count as filled sources.
func (p *pull) askFilledAgain(before *core.View) {
	for i := range p.sources {
		s := &p.sources[i]
		old, _ := before.Peer(s.node)
		readUnfilled := p.stage == replicas && s.unfilled && s.done
		if readUnfilled && old.Filling && !p.isFilling(s.node) {
			*s = source{node: s.node, kind: s.kind, req: p.puller.newID()}
		}
	}
}
