package sentinel

import (
	"cmp"
	"net"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// DefaultName is the name that exists in each cluster. The other names are its aliases, and the IDs of nodes.
const DefaultName = "mymaster"

// Node is a member as clients of Redis reach it.
type Node struct {
	ID         id.Node
	Host, Port string
	Start      uint64 // see core.Member
}

// nodeAt returns a member with one of its addresses. ok is false if that is empty or malformed.
func nodeAt(m *telemetry.MemberStatus, addr string) (n Node, ok bool) {
	host, port, err := net.SplitHostPort(addr)
	return Node{ID: m.ID, Host: host, Port: port, Start: m.Start}, err == nil
}

// Master is a name with the node that its clients should use.
type Master struct {
	Name string
	Node
}

// Peer is another node that clients can ask.
type Peer struct {
	Node
	Down bool
}

// Directory has the answers of a node at one time. It is immutable.
type Directory struct {
	Masters       []Master        // sorted by name; none if no node serves
	Sentinels     []Peer          // the other members of the datacentre that answer Sentinel
	SentinelPorts []Peer          // those of them that have a Sentinel port, with its address
	Offer         core.RedisOffer // of this node
	Provisional   bool            // the answers will change soon, unless the status does
	Switches      []Switch        // since the latest directory that had masters
	InUse         bool            // a client has used Sentinel at some member, since the start of that member
	Redirects     bool            // other nodes can serve clients better than this one
	AwaitsAnswers bool            // this node will give up its names as soon as Local.OwesAnswers is false
}

// Master returns the entry of a name.
func (d *Directory) Master(name string) (Master, bool) { return masterIn(d.Masters, name) }

func masterIn(masters []Master, name string) (Master, bool) {
	i, ok := slices.BinarySearchFunc(masters, name, func(m Master, name string) int { return cmp.Compare(m.Name, name) })
	if !ok {
		return Master{}, false
	}
	return masters[i], true
}

// namesIn returns the names of a datacentre, sorted.
func namesIn(st *telemetry.ClusterStatus, datacentre string, aliases []string) []string {
	names := append([]string{DefaultName}, aliases...)
	for i := range st.Members {
		if m := &st.Members[i]; m.Datacentre == datacentre {
			names = append(names, string(m.ID))
		}
	}
	// Applications may still be configured with the name of a node that has left.
	for _, removed := range st.Decisions.Removed {
		names = append(names, string(removed.Node))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// rank orders the members. All names stand for members of the best rank, which is the lowest.
type rank uint8

const (
	rankReady rank = iota
	rankUnknown
	rankLastChoice
	rankRemote     // in another datacentre
	rankNoMajority // it still serves the clients of ordinary keys, who may be unable to reach any other node
	rankBehindCut
	rankNoQuorum // it may still answer reads, and it passes messages
	rankNever
)

func rankOf(readiness core.Readiness, r reach, isLocal bool) rank {
	switch {
	case r == down || readiness == core.ReadinessNotServing:
		return rankNever
	case !isLocal && r == reachable && readiness == core.ReadinessFull:
		return rankRemote
	case !isLocal:
		return rankNever
	case readiness == core.ReadinessNoQuorum:
		return rankNoQuorum
	case r == behindCut:
		return rankBehindCut
	case readiness == core.ReadinessNoMajority:
		return rankNoMajority
	case readiness == core.ReadinessLastChoice:
		return rankLastChoice
	case readiness == core.ReadinessFull:
		return rankReady
	}
	return rankUnknown
}

type candidate struct {
	Node
	rank       rank
	claim      uint64 // see core.RedisOffer
	recovering bool   // it has failed within recoveryTime
}

// bestOf returns the candidates of the best rank, or none if no node serves.
func bestOf(candidates []candidate) []candidate {
	bestRank := rankNever
	for _, c := range candidates {
		bestRank = min(bestRank, c.rank)
	}
	return filter(candidates, func(c candidate) bool { return c.rank == bestRank && c.rank != rankNever })
}

func filter(candidates []candidate, keep func(candidate) bool) []candidate {
	return slices.DeleteFunc(slices.Clone(candidates), func(c candidate) bool { return !keep(c) })
}

// find returns the candidate whose ID is name. The candidates are sorted by ID.
func find(candidates []candidate, name string) (candidate, bool) {
	i, ok := slices.BinarySearchFunc(candidates, id.Node(name), func(c candidate, n id.Node) int { return cmp.Compare(c.ID, n) })
	if !ok {
		return candidate{}, false
	}
	return candidates[i], true
}

// choose returns the node with this name, or else another of the candidates, which are sorted by ID.
func choose(name string, candidates []candidate) Node {
	if own, ok := find(candidates, name); ok {
		return own.Node
	}
	// Rendezvous hashing spreads the names of failed nodes, and a name stays where it is when any other node fails.
	score := func(c candidate) uint64 { return xxhash.Sum64String(name + " " + string(c.ID)) }
	return slices.MaxFunc(candidates, func(a, b candidate) int { return cmp.Compare(score(a), score(b)) }).Node
}
