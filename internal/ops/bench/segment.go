package bench

import (
	"fmt"
	"sync"
	"time"
)

// Mark is an event that happened during a run.
type Mark struct {
	Seconds float64 `json:"at_seconds"` // since the start of the run
	Name    string  `json:"name"`
}

// segments divides a run. The first segment ends at the first mark. Each mark begins two
// segments: the time in which the database settles, and the rest. An operation belongs to
// the segment in which it was due.
type segments struct {
	start  time.Time
	settle time.Duration // length of the first segment after a mark

	mu    sync.RWMutex
	marks []Mark
	list  []segment
}

// segment lasts until the next one begins.
type segment struct {
	name string
	from time.Time
}

func newSegments(start time.Time, settle time.Duration) *segments {
	return &segments{start: start, settle: settle, list: []segment{{"before", start}}}
}

// mark adds a mark and its two segments.
func (s *segments) mark(name string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.marks = append(s.marks, Mark{now.Sub(s.start).Seconds(), name})
	if last := len(s.list) - 1; s.list[last].from.After(now) {
		s.list = s.list[:last] // the database has not settled since the previous mark
	}
	s.list = append(s.list,
		segment{fmt.Sprintf("%s, first %v", name, s.settle), now},
		segment{name + ", then", now.Add(s.settle)})
}

// at returns the index of the segment at time t.
func (s *segments) at(t time.Time) int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	i := len(s.list) - 1
	for i > 0 && s.list[i].from.After(t) {
		i--
	}
	return i
}
