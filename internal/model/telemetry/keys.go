package telemetry

import "time"

// KeyEstimate describes the keys that a node stores in one database. It comes from samples, and is exact if there are few keys.
type KeyEstimate struct {
	Keys       uint64
	Expiring   uint64        // those of them that have a TTL
	AverageTTL time.Duration // that these have left; 0 if there are none
}
