package keystate

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// KeepOutcomes is longer than any copy of a write can run: a request, the transit of its last message, and the time
	// that remains in this message take at most id.MaxMessageAge each.
	KeepOutcomes = 3 * id.MaxMessageAge

	// maxOutcomes limits the senders and outcomes in a state, so that it fits into core.MaxGuardedStateBytes.
	maxOutcomes = 16384
)

// State is what a round decides about a key.
type State struct {
	Value   clientop.GuardedValue
	Began   uint64 // the version with which the TTL of the value has begun; 0: it has none
	senders []sender

	// The other fields serve transactions; see transaction.go.
	Stamp    uint64 // in an encoded state, 0 stands for the result of DeriveStamp
	Hold     *Hold  // nil: the key is not held
	Receipts []Receipt
	aborted  time.Duration // for how long the state must be kept because of an abort, like sender.keep
}

// sender is a process that has written the key lately.
type sender struct {
	start    uint64
	open     uint64        // its writes with lower serials have ended, and are never executed
	keep     time.Duration // for how long this must be kept, from when an owner has stored it
	outcomes []outcome     // of its executed writes from open on
}

// outcome says how a write has ended. The version is 0 if its condition has failed.
type outcome struct{ serial, version uint64 }

// IsEmpty reports whether the state is that of a key that was never written.
func (s *State) IsEmpty() bool {
	return !s.Value.Exists() && len(s.senders) == 0 && !s.hasTransactions()
}

// Age notes that time has passed since the state was stored.
func (s *State) Age(by time.Duration) {
	s.aborted = max(0, s.aborted-by)
	for i := range s.senders {
		s.senders[i].keep -= by
	}
	s.senders = slices.DeleteFunc(s.senders, func(from sender) bool { return from.keep <= 0 })
}

// set replaces the value by that of a write, which gets a version.
func (s *State) set(w *clientop.GuardedWrite, version uint64) {
	before := s.Value
	switch s.Value = w.Value; {
	case !s.Value.Exists():
		// This counts even if the key was missing: the write may stand for a SET and a DEL in one batch or transaction.
		s.Remove(version)
		s.Value.Removed = version
		return
	case s.Value.TTL != 0:
		s.Began = version
	case w.If == clientop.IfVersion && s.Value.Expires == before.Expires:
		s.Value.TTL = before.TTL
	default:
		s.Began = 0
	}
	s.Value.Version, s.Value.Left, s.Value.Stamp, s.Value.Removed = version, 0, 0, 0
	s.Value.Time = max(s.Value.Time, before.Time)
	s.Stamp = version
}

// Remove removes the value, and gives the key a new stamp.
func (s *State) Remove(stamp uint64) {
	s.Value = clientop.GuardedValue{Removed: s.Value.LatestWrite()}
	s.Began = 0
	s.Stamp = stamp
}

// find returns the entry of a process, or nil.
func (s *State) find(start uint64) *sender {
	if i := slices.IndexFunc(s.senders, func(from sender) bool { return from.start == start }); i >= 0 {
		return &s.senders[i]
	}
	return nil
}

// Advance prepares for a write of a process, whose outcome must be kept for some time. It notes that the writes below a serial have
// ended, and drops their outcomes.
func (s *State) Advance(start, open uint64, keep time.Duration) {
	from := s.find(start)
	if from == nil {
		if s.size() < maxOutcomes {
			s.senders = append(s.senders, sender{start: start, open: open, keep: keep})
		}
		return
	}
	from.keep = max(from.keep, keep) // an earlier write may have a later deadline
	if open > from.open {
		from.open = open
		from.outcomes = slices.DeleteFunc(from.outcomes, func(o outcome) bool { return o.serial < open })
	}
}

// Keep returns for how long the state must be kept if it has no value, hold or receipt.
func (s *State) Keep() time.Duration {
	longest := s.aborted
	for i := range s.senders {
		longest = max(longest, s.senders[i].keep)
	}
	return longest
}

// size returns the number of senders and outcomes.
func (s *State) size() (n int) {
	for i := range s.senders {
		n += 1 + len(s.senders[i].outcomes)
	}
	return n
}

// Write executes a write of a process after Advance, unless that was done before. It gets the version next if it succeeds.
// Write returns the code and the version of the outcome. With other codes than CodeOK and CodeConditionFailed nothing was
// executed.
func (s *State) Write(start uint64, m *core.Propose, next uint64) (code contract.Code, version uint64) {
	from := s.find(start)
	switch {
	case from == nil:
		return contract.CodeOverloaded, 0
	case m.Serial < from.open:
		return contract.CodeTimeout, 0
	}
	if i := slices.IndexFunc(from.outcomes, func(o outcome) bool { return o.serial == m.Serial }); i >= 0 {
		// This is a repeat. A second execution could create a key again that another client has seen and deleted.
		return from.outcomes[i].result()
	}
	if s.size() >= maxOutcomes {
		return contract.CodeOverloaded, 0
	}
	if s.Hold != nil && m.Step == nil {
		return CodeHeld, 0
	}
	done := outcome{serial: m.Serial}
	if s.tryWrite(m, next) {
		done.version = next
	}

	// A failed condition is an outcome too. A late copy of the write could otherwise succeed after the key has
	// changed, although its client was told that it has failed.
	from.outcomes = append(from.outcomes, done)
	return done.result()
}

// tryWrite executes a write if its condition holds, and reports whether it does.
func (s *State) tryWrite(m *core.Propose, version uint64) bool {
	w := m.Write
	if w.Value.Omitted > 0 {
		if s.Value.Version != m.ReplacedVersion() {
			return false // its condition fails too
		}
		whole := *w
		whole.Value.Data, whole.Value.Omitted = s.Value.Data, 0
		w = &whole
	}
	if m.Step != nil {
		return s.tryStep(m.Step, &w.Value, version)
	}
	holds := w.Holds(&s.Value)
	if holds {
		s.set(w, version)
	}
	return holds
}

// Evict removes the value if it has a version, and reports whether it did. stamp is an unused ballot.
func (s *State) Evict(version, stamp uint64) bool {
	if s.Hold != nil {
		// A transaction has read the value, and may still commit a change of it. The evicted value would then come back.
		return false
	}
	if s.Value.Version != version {
		// The evicting owner has missed a write, or the write has come since. That value is not the one that went unused.
		return false
	}
	s.Remove(stamp)
	return true
}

// NeedsWallClock reports whether a value expires at a point in time.
func NeedsWallClock(v *clientop.GuardedValue) bool { return v.Expires != 0 && v.TTL == 0 }

// EachWin calls f with each successful write whose outcome is in the state.
func (s *State) EachWin(f func(start, serial, version uint64)) {
	for _, from := range s.senders {
		for _, o := range from.outcomes {
			if o.version != 0 {
				f(from.start, o.serial, o.version)
			}
		}
	}
}

func (o outcome) result() (code contract.Code, version uint64) {
	if o.version == 0 {
		return contract.CodeConditionFailed, 0
	}
	return contract.CodeOK, o.version
}
