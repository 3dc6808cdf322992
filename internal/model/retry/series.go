package retry

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// Series has the state of the attempts at one write. Its times are those of the sender's monotonic clock. The zero Series is that
// of a new write.
type Series struct {
	// Latest is the highest number of an attempt that a node may have executed, or 0.
	Latest uint8
	// QuietAt is the time until which a node may begin an attempt. No retry, and no other write of the key, may be sent before it.
	// A late attempt could replace that write, and the cut would then leave the key with neither of them.
	QuietAt time.Duration
}

// IsExhausted reports whether no number is left for another attempt.
func (s *Series) IsExhausted() bool { return s.Latest == version.MaxAttempts }

// Send returns the number of a new attempt, which a node may begin until a time. The series must not be exhausted.
func (s *Series) Send(beginBy time.Duration) (number uint8) {
	s.Latest++
	s.QuietAt = beginBy
	return s.Latest
}

// NotExecuted notes that no node has executed an attempt, or ever will. The next attempt can then have the same number.
func (s *Series) NotExecuted(number uint8) {
	if number == s.Latest {
		s.Latest--
		s.QuietAt = 0
	}
}

// Ended notes an answer by which no node will begin an attempt any more. A broken connection is not such an answer, and neither is
// that of a node which stops: the attempt may be on its way to an owner.
func (s *Series) Ended(number uint8) {
	if number == s.Latest {
		s.QuietAt = 0
	}
}

// Accepts reports whether the success of an attempt ends the write. It does not if a later attempt may have been executed. The
// version of that one could appear after another client has deleted the acknowledged version.
func (s *Series) Accepts(number uint8) bool { return number >= s.Latest }
