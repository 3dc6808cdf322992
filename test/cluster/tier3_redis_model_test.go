//go:build tier3

package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/usermodel"
)

// These types know what clients of Redis were told, and judge what they read. The clients are in tier3_redis_test.go.

// digitSum is a counter to which each increment adds a digit of its own, so that a sum shows how often each one counts.
type digitSum struct {
	key string
	// inTransactions is set for a hash with two fields, to which each transaction adds the same digit.
	inTransactions bool
	// outcomes and replies are those of the increments, by digit. A reply is 0 unless the increment was acknowledged.
	outcomes []audit.Outcome
	replies  []int64
}

// timesIn returns how often a sum has a digit.
func timesIn(sum int64, digit int) int64 { return sum / usermodel.Number(digit) % 4 }

// acknowledged returns the digits of the acknowledged increments.
func (s *digitSum) acknowledged() (digits []int) {
	for digit, o := range s.outcomes {
		if o == audit.Done {
			digits = append(digits, digit)
		}
	}
	return digits
}

// judge returns what is wrong with the fields of a reply, which must have some digits. It also returns their sum.
func (s *digitSum) judge(fields []string, must []int) (sum int64, err error) {
	if len(slices.Compact(slices.Clone(fields))) > 1 {
		return 0, fmt.Errorf("%s shows a part of a transaction: its fields are %q", s.key, fields)
	}
	if len(fields) > 0 && fields[0] != "" {
		sum, err = strconv.ParseInt(fields[0], 10, 64)
	}
	if err != nil || sum < 0 || sum >= usermodel.Number(len(s.outcomes)) {
		return 0, fmt.Errorf("%s is %q, which no %d increments add up to", s.key, fields, len(s.outcomes))
	}
	for digit, o := range s.outcomes {
		switch times := timesIn(sum, digit); {
		case times > 1:
			return 0, fmt.Errorf("increment %d of %s counts %d times", digit, s.key, times)
		case times == 1 && o == audit.NotWritten:
			return 0, fmt.Errorf("increment %d of %s counts, although it was refused", digit, s.key)
		case times == 0 && slices.Contains(must, digit):
			return 0, fmt.Errorf("increment %d of %s was acknowledged, and does not count", digit, s.key)
		}
	}
	return sum, nil
}

// acknowledge notes and judges the reply to an increment. It must have the digits that its connection has added before.
// Combined increments get their replies as if they had run one after the other, so no two replies include each other.
func (s *digitSum) acknowledge(digit int, fields []string, before []int) error {
	s.outcomes[digit] = audit.Done
	sum, err := s.judge(fields, append(slices.Clone(before), digit))
	for other, reply := range s.replies {
		if timesIn(sum, other) > 0 && timesIn(reply, digit) > 0 {
			return fmt.Errorf("the replies to the increments %d and %d of %s include each other", digit, other, s.key)
		}
	}
	s.replies[digit] = sum
	return err
}

// presence says whether a member or a session must be there.
type presence uint8

const (
	entryGone presence = iota
	entryThere
	entryUncertain
)

// clockMargin is how much the wall clock of the nodes may drift from the monotonic clock of the test during a TTL.
const clockMargin = 100 * time.Millisecond

// entry is a member of a large set, or a session. Only one connection changes it. A connection sees its own writes, so each
// acknowledged change decides whether the entry is there.
type entry struct {
	key    string
	member string // empty for a session, whose value is its key
	state  presence
	// A session expires between these times. They are zero for a member.
	lastsUntil, goneBy time.Time
	history            []string
}

// during returns what a command must find that has run since a time.
func (e *entry) during(began time.Time) presence {
	switch {
	case e.state != entryThere, e.goneBy.IsZero(), time.Now().Before(e.lastsUntil):
		return e.state
	case began.After(e.goneBy):
		return entryGone
	}
	return entryUncertain
}

// expireIn notes the TTL that a command has set, which has run since a time.
func (e *entry) expireIn(ttl time.Duration, began time.Time) {
	e.lastsUntil, e.goneBy = began.Add(ttl-clockMargin), time.Now().Add(ttl+clockMargin)
}

// judge returns an error if a command that has run since a time must not have found, or missed, the entry.
func (e *entry) judge(found bool, began time.Time) error {
	switch want := e.during(began); {
	case want == entryThere && !found:
		return fmt.Errorf("%s %s is lost after %q", e.key, e.member, e.history)
	case want == entryGone && found:
		return fmt.Errorf("%s %s must be gone after %q", e.key, e.member, e.history)
	}
	return nil
}

// judgeSession is judge for the reply to a GET.
func (e *entry) judgeSession(reply []string, began time.Time) error {
	if len(reply) > 0 && reply[0] != e.key {
		return fmt.Errorf("%s has the value %q, which nobody has written", e.key, reply[0])
	}
	return e.judge(len(reply) > 0, began)
}
