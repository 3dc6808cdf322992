//go:build !js

package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

const (
	// One in crowdShare groups of clients comes with a crowd, until a run has had maxCrowds. redis_progress.go starts further ones.
	crowdShare = 16
	maxCrowds  = 2

	// One in hugeShare large transactions is huge. Its keys make a run much longer.
	hugeShare = 16

	// crowdCalls is the number of transactions of each client.
	crowdCalls = 3
)

// redisCrowd has more clients and keys than the search in redis_model.go can judge. Each transaction increments member 0, which is
// common to all, and the members of its own client. So the reply for member 0 is its place in the only possible order.
type redisCrowd struct {
	*redisKey
	common  []string         // the command that increments member 0
	own     [][]int          // the members of each client
	each    int              // the number of transactions of each client
	retries int              // how many failed ones it repeats
	ended   func(*redisCall) // is called when a client has its result

	oversized oversizedMember
}

// startCrowd starts clients at all nodes, whose transactions may fail.
func (r *redisRun) startCrowd(clients int, large bool) {
	r.randomCrowds++
	c := r.newCrowd(clients, large)
	if r.rng.IntN(2) == 0 {
		c.useSlots()
	}
	r.useOversized(c)
	for _, own := range c.own {
		r.increment(c, r.w.load.chooseNode(&client{rng: r.rng}), own, c.each, c.retries)
	}
}

// newCrowd returns a crowd whose clients have not started. With large, the transactions of one client are large.
func (r *redisRun) newCrowd(clients int, large bool) *redisCrowd {
	k := &redisKey{name: fmt.Sprint("crowd", len(r.crowds)), members: 1, clients: clients, pace: redisPace{timeout: defaultRequest}}
	c := &redisCrowd{redisKey: k, common: []string{"incr"}, each: crowdCalls, ended: func(*redisCall) {}}
	r.crowds = append(r.crowds, c)
	for i := range clients {
		keys := pick(r.rng, 1, 1, 2)
		if large && i == 0 {
			keys = clientop.SmallTransactionKeys + pick(r.rng, 0, 200)
			if r.rng.IntN(hugeShare) == 0 && r.w.hasAgreed() {
				keys = clientop.LargeTransactionKeys
			}
		}
		var own []int
		for range keys {
			own = append(own, c.members)
			c.members++
		}
		c.own = append(c.own, own)
	}
	return c
}

// increment sends some transactions of a client, one after the other.
func (r *redisRun) increment(c *redisCrowd, p *process, own []int, calls, retries int) {
	if calls == 0 {
		c.clients--
		return
	}
	call := &redisCall{multi: true, commands: []redisCommand{{words: c.common}}}
	for _, member := range own {
		call.commands = append(call.commands, redisCommand{words: []string{"incr"}, on: member, other: member})
	}
	call.commands = append(call.commands, c.oversized.commands(own)...)
	r.begin(c.redisKey, p, call, func() {
		c.ended(call)
		if call.outcome == redisReplied && c.common[0] == "count" {
			r.stats.Counted++
		}
		if call.outcome == redisReplied || retries == 0 {
			r.increment(c, p, own, calls-1, retries)
			return
		}
		r.w.queue.push(r.w.now+drawTime(r.rng, 8*r.w.plan.Latency), func() { r.increment(c, p, own, calls, retries-1) })
	})
}

func (r *redisRun) awaitCrowd(c *redisCrowd) {
	for c.clients > 0 && !r.w.aborted {
		r.w.runUntil(r.w.now + 50*time.Millisecond)
	}
}

// checkCrowd reads and deletes the keys of a crowd, and judges its history. It reports whether the keys were available.
func (r *redisRun) checkCrowd(c *redisCrowd) bool {
	r.awaitCrowd(c)
	calls := slices.Clone(c.calls)
	final, ok := r.takeCounters(c.redisKey, c.oversized.member)
	if !ok {
		return false
	}
	if c.retiredAt != 0 {
		return true // an accepted loss has ended the history
	}
	if err := c.judge(calls, final); err != nil {
		r.w.fail("redis", "%s: %v", c.name, err)
	}
	r.checkOversized(c, calls, final)
	r.noteFinalTimes(c.redisKey, calls)
	if err := judgeFailedIncrements(calls, final[0]); err != nil {
		r.w.fail("failed write", "%s: %v", c.name, err)
	}
	return true
}

// takeCounters reads and deletes all members of a key, which are counters. The member oversized, unless it is 0, counts by its length.
// ok is false if one is not available.
func (r *redisRun) takeCounters(k *redisKey, oversized int) (values []int, ok bool) {
	for i := range k.members {
		// INCRBY makes DEL write also if the key is missing, as in checkEnd.
		read := [][]string{{"incrby", "0"}}
		if i != 0 && i == oversized {
			read = [][]string{{"strlen"}, {"set", "0"}}
		}
		if !r.mustSucceed(k, i, read) {
			return nil, false
		}
		values = append(values, k.calls[len(k.calls)-1].number(0))
		if !r.mustSucceed(k, i, [][]string{{"del"}}) {
			return nil, false
		}
	}
	return values, true
}

// number returns the reply to one of the call's increments.
func (c *redisCall) number(command int) int {
	n, _ := strconv.Atoi(c.replies[command]) // an error gives 0, which no increment may return
	return n
}

// judge checks that the calls were strictly serializable. final has the values of the members after all calls.
func (c *redisCrowd) judge(calls []*redisCall, final []int) error {
	sum := 0
	for _, own := range c.own {
		if slices.ContainsFunc(own, func(member int) bool { return final[member] != final[own[0]] }) {
			return fmt.Errorf("a transaction has changed only some of the members %v", own)
		}
		ofClient := slices.DeleteFunc(slices.Clone(calls), func(call *redisCall) bool { return call.commands[1].on != own[0] })
		for i, member := range own {
			if err := judgeIncrements(ofClient, 1+i, final[member]); err != nil {
				return err
			}
		}
		sum += final[own[0]]
	}
	if sum != final[0] {
		return fmt.Errorf("the common key has counted %d transactions, and the other keys %d", final[0], sum)
	}
	return judgeIncrements(calls, 0, final[0])
}

// judgeIncrements checks the replies to one command of some calls, which are all increments of a key.
func judgeIncrements(calls []*redisCall, command, final int) error {
	possible := slices.DeleteFunc(slices.Clone(calls), func(call *redisCall) bool { return call.outcome == redisFailed })
	if final > len(possible) {
		return fmt.Errorf("a key has the value %d after at most %d increments", final, len(possible))
	}
	replied := slices.DeleteFunc(possible, func(call *redisCall) bool { return call.outcome == redisUnknown })
	slices.SortStableFunc(replied, func(a, b *redisCall) int { return a.number(command) - b.number(command) })
	var previous int
	var latestBegin time.Duration
	for _, call := range replied {
		n := call.number(command)
		switch {
		case n <= previous || n > final:
			return fmt.Errorf("increment %d of %d is lost: %v", n, final, call)
		case call.ended < latestBegin:
			return fmt.Errorf("increment %d has ended before a lower one began: %v", n, call)
		}
		previous = n
		latestBegin = max(latestBegin, call.began)
	}
	return nil
}
