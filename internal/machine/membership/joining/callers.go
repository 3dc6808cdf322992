package joining

import (
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// callRounds is the number of gossip intervals for which an empty node waits for a call. A member calls a dead
	// peer in each round.
	callRounds = 2
	// reconnectTime is added, because the member may pause for so long between two attempts to connect.
	reconnectTime = time.Second

	// maxCallers limits the callers that become seeds. Each one can admit this node.
	maxCallers = 8
)

// CallWait returns how long an empty node without seeds waits for a call, before it forms a cluster.
func CallWait(gossipInterval time.Duration) time.Duration {
	return callRounds*gossipInterval + reconnectTime
}

// call is gossip from a member of another cluster that is addressed to this node's ID.
type call struct {
	from    id.Node
	addr    string
	cluster uint64
	at      time.Duration
}

// Begin starts the wait for a call, if this node would otherwise form a cluster by itself. It reports whether
// the node must form that cluster at once.
func (jn *Joiner) Begin(now core.Now) (forms bool) {
	if jn.roster.Cluster != 0 || jn.hasOtherSeeds() || jn.cfg.Expect != 0 {
		return false
	}
	if !jn.cfg.FixedAddr {
		return true // no cluster can know this address
	}
	jn.formAt = now.Mono + CallWait(jn.cfg.GossipInterval)
	return false
}

// awaitsCall reports whether this node will form a cluster by itself, unless another one calls it first.
func (jn *Joiner) awaitsCall() bool { return jn.formAt != core.Never }

// NoteCall handles a request from a member of another cluster. If it is addressed to this node's ID, that cluster
// has this node as a member, and this node has lost the disk that knew it.
func (jn *Joiner) NoteCall(now core.Now, e *core.Envelope, sender *core.Member, cluster uint64) {
	isCall := e.To == jn.roster.Self.ID && e.Req.Machine() == core.MachineMembership
	if !isCall || !jn.cfg.FixedAddr || jn.cfg.Expect != 0 {
		// New nodes that expect others find their cluster through the seeds. Members of a cluster that
		// they have given up may still call them.
		return
	}
	switch {
	case jn.roster.Cluster == 0 && !jn.awaitsCall() && jn.callers() == 0:
		// The operator has named the cluster to join.
	case jn.roster.Cluster == 0 || jn.isAlone():
		jn.formAt = core.Never
		jn.addCaller(now, sender.Addr, cluster)
	default:
		// This node's cluster has grown. The caller may as well be left over from an earlier cluster at the same
		// addresses, and must not be able to stop the new one.
		if jn.now-jn.rival.at > jn.health.SilenceTimeout() || jn.rival.cluster == 0 {
			jn.rival = call{from: sender.ID, addr: sender.Addr, cluster: cluster}
		}
		if jn.rival.from == sender.ID {
			jn.rival.at = now.Mono
		}
	}
}

// addCaller makes a caller a seed, and asks it at once.
func (jn *Joiner) addCaller(now core.Now, addr string, cluster uint64) {
	isKnown := slices.ContainsFunc(jn.seeds, func(s seed) bool { return s.addr == addr && s.hasCalled })
	if isKnown || jn.callers() >= maxCallers || len(jn.seeds) >= gossip.MaxSeeds || addr == jn.roster.Self.Addr {
		return
	}
	s := &jn.seeds[jn.addSeed(addr)]
	s.hasCalled = true
	s.setAnswer(now, inCluster, cluster, "")
	jn.nextSeedRequest = now.Mono
}

// callers returns the number of seeds that have called this node.
func (jn *Joiner) callers() (n int) {
	for i := range jn.seeds {
		if jn.seeds[i].hasCalled {
			n++
		}
	}
	return n
}

// DescribeReturn returns "" unless this node has formed a cluster although another one has it as a member. The node must not
// serve then: it would answer "not found" for that cluster's keys, and acknowledge writes that its members never see. The text
// follows the words "waits for".
func (jn *Joiner) DescribeReturn() string {
	i := slices.IndexFunc(jn.seeds, func(s seed) bool { return s.hasCalled })
	if i < 0 || jn.roster.Cluster == 0 {
		return ""
	}
	return fmt.Sprintf("its return to the cluster of the node at %s, which has %s as a member; this node has formed a second cluster",
		jn.seeds[i].addr, jn.roster.Self.ID)
}

// howToReturn tells the operator of a node with keys how it can return to the cluster that calls it.
const howToReturn = "to return, start this node on another port, save the keys with 'dynamo backup FILE', start it here with an empty data directory, " +
	"and run 'dynamo restore FILE'; to stay, remove this node from that cluster or stop that cluster, and restart this node"

// DescribeRival returns "" unless another cluster calls this node, whose own cluster has several members.
func (jn *Joiner) DescribeRival() string {
	r := &jn.rival
	if r.cluster == 0 || jn.now-r.at > jn.health.SilenceTimeout() {
		return ""
	}
	return fmt.Sprintf("node %s at %s is in cluster %016x, which has this node as a member too; "+
		"choose one of the two clusters, save the keys of the other with 'dynamo backup FILE', and start its nodes with empty data directories",
		r.from, r.addr, r.cluster)
}
