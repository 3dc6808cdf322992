package revision

import "math"

// Seen is the sum of some revisions at the latest Update. Revisions only grow, so the sum
// changes when one of them does. Each call must name the same revisions.
type Seen struct{ sum uint64 }

// Update notes the revisions, and reports whether one has changed since the latest call.
func (s *Seen) Update(revisions ...uint64) (changed bool) {
	before := s.sum
	s.sum = 0
	for _, r := range revisions {
		s.sum += r
	}
	return s.sum != before
}

// Forget makes the next Update report a change.
func (s *Seen) Forget() { s.sum = math.MaxUint64 }
