package telemetry

// LimitName names a limit, for the count of how often it was reached. The limits for the bytes
// of hints and for messages that wait for a peer are counted elsewhere.
type LimitName uint8

// The limits.
const (
	LimitClients    LimitName = iota // client requests that wait for an event loop
	LimitPeers                       // peers' requests that wait for an event loop
	LimitRequests                    // concurrent requests of a shard
	LimitStragglers                  // answered writes that still wait for replicas
	LimitForwards                    // forwarded writes that a shard remembers
	LimitRepairs                     // bytes of pending read repairs
	LimitSiblings                    // versions of a key
	LimitSetBytes                    // bytes of a key's versions
	LimitClock                       // entries of a key's clock
	LimitMembers                     // members of the cluster
	LimitUnderWay                    // concurrent requests of a shard while they are slow
	LimitStorage                     // disk space: a write or a peer's message was refused

	// Limits is the number of limits.
	Limits = iota
)

// String returns the name of the limit, as in metrics.
func (l LimitName) String() string {
	switch l {
	case LimitClients:
		return "client_queue"
	case LimitPeers:
		return "peer_queue"
	case LimitRequests:
		return "requests"
	case LimitStragglers:
		return "stragglers"
	case LimitForwards:
		return "forwards"
	case LimitRepairs:
		return "repairs"
	case LimitSiblings:
		return "siblings"
	case LimitSetBytes:
		return "set_bytes"
	case LimitClock:
		return "clock_entries"
	case LimitMembers:
		return "members"
	case LimitUnderWay:
		return "under_way"
	case LimitStorage:
		return "storage"
	}
	return "unknown"
}
