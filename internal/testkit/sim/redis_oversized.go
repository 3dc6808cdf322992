//go:build !js

package sim

import (
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// In runs with large values, the transactions of one client of a crowd also append a byte to a value above the limit of a transaction.
// An attempt can only read that value at its second try, and its other jobs must not suffer from that. The commands stay small, because
// SETRANGE creates the value.

// oversizedLength is the length of that value before the first byte is appended.
const oversizedLength = clientop.MaxStepBytes + 1

// oversizedMember is the member of a crowd that has such a value.
type oversizedMember struct {
	member  int // 0: the crowd has none
	counter int // the first own member of its client, which counts the appended bytes
}

// useOversized gives the last client of a crowd an oversized value, if the plan allows one.
func (r *redisRun) useOversized(c *redisCrowd) {
	if r.w.guarded.large.mayWrite() {
		c.oversized = oversizedMember{member: c.members, counter: c.own[len(c.own)-1][0]}
		c.members++
	}
}

// commands returns the last commands of a transaction of the client with some own members.
func (o oversizedMember) commands(own []int) []redisCommand {
	if o.member == 0 || own[0] != o.counter {
		return nil
	}
	return []redisCommand{
		{words: []string{"setrange", strconv.Itoa(oversizedLength - 1), "."}, on: o.member, other: o.member},
		{words: []string{"append", "."}, on: o.member, other: o.member},
	}
}

// checkOversized checks that the value has grown with each transaction that has taken effect, and with no other one. final has the
// values of the members after all calls.
func (r *redisRun) checkOversized(c *redisCrowd, calls []*redisCall, final []int) {
	o := c.oversized
	if o.member == 0 {
		return
	}
	for _, call := range calls {
		if call.outcome != redisReplied || call.commands[1].on != o.counter {
			continue
		}
		r.w.guarded.stats.LargeValues.Oversized++
		if call.number(len(call.commands)-1) != oversizedLength+call.number(1) {
			r.w.fail("redis", "%s: the oversized value has another length than its counter says: %v", c.name, call)
		}
	}
	if appended := max(0, final[o.member]-oversizedLength); appended != final[o.counter] {
		r.w.fail("redis", "%s: %d transactions have changed the oversized value, and %d its counter", c.name, appended, final[o.counter])
	}
}
