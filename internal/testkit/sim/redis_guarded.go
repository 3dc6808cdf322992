//go:build !js

package sim

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/batch"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
)

// Clients of Redis use guarded keys of their own. The shipped code executes their commands: packages onekey and script, and
// a batch.Queue for each process and key. redis_model.go judges the replies.

const (
	// redisPause is the longest time between two groups of clients. Those of a group use one key, each for redisActions on
	// average, and wait at most redisThinkTime before each. So they share writes or lose against each other.
	redisPause     = 8 * time.Second
	redisActions   = 8
	redisThinkTime = 100 * time.Millisecond

	// redisWakeTime is how late the goroutine of a key may get a result. Writes at other nodes can be decided meanwhile.
	redisWakeTime = 100 * time.Millisecond

	// These limits keep the search for an order short. At most maxRedisClients use a key at a time. They go on with a new
	// key after maxRedisUnknown unknown outcomes, or when the model has no bit for a further WATCH.
	maxRedisClients = 4
	maxRedisUnknown = 3
	maxRedisWatches = 64
)

// The scripts with which clients release and renew a lock.
const (
	releaseScript = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"
	renewScript   = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end return 0"
)

// redisRun is the state of the clients of Redis in a run.
type redisRun struct {
	w        *world
	send     guardedSender
	rng      *rand.Rand
	stats    *RedisStats
	commands onekey.Table
	scripts  *script.Engine

	keys      [2]*redisKey // in use
	all       []*redisKey
	queues    map[redisQueueName]*batch.Queue // those with jobs, and those of processes that have crashed
	serial    int                             // makes values unique
	busyUntil time.Duration
	working   bool
}

type redisQueueName struct {
	p   *process
	gen uint32
	key *redisKey
}

// redisKey is a key with its history.
type redisKey struct {
	name   string
	kind   redisKind // for which most of its commands are
	latest string    // the value of the latest SET
	calls  []*redisCall

	clients, unknown, watches int
	retiredAt                 time.Duration // see guardedKey
}

func (k *redisKey) isUsedUp() bool {
	return k.retiredAt != 0 || k.unknown >= maxRedisUnknown || k.watches == maxRedisWatches
}

// redisCall is a command or a transaction of a client.
type redisCall struct {
	commands [][]string // without their key; none: the call is a WATCH
	multi    bool
	watch    uint64            // the bit of a WATCH in the model, also for its transaction; 0: there is none
	watched  core.GuardedValue // what that WATCH has read

	began, ended time.Duration // ended is 0 while the client waits
	outcome      redisOutcome
	replies      []string // one for each command; none if the transaction was aborted
}

type redisOutcome uint8

const (
	redisUnknown redisOutcome = iota
	redisFailed               // without an effect
	redisReplied
)

func newRedisRun(w *world, send guardedSender, stats *RedisStats) *redisRun {
	commands := onekey.NewTable()
	return &redisRun{
		w: w, send: send, rng: core.Stream(w.plan.Seed, "sim/guarded/redis"), stats: stats,
		commands: commands, scripts: script.NewEngine(commands), queues: map[redisQueueName]*batch.Queue{},
	}
}

// replaceKeys ends the histories of all keys so far.
func (r *redisRun) replaceKeys() {
	for _, k := range r.all {
		if k.retiredAt == 0 {
			k.retiredAt = r.w.now
		}
	}
}

// startBurst lets the clients work for a while.
func (r *redisRun) startBurst(b Burst) {
	if r.busyUntil = max(r.busyUntil, r.w.now+b.For); !r.working {
		r.work()
	}
}

// work starts a group of clients, unless the burst is over.
func (r *redisRun) work() {
	w, rng := r.w, r.rng
	if r.working = w.now < r.busyUntil && !w.healing; !r.working {
		return
	}
	if !w.hasAgreed(core.FormatAges) { // the model of Redis does not know TTLs by wall clocks
		r.working = false
		return
	}
	k, usual := r.chooseKey(), w.load.chooseNode(&client{rng: rng})
	for range min(1+rng.IntN(maxRedisClients), maxRedisClients-k.clients) {
		k.clients++
		r.use(k, pick(rng, usual, w.load.chooseNode(&client{rng: rng})))
	}
	w.queue.push(w.now+drawTime(rng, redisPause), r.work)
}

