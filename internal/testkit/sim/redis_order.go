//go:build !js

package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// counterCall is a command of a pipeline, which increments or reads some counters.
type counterCall struct {
	connection clientop.Connection
	partOf     any  // see schedule.Job.PartOf
	byKey      bool // it has the policy schedule.ByKey
	raises     bool // its reply is an error that begins with the values
	uses       []counterUse
	outcome    redisOutcome

	began     time.Duration
	ended     time.Duration // core.Never without a reply
	finalFrom time.Duration // from when the next successful command must show an unknown outcome; core.Never without an error
}

// counterUse is what a call does with one counter.
type counterUse struct {
	member     int
	increments bool
	undeclared bool // by its script
	value      int  // in the reply
}

// place returns a number that grows in the history of the counter. The reads of a value follow its increment.
func (u counterUse) place() int {
	if u.increments {
		return 2 * u.value
	}
	return 2*u.value + 1
}

func (c *counterCall) noteReplies(now time.Duration, replies []string) {
	c.outcome = redisReplied
	c.ended = now
	for i, reply := range replies {
		c.uses[i].value, _ = strconv.Atoi(reply) // a missing counter is 0, and so is an error, which no increment may return
	}
}

// String describes a call and its replies.
func (c *counterCall) String() string {
	return fmt.Sprintf("%+v of connection %d at %.6f s", c.uses, c.connection, c.began.Seconds())
}

// useOf returns what a call does with a counter, if anything.
func (c *counterCall) useOf(member int) (counterUse, bool) {
	i := slices.IndexFunc(c.uses, func(u counterUse) bool { return u.member == member })
	if i < 0 {
		return counterUse{}, false
	}
	return c.uses[i], true
}

// judgeCounters checks that one Redis could have given the replies, if it executes the calls of each connection in their order. history is in
// the order of arrival, and final has the values of the counters after all calls.
func judgeCounters(history []*counterCall, final []int) error {
	for member, value := range final {
		if err := judgeCounter(history, member, value); err != nil {
			return fmt.Errorf("counter %d: %w", member, err)
		}
	}
	return judgeOrder(slices.DeleteFunc(slices.Clone(history), func(c *counterCall) bool { return c.outcome != redisReplied }))
}

// judgeCounter checks that each increment of a counter has taken effect once if it has a reply, and never if it has failed. With an
// unknown outcome it may take effect once, but not after a later command has shown the counter without it.
func judgeCounter(history []*counterCall, member, final int) error {
	var replied []int // the values of the increments with a reply, ascending
	var unknown []*counterCall
	for _, c := range history {
		switch u, _ := c.useOf(member); {
		case u.increments && c.outcome == redisReplied:
			replied = append(replied, u.value)
		case u.increments && c.outcome == redisUnknown:
			unknown = append(unknown, c)
		}
	}
	slices.Sort(replied)
	if slices.Contains(replied, 0) || len(slices.Compact(slices.Clone(replied))) < len(replied) {
		return fmt.Errorf("an increment is lost, because the replies are %v", replied)
	}
	if final > len(replied)+len(unknown) {
		return fmt.Errorf("it has the value %d after at most %d increments", final, len(replied)+len(unknown))
	}
	for _, c := range history {
		u, uses := c.useOf(member)
		if !uses || c.outcome != redisReplied {
			continue
		}
		repliedBefore, _ := slices.BinarySearch(replied, u.value+1)
		unknownBefore := u.value - repliedBefore
		unknownAfter := final - len(replied) - unknownBefore
		switch {
		case u.value > final:
			return fmt.Errorf("it ends with the value %d, which is below that of %v", final, c)
		case unknownBefore > countCalls(unknown, func(other *counterCall) bool { return other.began <= c.ended }):
			return fmt.Errorf("%v shows an increment that has not begun", c)
		case unknownAfter > countCalls(unknown, func(other *counterCall) bool { return other.finalFrom >= c.began }):
			return fmt.Errorf("an increment takes effect after its error, and after %v", c)
		}
	}
	return nil
}

func countCalls(calls []*counterCall, counts func(*counterCall) bool) (n int) {
	for _, c := range calls {
		if counts(c) {
			n++
		}
	}
	return n
}

// judgeOrder checks that calls with replies have an order that agrees with their connections, with time and with their counters. It
// removes one call after the other that no remaining call must precede.
func judgeOrder(calls []*counterCall) error {
	precedes := func(i, j int) bool {
		a, b := calls[i], calls[j]
		return a.connection == b.connection && i < j && b.waitsFor(a) || a.ended < b.began || a.isSeenBefore(b)
	}
	predecessors := make([]int, len(calls)) // -1 for a removed call
	for i := range calls {
		for j := range calls {
			if precedes(i, j) {
				predecessors[j]++
			}
		}
	}
	for range calls {
		i := slices.Index(predecessors, 0)
		if i < 0 {
			stuck := slices.IndexFunc(predecessors, func(n int) bool { return n > 0 })
			return fmt.Errorf("the replies have no order in which each connection keeps its own; the first call without a place is %v", calls[stuck])
		}
		predecessors[i] = -1
		for j := range calls {
			if precedes(i, j) {
				predecessors[j]--
			}
		}
	}
	return nil
}

// waitsFor reports whether a call must take effect after an earlier one of its connection.
func (c *counterCall) waitsFor(earlier *counterCall) bool {
	switch {
	case c.partOf != nil && c.partOf == earlier.partOf:
		return false // the parts of one command have no order
	case !c.byKey || !earlier.byKey:
		return true
	}
	// As the manual says, a later command can overtake a script on its undeclared keys.
	return slices.ContainsFunc(earlier.uses, func(u counterUse) bool {
		_, isCommon := c.useOf(u.member)
		return isCommon && !u.undeclared
	})
}

// isSeenBefore reports whether a call has an earlier place than another one in the history of some counter.
func (c *counterCall) isSeenBefore(other *counterCall) bool {
	return slices.ContainsFunc(c.uses, func(u counterUse) bool {
		theirs, uses := other.useOf(u.member)
		return uses && u.place() < theirs.place()
	})
}
