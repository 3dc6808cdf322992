package joining

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// seedAnswer is the latest answer of a seed.
type seedAnswer uint8

const (
	noAnswer   seedAnswer = iota // it has not answered yet
	ownAddress                   // it is this node's own address, which is never asked
	ownNode                      // its name led to this node, but may lead to another one next time
	noCluster                    // it is not in a cluster
	refused                      // it refuses to admit this node
	inCluster                    // it is a member of a cluster
)

// seed is the address of a node through which this node joins, with its latest answer.
type seed struct {
	addr       string
	configured bool // it is in Config.Seeds, and not only in a Join request
	hasCalled  bool // its cluster has this node as a member, and this node has not joined it yet; see NoteCall
	asked      bool // the latest request of AskSeeds has asked it to admit this node
	latest     seedAnswer
	answeredAt time.Duration // when the latest answer arrived
	cluster    uint64        // of an answer inCluster or refused
	reason     string        // of an answer refused
}

// isWatched reports whether this node must join the seed's cluster, if it can.
func (s *seed) isWatched() bool { return s.configured || s.hasCalled }

func (s *seed) setAnswer(now core.Now, a seedAnswer, cluster uint64, reason string) {
	s.answeredAt, s.latest, s.cluster, s.reason = now.Mono, a, cluster, reason
}

// redial records that the seed's address led to a node that cannot help, and asks the
// transport for a new connection. The seed's name may lead to another node by now.
func (s *seed) redial(now core.Now, a seedAnswer, out *core.Out) {
	s.setAnswer(now, a, 0, "")
	out.Redial = append(out.Redial, s.addr)
}

func (jn *Joiner) addSeed(addr string) int {
	if i := slices.IndexFunc(jn.seeds, func(s seed) bool { return s.addr == addr }); i >= 0 {
		return i
	}
	s := seed{addr: addr, configured: slices.Contains(jn.cfg.Seeds, addr)}
	if addr == jn.roster.Self.Addr {
		s.latest = ownAddress
	}
	jn.seeds = append(jn.seeds, s)
	return len(jn.seeds) - 1
}

// hasOtherSeeds reports whether this node has a seed other than its own address.
func (jn *Joiner) hasOtherSeeds() bool {
	return slices.ContainsFunc(jn.seeds, func(s seed) bool { return s.latest != ownAddress })
}

// seedOf returns the seed that a reply comes from. It returns nil if the reply is from a
// member, or belongs to an earlier start of this node.
func (jn *Joiner) seedOf(e *core.Envelope) *seed {
	slot := e.Req.Slot()
	if !jn.gossip.IsOwn(e) || int(slot) >= len(jn.seeds) {
		return nil
	}
	return &jn.seeds[slot]
}

// needsSeeds reports whether this node must ask its seeds.
func (jn *Joiner) needsSeeds() bool {
	return len(jn.joins) > 0 || jn.roster.Cluster == 0 && jn.hasOtherSeeds() || jn.expects() || jn.checksSeeds()
}

// AskSeeds sends a request to the seeds when it is due: to all of them if this node has no
// cluster, otherwise to those of the waiting Join requests, or to the configured ones.
func (jn *Joiner) AskSeeds(now core.Now, out *core.Out) {
	if now.Mono < jn.nextSeedRequest || !jn.needsSeeds() {
		return
	}
	jn.nextSeedRequest = now.Mono + jn.gossip.Interval()
	if jn.checksSeeds() {
		jn.checkSeeds(now, out)
		return
	}
	jn.leaving = len(jn.joins) > 0 && jn.roster.Cluster != 0 && jn.reasonToStay(now, out) == ""
	cluster := jn.roster.Cluster
	if jn.leaving {
		cluster = 0
	}
	for i, s := range jn.seeds {
		wanted := jn.roster.Cluster == 0 || slices.ContainsFunc(jn.joins, func(j join) bool { return slices.Contains(j.seeds, i) })
		if wanted && s.latest != ownAddress {
			jn.seeds[i].asked = cluster == 0
			jn.sendToSeed(now, i, cluster, out)
		}
	}
	if jn.expects() {
		jn.askCandidates(now, out)
	}
}

// sendToSeed sends a gossip request to a seed. With cluster 0 it asks to join the seed's
// cluster.
func (jn *Joiner) sendToSeed(now core.Now, seed int, cluster uint64, out *core.Out) {
	state := jn.joinerState()
	if cluster != 0 {
		state = jn.gossip.State(jn.roster.Digest(false))
	}
	jn.gossip.RequestSeed(now, seed, jn.seeds[seed].addr, state, out)
}

// joinerState returns a message that asks to join a cluster. It has this node's own record, and
// the candidates if this node expects others.
func (jn *Joiner) joinerState() core.GossipState {
	rec := roster.PersistentPart(jn.roster.Self)
	rec.State = core.Joining
	rec.IP = jn.roster.Self.IP // the answer must not wait for DNS
	state := core.GossipState{Members: []core.Member{rec}}
	jn.addCandidates(&state)
	return state
}

// AfterRound gossips with a random seed after some of the regular rounds.
func (jn *Joiner) AfterRound(now core.Now, out *core.Out) {
	if len(jn.seeds) > 0 && jn.counters.Rounds%seedRounds == 1 && !jn.checksSeeds() {
		if i := jn.rng.IntN(len(jn.seeds)); jn.seeds[i].latest != ownAddress && !jn.health.IsOlderAt(jn.seeds[i].addr) {
			jn.sendToSeed(now, i, jn.roster.Cluster, out)
		}
	}
}

// DescribeSearch describes what must happen before this node is in a cluster. The text follows
// the words "waits for".
func (jn *Joiner) DescribeSearch() string {
	if jn.awaitsCall() {
		return fmt.Sprintf("a cluster that has it as a member; if none calls within %v, it forms a new one", CallWait(jn.cfg.GossipInterval))
	}
	all := make([]int, len(jn.seeds))
	for i := range all {
		all[i] = i
	}
	return jn.describeSeeds(all)
}

// describeSeeds describes what the seeds must do so that this node can join. The text
// follows the words "waits for".
func (jn *Joiner) describeSeeds(seeds []int) string {
	var unanswered, clusterless, toSelf []string
	for _, i := range seeds {
		s := &jn.seeds[i]
		switch s.latest {
		case noAnswer:
			unanswered = append(unanswered, s.addr)
		case noCluster:
			clusterless = append(clusterless, s.addr)
		case ownNode:
			toSelf = append(toSelf, s.addr)
		case refused:
			return "a seed to admit this node: " + s.reason
		case ownAddress, inCluster:
		}
	}
	var parts []string
	if jn.expects() {
		text, enough := jn.describeCandidates()
		if enough {
			return text
		}
		parts, clusterless = append(parts, text), nil
	}
	if len(unanswered) > 0 {
		parts = append(parts, "seeds "+strings.Join(unanswered, ", ")+" to answer")
	}
	if len(clusterless) > 0 {
		parts = append(parts, "seeds "+strings.Join(clusterless, ", ")+" to be in a cluster; start one node without seeds, and do not let two nodes join each other")
	}
	if len(toSelf) > 0 {
		parts = append(parts, "seeds "+strings.Join(toSelf, ", ")+" to lead to another node; they lead to this one")
	}
	if len(parts) == 0 {
		return "the cluster's members and layouts to be stored on disk"
	}
	return strings.Join(parts, "; and for ")
}
