//go:build !js

package sim

import (
	"fmt"
	"strconv"
	"time"
)

// startHotClients lets Redis clients use two hot keys until a time: a set and a rate limiter. Each command goes to a
// random node, whose own record may be out of date. Further clients send pipelines.
func (r *redisRun) startHotClients(until time.Duration) {
	r.useHotKey(r.newHotKey(), until, r.drawSetCall)
	r.useHotKey(r.newHotKey(), until, r.drawLimiterCall)
	r.startPipelines()
	r.w.queue.push((r.w.now+until)/2, func() {
		if !r.w.healing {
			r.startPipelines()
		}
	})
}

func (r *redisRun) newHotKey() *redisKey {
	k := &redisKey{name: fmt.Sprint("r", len(r.all)), members: 1, kind: redisSet}
	k.pace = redisPace{timeout: defaultRequest, prompt: true}
	r.all = append(r.all, k)
	return k
}

// useHotKey lets a client send one call after the other until a time.
func (r *redisRun) useHotKey(k *redisKey, until time.Duration, draw func(*redisKey) *redisCall) {
	w := r.w
	w.queue.push(w.now+drawHotPause(r.rng), func() {
		if w.now >= until || w.healing {
			return
		}
		if k.isUsedUp() {
			k = r.newHotKey()
		}
		r.begin(k, w.load.chooseNode(&client{rng: r.rng}), draw(k), func() { r.useHotKey(k, until, draw) })
	})
}

// drawSetCall draws a call for a small set. Many of its commands change nothing, so their replies depend only on a read.
func (r *redisRun) drawSetCall(k *redisKey) *redisCall {
	words := pick(r.rng, []string{"sadd", "0"}, []string{"srem", "0"}, r.drawWords(k))
	return &redisCall{commands: []redisCommand{{words: words}}}
}

// drawLimiterCall draws a call of a rate limiter. It opens a window, or counts a request and asks for the time left.
func (r *redisRun) drawLimiterCall(*redisKey) *redisCall {
	window := strconv.Itoa(20 + r.rng.IntN(100))
	if r.rng.IntN(4) == 0 {
		return &redisCall{commands: []redisCommand{{words: []string{"set", "0", "px", window}}}}
	}
	return &redisCall{multi: true, commands: []redisCommand{{words: []string{"incr"}}, {words: []string{"pttl"}}}}
}
