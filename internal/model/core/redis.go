package core

// RedisOffer is the part of a member's record from which all nodes answer the questions of Redis Sentinel. It is not stored.
type RedisOffer struct {
	Addr         string // host:port for clients of Redis; empty: Member.Addr
	Readiness    Readiness
	SentinelUsed bool // a client has used Sentinel at the member since its start

	SentinelAddr string // host:port of the member's Sentinel port; empty: it has none
	Claim        uint64 // among equally ready members, the highest claim has the default name; 0: the member does not claim it
	Recovering   bool   // the member has restarted or failed, and has not been ready for a minute since
}

// Readiness is a member's own opinion of whether clients should come to it.
type Readiness uint32

// The values of Readiness. Those that a later release adds count as ReadinessUnknown.
const (
	ReadinessUnknown    Readiness = iota // the member has only just started
	ReadinessNotServing                  // it starts, stops or is drained, or its disk or certificate has failed
	ReadinessNoQuorum                    // it reaches too few nodes for a write of any key
	ReadinessLastChoice                  // it serves, but it leaves the cluster or has a wrong clock
	ReadinessFull
	ReadinessNoMajority // it serves ordinary keys, but reaches too few members for a guarded Redis database 0
)
