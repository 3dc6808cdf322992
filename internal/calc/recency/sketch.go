package recency

import "time"

const (
	// SlotBytes is the memory for one key.
	SlotBytes = 8

	// ways is the number of slots that a key can use. They fill one cache line.
	ways = 8

	// A slot has a time in milliseconds in its low bits, which is enough for any time.Duration, and a fingerprint in the others.
	timeBits = 44
	timeMask = 1<<timeBits - 1
)

// Sketch has the times of recent uses, by the hashes of keys. Use New.
type Sketch struct{ buckets [][ways]uint64 }

// New returns a sketch with space for about so many keys.
func New(keys int) *Sketch { return &Sketch{buckets: make([][ways]uint64, 1+keys/ways)} }

// Use records a use of a key. If the key's bucket is full, the sketch forgets the oldest use in it.
func (s *Sketch) Use(hash uint64, at time.Duration) {
	bucket, fingerprint := s.locate(hash)
	chosen := 0
	for i, slot := range bucket {
		if slot&^timeMask == fingerprint {
			chosen = i
			break
		}
		if slot&timeMask < bucket[chosen]&timeMask {
			chosen = i
		}
	}
	bucket[chosen] = fingerprint | uint64(max(0, at.Milliseconds()))
}

// LastUse returns the time of a key's latest use in whole milliseconds, or 0 if the sketch has none.
// About one key in 100,000 gets the time of another key.
func (s *Sketch) LastUse(hash uint64) time.Duration {
	bucket, fingerprint := s.locate(hash)
	for _, slot := range bucket {
		if slot&^timeMask == fingerprint {
			return time.Duration(slot&timeMask) * time.Millisecond
		}
	}
	return 0
}

// locate takes the fingerprint from the low bits of a hash, because the keys of a partition share their high bits.
func (s *Sketch) locate(hash uint64) (bucket *[ways]uint64, fingerprint uint64) {
	return &s.buckets[(hash>>(64-timeBits))%uint64(len(s.buckets))], hash << timeBits
}