// use lets a client act at a node again and again, until it leaves the key.
func (r *redisRun) use(k *redisKey, p *process) {
	r.w.queue.push(r.w.now+drawTime(r.rng, pick(r.rng, redisThinkTime/25, redisThinkTime)), func() {
		if k.isUsedUp() || r.w.healing || r.rng.IntN(1+redisActions) == 0 {
			k.clients--
		} else {
			r.act(k, p, func() { r.use(k, p) })
		}
	})
}

// chooseKey returns one of the keys in use, after it has replaced one that is used up.
func (r *redisRun) chooseKey() *redisKey {
	i := r.rng.IntN(len(r.keys))
	if k := r.keys[i]; k == nil || k.isUsedUp() {
		r.keys[i] = &redisKey{name: fmt.Sprint("r", len(r.all)), kind: pick(r.rng, redisString, redisString, redisHash, redisSet)}
		r.all = append(r.all, r.keys[i])
	}
	return r.keys[i]
}

// act sends a command, a transaction, or a WATCH and then a transaction.
func (r *redisRun) act(k *redisKey, p *process, done func()) {
	n := r.rng.IntN(10)
	call := &redisCall{commands: [][]string{r.drawCommand(k)}, multi: n < 2}
	for call.multi && r.rng.IntN(2) == 0 {
		call.commands = append(call.commands, r.drawCommand(k))
	}
	if n > 0 {
		r.begin(k, p, call, done)
		return
	}
	watch := &redisCall{watch: 1 << k.watches}
	k.watches++
	r.begin(k, p, watch, func() {
		if call.watch, call.watched = watch.watch, watch.watched; watch.outcome == redisReplied {
			r.begin(k, p, call, done)
		} else {
			done()
		}
	})
}

// drawCommand returns a command without its key.
func (r *redisRun) drawCommand(k *redisKey) []string {
	rng := r.rng
	r.serial++
	value, field := strconv.Itoa(1000*r.serial), strconv.Itoa(rng.IntN(redisFields))
	ttl := strconv.Itoa(1 + rng.IntN(pick(rng, 50, 2000, 60_000)))
	kind := k.kind
	if rng.IntN(10) == 0 {
		kind = pick(rng, redisString, redisHash, redisSet)
	}
	switch n := rng.IntN(10); {
	case n < 3:
		return pick(rng, []string{"del"}, []string{"pexpire", ttl}, []string{"persist"}, []string{"pttl"}, []string{"pttl"})
	case kind == redisHash:
		return pick(rng, []string{"hset", field, value}, []string{"hincrby", field, "1"}, []string{"hdel", field}, []string{"hgetall"})
	case kind == redisSet:
		return pick(rng, []string{"sadd", field}, []string{"srem", field}, []string{"smembers"})
	case n < 7:
		return pick(rng, []string{"get"}, []string{"incr"}, []string{"incr"}, []string{"append", "7"},
			[]string{"eval", releaseScript, k.latest}, []string{"eval", renewScript, k.latest, ttl})
	}
	k.latest = value
	command := append([]string{"set", value}, pick(rng, nil, nil, []string{"nx"}, []string{"xx"})...)
	command = append(command, pick(rng, nil, []string{"px", ttl}, []string{"px", ttl}, []string{"keepttl"})...)
	return append(command, pick(rng, nil, nil, nil, []string{"get"})...)
}

// parse returns what the server for Redis makes of a call.
func (r *redisRun) parse(k *redisKey, call *redisCall) onekey.Command {
	key := []byte(k.name)
	var commands []onekey.Command
	for _, words := range call.commands {
		args := [][]byte{[]byte(words[0]), key}
		for _, word := range words[1:] {
			args = append(args, []byte(word))
		}
		if words[0] == "eval" {
			s, _ := r.scripts.Load(args[2])
			commands = append(commands, s.Command([][]byte{key}, args[3:], false))
		} else {
			c, _ := r.commands[words[0]].Parse(args)
			commands = append(commands, c)
		}
	}
	switch {
	case len(commands) == 0:
		return onekey.Watch(key, &call.watched)
	case call.watch != 0:
		return onekey.Transaction(commands, onekey.Values{{Key: key, GuardedValue: call.watched}})
	case call.multi:
		return onekey.Transaction(commands, nil)
	}
	return commands[0]
}

