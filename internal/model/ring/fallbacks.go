package ring

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// AllFallbacks is the limit of a layout in which every member may be a fallback of every partition.
	AllFallbacks = 0

	// MaxFallbacks is the highest limit: one fallback for each owner.
	MaxFallbacks = MaxReplicas

	// maxCandidates is the number of members among which a partition chooses its fallbacks. It bounds the time to
	// decode a layout of a large cluster.
	maxCandidates = 48
)

// FallbackLimit returns how many fallbacks a partition has at most, or AllFallbacks.
func (l *Layout) FallbackLimit() int { return l.fallbackLimit }

// LimitsFallbacks reports whether each partition has fixed fallbacks.
func (l *Layout) LimitsFallbacks() bool { return l.fallbackLimit != AllFallbacks }

// WithFallbackLimit returns the same layout with another limit of fallbacks.
func (l *Layout) WithFallbackLimit(limit int) (*Layout, error) {
	if limit < 0 || limit > MaxFallbacks {
		return nil, fmt.Errorf("%w: %d fallbacks; 1 to %d are allowed", ErrInvalid, limit, MaxFallbacks)
	}
	if limit == l.fallbackLimit {
		return l, nil
	}
	return newLayout(l.name.Number, l.parent, l.bits, l.replicas, l.quorums, limit, l.members, l.ownerIndexes), nil
}

// IsHolder reports whether n may store keys of a partition, as an owner or as a fallback. Without a limit every node may,
// even one that is no member of the layout.
func (l *Layout) IsHolder(n id.Node, p Partition) bool {
	if !l.LimitsFallbacks() || l.Owns(n, p) {
		return true
	}
	return l.valid(p) && slices.ContainsFunc(l.fallbacksOf(p), func(m uint16) bool { return l.members[m].ID == n })
}

// holders yields the owners of a partition, and then its fixed fallbacks.
func (l *Layout) holders(p Partition, yield func(id.Node) bool) {
	for _, n := range l.Owners(p) {
		if !yield(n) {
			return
		}
	}
	for _, m := range l.fallbacksOf(p) {
		if !yield(l.members[m].ID) {
			return
		}
	}
}

func (l *Layout) fallbackCount() int { return min(l.fallbackLimit, len(l.members)-l.ownerCount) }

func (l *Layout) fallbacksOf(p Partition) []uint16 {
	count := l.fallbackCount()
	return l.fallbackIndexes[int(p)*count:][:count]
}

// chooseFallbacks returns the fallbacks of all partitions. Each is the first candidate in a zone with the fewest holders
// of its partition so far. Every node computes them itself, so another choice needs another version of the encoding.
func (l *Layout) chooseFallbacks() []uint16 {
	count := l.fallbackCount()
	if count == 0 {
		return nil
	}
	deck := make([]uint16, len(l.members))
	zoneOf := make([]int, len(l.members)) // a zone is named by the index of its first member
	for i, m := range l.members {
		deck[i] = uint16(i)
		zoneOf[i] = slices.IndexFunc(l.members, func(o Member) bool { return o.Zone == m.Zone })
	}
	chosen := make([]uint16, 0, l.Partitions()*count)
	holdersIn := make([]uint8, len(l.members)) // by zone
	var candidates []uint16
	for p := range l.Partitions() {
		owners := l.ownerIndexes[p*l.ownerCount:][:l.ownerCount]
		clear(holdersIn)
		for _, m := range owners {
			holdersIn[zoneOf[m]]++
		}
		candidates = appendCandidates(candidates[:0], deck, owners, p)
		for range count {
			best := 0
			for i, m := range candidates {
				if holdersIn[zoneOf[m]] < holdersIn[zoneOf[candidates[best]]] {
					best = i
				}
			}
			chosen = append(chosen, candidates[best])
			holdersIn[zoneOf[candidates[best]]]++
			candidates = slices.Delete(candidates, best, best+1)
		}
	}
	return chosen
}

// appendCandidates shuffles the beginning of deck by hashes of the partition, and appends its members that are no owners.
func appendCandidates(dst, deck, owners []uint16, partition int) []uint16 {
	var seed [8]byte
	for i := range min(len(deck), maxCandidates) {
		binary.BigEndian.PutUint64(seed[:], uint64(partition)<<32|uint64(i))
		j := i + int(xxhash.Sum64(seed[:])%uint64(len(deck)-i))
		deck[i], deck[j] = deck[j], deck[i]
		if !slices.Contains(owners, deck[i]) {
			dst = append(dst, deck[i])
		}
	}
	return dst
}
