//go:build !js

package sim

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
)

// longWatch is the longest time between a WATCH and its transaction. The owners of a cache forget a write sooner.
const longWatch = 30 * time.Second

// redisWatch is what the transaction of a client needs of its WATCH.
type redisWatch struct {
	exec.Watch
	gen uint32 // of the process to which the client is connected
}

// watchAndExecute sends a WATCH, and then a transaction. Sometimes another client creates and removes the key in between.
func (r *redisRun) watchAndExecute(k *redisKey, p *process, call *redisCall, done func()) {
	w := r.w
	call.watch = 1 << k.watches
	k.watches++
	call.watched = &redisWatch{Key: k.member(call.watchOn), gen: p.gen}
	watch := &redisCall{watch: call.watch, watchOn: call.watchOn, watched: call.watched}
	call.watchedAt = w.now
	call.watchLasts = schedule.RemovalMemory(k.database())
	r.begin(k, p, watch, func() {
		if watch.outcome != redisReplied {
			done()
			return
		}
		until := w.now + drawTime(r.rng, pick(r.rng, 0, 0, redisThinkTime, 4*redisThinkTime, longWatch))
		if until > w.now && call.watched.IsMissing() && r.rng.IntN(2) == 0 {
			r.createAndRemove(k, call.watchOn)
		}
		if call.watched.IsMissing() && r.rng.IntN(2) == 0 {
			r.renewUntil(k, p, call.watched, until)
		}
		w.queue.push(until, func() {
			if w.healing {
				done()
			} else {
				r.begin(k, p, call, done)
			}
		})
	})
}

// createAndRemove writes a member in such a way that it is soon missing again.
func (r *redisRun) createAndRemove(k *redisKey, member int) {
	if k.isUsedUp() || r.w.healing {
		return
	}
	command := func(words ...string) redisCommand { return redisCommand{words: words, on: member, other: member} }
	commands := pick(r.rng, []redisCommand{command("incr"), command("del")}, []redisCommand{command("set", "1", "px", "1")})
	r.begin(k, r.w.load.chooseNode(&client{rng: r.rng}), &redisCall{commands: commands, multi: true}, func() {})
}

// renewUntil renews a WATCH again and again, as runner.Runner does.
func (r *redisRun) renewUntil(k *redisKey, p *process, watch *redisWatch, until time.Duration) {
	next := r.w.now + schedule.RemovalMemory(k.database())/3
	if next >= until {
		return
	}
	r.w.arriveAt(p, next, func() {
		if p.gen == watch.gen && !r.w.healing {
			r.add(redisServer{p, k.pace}, &schedule.Job{Command: watch.Renew(), Database: k.database(), Done: func(schedule.Result) {}})
			r.renewUntil(k, p, watch, until)
		}
	})
}

// endWatch ends the WATCH of a transaction, and reports whether the transaction aborts. Where both results are allowed, it chooses
// the one that the client has got.
func (m *redisModel) endWatch(c *redisCall) (aborts bool) {
	isUnchanged := m.unchanged&c.watch != 0
	isMissingAgain := m.missing&c.watch != 0 && m.kind == redisMissing
	m.unchanged &^= c.watch
	m.missing &^= c.watch

	isOld := c.watchLasts != 0 && c.ended-c.watchedAt > c.watchLasts*9/10 // the clock of its node may be fast
	mayAbort := isMissingAgain && isOld
	return !isUnchanged || mayAbort && c.outcome == redisReplied && c.replies == nil
}
