package mux

import "github.com/dynamo-kv/dynamo/internal/osutil/openfiles"

// Limits has the largest numbers of open connections.
type Limits struct {
	Clients int // connections of clients
	// Peers includes connections with HTTP/2 that have not had a request yet, because they
	// may be from clients or peers.
	Peers  int
	Silent int // connections whose protocol is not known yet; see conns.addSilent for further ones
}

const (
	// maxPeers limits the connections between nodes, in both directions. It is two for each
	// of the 1024 members that a cluster may have, and as many for reconnecting.
	maxPeers = 4096

	// maxSilent limits the connections whose protocol is not known yet. Most clients send their
	// first bytes at once, so these are the connections of one round trip.
	maxSilent = 1024

	// MaxClients limits the clients if no other limit does. So many idle connections need
	// about 2 GiB of memory.
	MaxClients = 100_000
)

// LimitsFor divides the open files of the process among the storage, peers and clients.
// files is the limit of open files, or 0 if it is not known. clients is the largest number
// of clients, or 0 for no such limit.
func LimitsFor(files, clients int) Limits {
	if clients <= 0 {
		clients = MaxClients
	}
	if files <= 0 {
		return Limits{Clients: clients, Peers: maxPeers / 2, Silent: maxSilent}
	}
	left := files - openfiles.Reserved(files)
	peers := min(left/3, maxPeers) // half of them are this node's own connections to others
	silent := min(left/8, maxSilent)
	return Limits{Clients: min(left-peers-silent, clients), Peers: peers / 2, Silent: silent}
}
