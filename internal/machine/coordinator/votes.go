package coordinator

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Package quorum counts the votes. This file describes a request to it.

// countVotesAs sets the rule by which the votes of the present task are counted.
func (r *request) countVotesAs(kind quorum.Kind) {
	r.rule = r.ruleFor(kind)
	if kind == quorum.Read && r.mayReduceRead() {
		write := r.ruleFor(quorum.Write)
		l := r.c.view.ReadLayout()
		if least := cmp.Or(write.Least, write.Need(l)); least < cmp.Or(r.rule.Least, r.rule.Need(l)) {
			r.rule.Least = least
		}
	}
}

// mayReduceRead reports whether the read before a write may end with as few nodes as the write needs, if R nodes cannot
// be reached. That keeps overwrites possible with any W nodes.
func (r *request) mayReduceRead() bool {
	o := &r.Options
	if !o.Overwrite || o.Previous || o.IfExists || o.R != 0 { // the last three depend on what a whole quorum has
		return false
	}
	return r.Op == clientop.OpPut || r.Op == clientop.OpDelete && r.rule.Sloppy
}

// ruleFor returns the rule for the reads or for the writes of the request.
func (r *request) ruleFor(kind quorum.Kind) quorum.Rule {
	config, o := &r.c.config, &r.Options
	rule := quorum.Rule{Kind: kind, Sloppy: r.rule.Sloppy, R: config.R, W: config.W, Chosen: o.R, Least: config.MinR}
	if kind == quorum.Write {
		rule.Chosen, rule.Least = o.W, config.MinW
	}
	// Lists and ranges need their whole quorum, and so do requests whose clients have chosen one.
	if r.Op == clientop.OpList || r.readsRows() || o.R != 0 || o.W != 0 || o.Quorum == clientop.QuorumStrict || o.Quorum == clientop.QuorumEach {
		rule.Least = 0
	}
	if rule.Least > 0 && r.avoidsOwner() {
		// The owner serves other clients. This node may have a new disk, and would answer that all keys are missing.
		rule.Least = 0
	}
	return rule
}

// avoidsOwner reports whether an owner is running, but this node exchanges no data with it.
func (r *request) avoidsOwner() bool {
	v := r.c.view
	return slices.ContainsFunc(v.Untrusted, func(n id.Node) bool {
		peer, _ := v.Peer(n)
		return peer.Avoided && v.ReadLayout().Owns(n, r.partition)
	})
}

// quorum returns where the votes stand. All requests share its memory, so it is valid until the next call.
func (r *request) quorum() *quorum.Quorum {
	q := &r.c.quorum
	q.Rule, q.Partition, q.Self, q.Peers, q.Cluster = r.rule, r.partition, r.own.Voter, q.Peers[:0], r
	for i := range r.calls.peers {
		q.Peers = append(q.Peers, r.calls.peers[i].Voter)
	}
	return q
}

// layouts returns the layouts in which the request needs a quorum. A new version needs one in each live layout, and
// everything else in the layout that reads use.
func (r *request) layouts() []*ring.Layout {
	all := r.c.view.Layouts.Live
	if !r.minted {
		i := slices.Index(all, r.c.view.ReadLayout())
		all = all[i : i+1]
	}
	if !r.each {
		return all
	}
	all = slices.Clone(all)
	for i := range r.c.view.OtherDatacentres {
		// A read needs all live layouts, too. Another datacentre may have ended its change since, and have newer writes. While it
		// copied its first data, the owners in its older layout were those of this datacentre.
		if s := &r.c.view.OtherDatacentres[i]; !r.c.view.Fills(s) {
			all = append(all, s.Layouts.Live...)
		}
	}
	return all
}

// lacksConfirmedOwners reports whether a write must be refused because only new disks would store it.
func (r *request) lacksConfirmedOwners() bool {
	v, w := r.c.view, r.c.config.W
	allowed := v.MayWriteStrictlyUnfilled(w, r.Options.W)
	if r.rule.Sloppy {
		allowed = v.MayWriteSloppilyUnfilled(w, cmp.Or(r.Options.W, r.rule.Least))
	}
	return !allowed && !r.c.local.IsFilled(r.partition)
}

// stateOf returns how far the part of an owner is, this node included.
func (r *request) stateOf(owner id.Node) quorum.State {
	if owner == r.own.Node {
		return r.own.State
	}
	if p := r.calls.owner(owner); p != nil {
		return p.State
	}
	return quorum.Idle
}

// awaitsAnswer reports whether a node that was asked may still answer, this one included.
func (r *request) awaitsAnswer() bool {
	return r.own.State == quorum.Asked || r.calls.inState(quorum.Asked) != nil
}

// Status implements quorum.Cluster.
func (r *request) Status(n id.Node) core.Status { return r.c.status(n) }

// AnswersReads implements quorum.Cluster. In this datacentre and in each other one, the owners of one layout answer reads. The
// new owners in any other layout are still copying, or have been replaced.
func (r *request) AnswersReads(l *ring.Layout) bool {
	v := r.c.view
	return l == v.ReadLayout() || slices.ContainsFunc(v.OtherDatacentres, func(s core.Datacentre) bool { return l == s.Layouts.Reading() })
}
