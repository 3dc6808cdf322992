package joining

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// searchRounds is the number of gossip intervals for which a node looks for other new nodes,
	// and for an existing cluster, before it forms one.
	searchRounds = 5

	// formingRounds is the minimum number of gossip intervals after which a founder gives up a
	// cluster that not all of its first members have joined. A random part is added, so that two
	// founders that wait for each other's members do not give up together.
	formingRounds = 30

	// maxListed limits the nodes that a text names.
	maxListed = 10
)

// founding is the part of this node in the start of a cluster.
type founding struct {
	candidates []*candidate  // the other new nodes that expect as many as this one, sorted by ID
	turnSince  time.Duration // since when this node may form the cluster; core.Never: it may not
	giveUpAt   time.Duration // when this node gives up the cluster that it forms; 0: not set yet

	misfit   string // why another new node is none of the candidates; the text follows "waits for"
	misfitAt time.Duration
}

// candidate is another new node.
type candidate struct {
	rec       core.Member
	lastHeard time.Duration // its latest sign of life, or when it became known
	everHeard bool          // it has shown a sign of life
}

// expects reports whether this node forms a cluster together with others, or joins one.
func (jn *Joiner) expects() bool { return jn.roster.Cluster == 0 && jn.cfg.Expect > 0 && !jn.cfg.Spare }

// addCandidates tells the receiver of a message about this node as a candidate, and about those
// that it has heard.
func (jn *Joiner) addCandidates(state *core.GossipState) {
	if !jn.expects() {
		return
	}
	state.Expect = jn.cfg.Expect
	state.Members[0].Heartbeat = jn.roster.Self.Heartbeat
	var heard []*core.Member
	for _, c := range jn.founding.candidates {
		if c.everHeard { // otherwise nodes that have stopped would be passed on for ever
			heard = append(heard, &c.rec)
		}
	}
	state.Members = jn.roster.AppendRecords(state.Members, heard)
}

// hearCandidates takes the candidates from another new node's message.
func (jn *Joiner) hearCandidates(now core.Now, sender *core.Member, state *core.GossipState) {
	f := &jn.founding
	switch {
	case !jn.expects() || state.Expect == 0:
		return
	case sender.ID == jn.roster.Self.ID:
		if sender.Addr != jn.roster.Self.Addr {
			f.misfit = fmt.Sprintf("another ID for this node or the one at %s; both have the ID %s", sender.Addr, sender.ID)
			f.misfitAt = now.Mono
		}
		return
	case state.Expect != jn.cfg.Expect:
		f.misfit = fmt.Sprintf("all new nodes to have the same --expect (Expect); it is %d here, but %d at node %s", jn.cfg.Expect, state.Expect, sender.ID)
		f.misfitAt = now.Mono
		return
	}
	for _, rec := range state.Members {
		if rec.ID != jn.roster.Self.ID && roster.Check(rec) == nil && rec.Incarnation > 0 {
			jn.hearCandidate(now, rec, rec.ID == sender.ID)
		}
	}
}

// hearCandidate takes the record of a candidate. One that others have passed on is a sign of
// life only if its heartbeat has grown.
func (jn *Joiner) hearCandidate(now core.Now, rec core.Member, direct bool) {
	f := &jn.founding
	i, found := slices.BinarySearchFunc(f.candidates, rec.ID, func(c *candidate, n id.Node) int { return cmp.Compare(c.rec.ID, n) })
	if !found {
		if !jn.roster.AtLimit(len(f.candidates)) {
			f.candidates = slices.Insert(f.candidates, i, &candidate{rec: rec, lastHeard: now.Mono, everHeard: direct})
		}
		return
	}
	c := f.candidates[i]
	newer := cmp.Or(cmp.Compare(rec.Incarnation, c.rec.Incarnation), cmp.Compare(rec.Heartbeat, c.rec.Heartbeat)) > 0
	if direct || newer && rec.Instance == c.rec.Instance {
		c.rec, c.lastHeard, c.everHeard = rec, now.Mono, true
	}
}

// askCandidates sends a request to a few candidates, and always to the one that will form the
// cluster.
func (jn *Joiner) askCandidates(now core.Now, out *core.Out) {
	jn.roster.Self.Heartbeat++
	candidates := jn.founding.candidates
	for i := range min(len(candidates), 1+gossip.Fanout) {
		if i > 0 && len(candidates) > 1+gossip.Fanout {
			i = 1 + jn.rng.IntN(len(candidates)-1)
		}
		jn.gossip.Request(now, &candidates[i].rec, jn.joinerState(), out)
	}
}