// begin sends a call to a node, and calls done when its client has a reply or gives up.
func (r *redisRun) begin(k *redisKey, p *process, call *redisCall, done func()) {
	w := r.w
	call.began, k.calls = w.now, append(k.calls, call)
	job := &batch.Job{Command: r.parse(k, call), Patient: r.rng.IntN(2) == 0}
	finish := func(result batch.Result) {
		if call.ended == 0 {
			r.finish(k, call, job.ReadOnly, &result)
			done()
		}
	}
	job.Done = func(result batch.Result) {
		w.queue.push(w.now+drawTime(r.rng, 2*w.plan.Latency), func() { finish(result) })
	}
	w.arriveAt(p, w.now+drawTime(r.rng, 2*w.plan.Latency), func() { r.add(k, p, job) })
	w.queue.push(w.now+longestRequest, func() {
		finish(batch.Result{Result: core.Result{Code: core.CodeTimeout, Outcome: core.Unknown}})
	})
}

// finish records what the client of a call knows.
func (r *redisRun) finish(k *redisKey, call *redisCall, readOnly bool, result *batch.Result) {
	call.ended = r.w.now
	switch reply := result.Reply; {
	case result.Code != core.CodeOK && result.Outcome == core.Unknown && !readOnly:
		k.unknown++
		r.stats.Unknown++
	case result.Code != core.CodeOK, reply.Aborts: // scripts have a limit in real time
		call.outcome = redisFailed
	case reply.Kind == onekey.KindNullArray:
		call.outcome = redisReplied
		r.stats.Aborted++
	default:
		call.outcome, call.replies = redisReplied, showReplies(reply, call.multi)
		r.stats.Replies++
	}
	r.w.trace.printf(r.w.now, "a client of Redis has %v for %s: %v", result.Code, k.name, call)
}

// add gives a job to the queue of its key in a process, as batch.Runner does.
func (r *redisRun) add(k *redisKey, p *process, job *batch.Job) {
	if !p.up { // the connection is refused
		job.Done(batch.Result{Result: core.NotExecuted(core.CodeStopped)})
		return
	}
	job.Arrived = r.w.mono(p)
	name := redisQueueName{p, p.gen, k}
	if q := r.queues[name]; q != nil {
		q.Add(job)
		return
	}
	q := batch.NewQueue(batch.Limits{Timeout: defaultRequest, MaxBytes: core.MaxGuardedBytes}, core.DefaultDatabase, core.NewKey(k.name), r.rng)
	r.queues[name] = q
	q.Add(job)
	r.step(name, q)
}

// step executes the next request of a queue, and goes on until the queue is empty or its process crashes.
func (r *redisRun) step(name redisQueueName, q *batch.Queue) {
	w, p := r.w, name.p
	clock := func() core.Now { return core.Now{Mono: w.mono(p), Wall: w.wall(p)} }
	request, timeout := q.Next(clock)
	if request == nil {
		delete(r.queues, name)
		return
	}
	if request.Guarded.Write.Losses > 0 {
		r.stats.Retries++
	}
	after := func(d time.Duration, do func()) {
		w.arriveAt(p, w.now+d, func() {
			if p.up && p.gen == name.gen {
				do()
			}
		})
	}
	r.send(p, request, timeout, func(result core.Result) {
		after(drawTime(r.rng, pick(r.rng, 0, 0, 0, redisWakeTime)), func() {
			jobs := q.Len()
			after(q.Finish(clock(), result), func() { r.step(name, q) })
			if jobs-q.Len() > 1 {
				r.stats.Shared++
			}
		})
	})
}

// checkEnd reads and deletes all keys when the cluster has healed, and judges their histories.
func (r *redisRun) checkEnd() {
	for _, k := range r.all {
		// SET makes DEL write also if the key is missing, so that no owner keeps a value that was never decided.
		if !r.mustSucceed(k, [][]string{{"get"}, {"hgetall"}, {"smembers"}, {"pttl"}, {"set", "1"}}) || !r.mustSucceed(k, [][]string{{"del"}}) {
			return
		}
		if err := k.judge(); err != nil {
			r.w.fail("redis", "%v", err)
		}
	}
}

// mustSucceed sends a transaction, and reports whether one of some tries has succeeded.
func (r *redisRun) mustSucceed(k *redisKey, commands [][]string) bool {
	w := r.w
	for range 5 {
		call := &redisCall{commands: commands, multi: true}
		r.begin(k, w.load.chooseNode(&client{rng: r.rng}), call, func() {})
		for call.ended == 0 && !w.aborted {
			w.runUntil(w.now + 50*time.Millisecond)
		}
		if call.outcome == redisReplied {
			return true
		}
		w.runUntil(w.now + lossPause)
	}
	w.fail("availability", "the commands %v of Redis for %s fail after all faults have ended", commands, k.name)
	return false
}
