package telemetry

// QuorumKind is the purpose of a quorum.
type QuorumKind uint8

// The kinds of quorum that are counted.
const (
	QuorumRead   QuorumKind = iota // R nodes that answer a read
	QuorumWrite                    // W nodes that have durably stored a write
	QuorumRepair                   // R owners that durably have what a blocking read returns

	// QuorumKinds is the number of kinds.
	QuorumKinds = iota
)

// String returns the name of the kind, as in metrics.
func (k QuorumKind) String() string {
	switch k {
	case QuorumRead:
		return "read"
	case QuorumWrite:
		return "write"
	case QuorumRepair:
		return "repair"
	}
	return "unknown"
}

// QuorumResult is how a quorum ended.
type QuorumResult uint8

// The results.
const (
	QuorumMet     QuorumResult = iota
	QuorumLost                 // too many nodes have failed
	QuorumExpired              // the deadline has passed

	// QuorumResults is the number of results.
	QuorumResults = iota
)

// String returns the name of the result, as in metrics.
func (r QuorumResult) String() string {
	switch r {
	case QuorumMet:
		return "met"
	case QuorumLost:
		return "lost"
	case QuorumExpired:
		return "expired"
	}
	return "unknown"
}
