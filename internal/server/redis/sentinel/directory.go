package sentinel

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// DefaultName is the name that exists in each cluster. The other names are the IDs of nodes.
const DefaultName = "mymaster"

// Node is a member as clients of Redis reach it.
type Node struct {
	ID         id.Node
	Host, Port string
	Start      uint64 // see core.Member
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
	Masters     []Master        // sorted by name; none if no node serves
	Sentinels   []Peer          // the other members of the datacentre that answer Sentinel
	Offer       core.RedisOffer // of this node
	Provisional bool            // the answers will change soon, unless the status does

	self id.Node
}

// Master returns the entry of a name.
func (d *Directory) Master(name string) (Master, bool) {
	i, ok := slices.BinarySearchFunc(d.Masters, name, func(m Master, name string) int { return cmp.Compare(m.Name, name) })
	if !ok {
		return Master{}, false
	}
	return d.Masters[i], true
}

// SendsClientsOn reports whether even this node's own name stands for another node.
func (d *Directory) SendsClientsOn() bool {
	own, ok := d.Master(string(d.self))
	return ok && own.ID != d.self
}

// namesIn returns the names of a datacentre, sorted.
func namesIn(st *core.ClusterStatus, datacentre string) []string {
	names := []string{DefaultName}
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
	rankRemote // in another datacentre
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
	case readiness == core.ReadinessLastChoice:
		return rankLastChoice
	case readiness == core.ReadinessFull:
		return rankReady
	}
	return rankUnknown
}

type candidate struct {
	Node
	rank rank
}

// chooseMasters returns a node for each name. The candidates are sorted by ID.
func chooseMasters(names []string, candidates []candidate) []Master {
	bestRank := rankNever
	for _, c := range candidates {
		bestRank = min(bestRank, c.rank)
	}
	if bestRank == rankNever {
		return nil
	}
	best := slices.DeleteFunc(candidates, func(c candidate) bool { return c.rank != bestRank })
	masters := make([]Master, len(names))
	for i, name := range names {
		masters[i] = Master{name, choose(name, best)}
	}
	return masters
}

// choose returns the node with this name, or else another of the candidates, which are sorted by ID.
func choose(name string, candidates []candidate) Node {
	if i, ok := slices.BinarySearchFunc(candidates, id.Node(name), func(c candidate, n id.Node) int { return cmp.Compare(c.ID, n) }); ok {
		return candidates[i].Node
	}
	// Rendezvous hashing spreads the names of failed nodes, and a name stays where it is when any other node fails.
	score := func(c candidate) uint64 { return xxhash.Sum64String(name + " " + string(c.ID)) }
	return slices.MaxFunc(candidates, func(a, b candidate) int { return cmp.Compare(score(a), score(b)) }).Node
}