// Advance returns the first members when it is this node's turn to form a cluster. giveUp says that
// this node must leave the cluster that it forms, because its first members do not come. accepted
// says that it has accepted the decision that completes the cluster.
func (jn *Joiner) Advance(now core.Now, accepted bool) (first []core.Member, giveUp bool) {
	jn.now = now.Mono
	switch f := &jn.founding; {
	case !jn.roster.CanSend():
	case now.Mono >= jn.formAt:
		return []core.Member{jn.roster.Self}, false
	case jn.expects():
		first = jn.firstMembers(now)
		if first == nil {
			f.turnSince = core.Never
			return nil, false
		}
		f.turnSince = min(f.turnSince, now.Mono)
		if now.Mono-f.turnSince >= searchRounds*jn.cfg.GossipInterval {
			return first, false
		}
	case jn.topology.Forming():
		if f.giveUpAt == 0 {
			f.giveUpAt = now.Mono + time.Duration(float64(formingRounds*jn.cfg.GossipInterval)*(1+jn.rng.Float64()))
		}
		return nil, jn.mustGiveUp(now, accepted)
	}
	return nil, false
}

// mustGiveUp reports whether this node has waited long enough for the first members of its incomplete cluster.
func (jn *Joiner) mustGiveUp(now core.Now, accepted bool) bool {
	founder := jn.topology.Founder()
	if founder != jn.roster.Self.Disk() {
		// A member stays even if the founder is silent, because the founder may have completed the cluster and serve. If
		// the member formed another cluster, there would be two with different data.
		return false
	}
	return now.Mono >= jn.founding.giveUpAt && !accepted
}

// firstMembers returns the members of the cluster that this node may form: itself and all
// candidates that it hears. It returns nil if there are too few, or one with a lower ID.
func (jn *Joiner) firstMembers(now core.Now) []core.Member {
	f := &jn.founding
	f.candidates = slices.DeleteFunc(f.candidates, func(c *candidate) bool { return now.Mono-c.lastHeard > jn.health.SilenceTimeout() })
	first := []core.Member{jn.roster.Self}
	for _, c := range f.candidates {
		if c.everHeard {
			first = append(first, c.rec)
		}
	}
	if len(first) < jn.cfg.Expect || first[1].ID < jn.roster.Self.ID {
		return nil
	}
	return first
}

// admitsToForming reports whether a node may join a forming cluster through this member. Without
// its founder the cluster may be given up, and must not spread.
func (jn *Joiner) admitsToForming(joiner id.Node) bool {
	founder := jn.topology.Founder()
	return joiner != founder.Node && (founder == jn.roster.Self.Disk() || jn.roster.Hears(founder.Node))
}

// FounderLeft reports whether a message proves that this node's cluster can never be complete,
// because the founder's node is in no cluster or in another one. The message may be older than the
// cluster, so the founder must also have been silent in the cluster for as long as messages live.
func (jn *Joiner) FounderLeft(now core.Now, sender *core.Member, cluster uint64) bool {
	if !jn.topology.Forming() || cluster == jn.roster.Cluster || sender.ID != jn.topology.Founder().Node || sender.ID == jn.roster.Self.ID {
		return false
	}
	p, ok := jn.roster.Peer(sender.ID)
	return !ok || now.Mono-p.Health.LastHeard > max(jn.health.SilenceTimeout(), jn.gossip.MessageTimeout())
}

// describeCandidates describes what must happen before this node is in a cluster. enough reports
// whether there are enough new nodes. The text follows the words "waits for".
func (jn *Joiner) describeCandidates() (text string, enough bool) {
	f := &jn.founding
	if f.misfit != "" && jn.now-f.misfitAt <= jn.health.SilenceTimeout() {
		return f.misfit, true
	}
	var heard []string
	for _, c := range f.candidates {
		if c.everHeard {
			heard = append(heard, string(c.rec.ID))
		}
	}
	switch {
	case len(heard) == 0:
		return fmt.Sprintf("other new nodes, to form a cluster of at least %d with them; it has found none", jn.cfg.Expect), false
	case len(heard)+1 < jn.cfg.Expect:
		return fmt.Sprintf("more new nodes, to form a cluster of at least %d with them; it has found only %s", jn.cfg.Expect, listSome(heard)), false
	case heard[0] < string(jn.roster.Self.ID):
		return fmt.Sprintf("node %s to form the cluster", heard[0]), true
	}
	return "the end of its search for a cluster and other new nodes, to form one with " + listSome(heard), true
}

// DescribeForming describes what is missing until the cluster is complete. The text follows the
// words "waits for".
func (jn *Joiner) DescribeForming() string {
	founder, missing := jn.topology.Founder().Node, jn.roster.Missing()
	switch {
	case len(missing) == 0:
		return fmt.Sprintf("node %s to confirm that the cluster has all its first nodes", founder)
	case slices.Contains(missing, string(founder)):
		return fmt.Sprintf("node %s, which forms the cluster; if it is permanently lost, start the other new nodes with empty data directories", founder)
	}
	return fmt.Sprintf("%s to join the cluster; it serves requests when all its first nodes have joined", listSome(missing))
}

// listSome returns the first few names.
func listSome(names []string) string {
	if more := len(names) - maxListed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), more)
	}
	return strings.Join(names, ", ")
}
