//go:build !js

package sim

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// The checker "failed write" for Redis clients: a command, script or transaction with an unknown outcome takes effect before its error,
// or never.

// noteFinalTimes completes redisCall.finalFrom for the calls of a key that have an unknown outcome.
func (r *redisRun) noteFinalTimes(k *redisKey, calls []*redisCall) {
	var writes []*guardedCall
	for i := range k.members {
		key := kvstore.NewGuardedKey(k.database(), kvstore.NewKey(k.member(i)))
		writes = append(writes, r.w.guarded.sentWrites[string(key.Data())]...)
	}
	for _, call := range calls {
		if call.outcome != redisUnknown || call.finalFrom == 0 {
			continue
		}
		end := call.finalFrom
		for _, write := range writes {
			// A write that the network has duplicated, or whose node has crashed, can begin until its own timeout.
			isOpen := write.failed || !write.answered
			if isOpen && call.began <= write.began && write.began <= end {
				call.finalFrom = max(call.finalFrom, write.finalAt())
			}
		}
	}
}

// checkFailures checks the history of a key that has a valid order.
func (r *redisRun) checkFailures(k *redisKey) {
	r.noteFinalTimes(k, k.calls)
	if err := k.judgeFailures(); err != nil {
		r.w.fail("failed write", "a Redis command takes effect after its error; without that, %v", err)
	}
}

// judgeFailures is judge, but no call takes effect after its finalFrom.
func (k *redisKey) judgeFailures() error {
	return k.findOrder(func(c *redisCall) time.Duration {
		if k.retiredAt != 0 && max(c.finalFrom, c.ended) >= k.retiredAt {
			return 0
		}
		return c.finalFrom
	})
}

// judgeFailedIncrements checks that each increment of a crowd's common key which follows a successful call belongs to a call that had
// not failed before that one began. final is the value of the key after all calls.
func judgeFailedIncrements(calls []*redisCall, final int) error {
	for _, call := range calls {
		if call.outcome != redisReplied {
			continue
		}
		possible := 0
		for _, other := range calls {
			follows := other.outcome == redisReplied && other.number(0) > call.number(0)
			mayFollow := other.outcome == redisUnknown && (other.finalFrom == 0 || other.finalFrom >= call.began)
			if follows || mayFollow {
				possible++
			}
		}
		if later := final - call.number(0); later > possible {
			return fmt.Errorf("%d increments follow %v, but only %d calls had not failed before it", later, call, possible)
		}
	}
	return nil
}
