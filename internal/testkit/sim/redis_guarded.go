//go:build !js

package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/blocking"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
)

// Clients of Redis use guarded keys of their own. The shipped code executes their commands: packages exec and script, and
// in each process a schedule.Scheduler, and a schedule.KeyQueue for each key. redis_model.go judges the replies.

const (
	// redisPause is the longest time between two groups of clients. Those of a group use one key, each for redisActions on
	// average, and wait at most redisThinkTime before each. So they share writes or lose against each other.
	redisPause     = 8 * time.Second
	redisActions   = 8
	redisThinkTime = 100 * time.Millisecond

	// redisWakeTime is how late the goroutine of a key may get a result. Writes at other nodes can be decided meanwhile.
	redisWakeTime  = 100 * time.Millisecond
	redisStallTime = 1500 * time.Millisecond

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

// unlessScript writes one key unless another one exists, which it only reads. It also stores its time.
const unlessScript = "if redis.call('exists', KEYS[2]) == 1 then return 0 end redis.call('time') redis.call('set', KEYS[1], ARGV[1]) return 1"

// redisRun is the state of the clients of Redis in a run.
type redisRun struct {
	w        *world
	send     guardedSender
	rng      *rand.Rand
	stats    *RedisStats
	commands exec.Table
	scripts  *script.Engine

	keys      [4]*redisKey // in use; every second one has several members
	all       []*redisKey
	crowds    []*redisCrowd
	queues    []*jobQueue
	pipelines []*pipelineKeys
	nodes     map[redisServer]*redisNode       // of their latest starts
	lastRead  map[string]clientop.GuardedValue // by key
	serial    int                              // makes values unique
	busyUntil time.Duration
	working   bool

	randomCrowds int // the number of crowds that have come with a group of clients
}

// redisPace says how the processes run the jobs of a key.
type redisPace struct {
	timeout time.Duration
	prompt  bool // their goroutines get each result at once
}

// redisServer names a redisNode. A process has one for each pace, and they share no keys.
type redisServer struct {
	p *process
	redisPace
}

// redisNode is what a runner.Runner has in one start of a process.
type redisNode struct {
	redisServer
	gen       uint32
	clock     func() core.Now
	queues    map[string]*schedule.KeyQueue  // of the keys with jobs
	users     map[string]clientop.Connection // of the latest job in each of queues
	scheduler *schedule.Scheduler
	pipelines *schedule.Pipelines
	waitlist  *blocking.Waitlist
	step      blocking.Stepper // of the waitlist
}

// redisQueue is a schedule.Transaction or a singleQueue.
type redisQueue interface {
	Len() int
	Finish(now core.Now, results []clientop.Result) time.Duration
}

// singleQueue gives a schedule.KeyQueue the methods of a schedule.Transaction.
type singleQueue struct{ *schedule.KeyQueue }

func (q singleQueue) Finish(now core.Now, results []clientop.Result) time.Duration {
	return q.KeyQueue.Finish(now, results[0])
}

// redisKey is a key with its history, or several keys that transactions use together: its members.
type redisKey struct {
	name    string
	members int
	pace    redisPace
	kind    redisKind // for which most of its commands are
	latest  string    // the value of the latest SET
	calls   []*redisCall
	cache   kvstore.Database // its database, if that has a limit; otherwise 0

	clients, unknown, watches int
	retiredAt                 time.Duration // see guardedKey
}

func (k *redisKey) database() kvstore.Database { return cmp.Or(k.cache, kvstore.DefaultDatabase) }

func (k *redisKey) member(i int) []byte { return fmt.Appendf(nil, "%s.%d", k.name, i) }

// redisCommand is a command for a member of a redisKey.
type redisCommand struct {
	words []string // without keys
	on    int
	other int // the second key of rename, msetnx, sunion and its like, and unless, which runs unlessScript; otherwise the same as on
	// among is the number of members that a script of redis_undeclared.go may use; otherwise 0.
	among  int
	choice *firstChoice // of such a script
}

func (k *redisKey) isUsedUp() bool {
	return k.retiredAt != 0 || k.unknown >= maxRedisUnknown || k.watches == maxRedisWatches
}

// redisCall is a command or a transaction of a client.
type redisCall struct {
	commands []redisCommand // none: the call is a WATCH
	multi    bool
	watch    uint64 // the bit of a WATCH in the model, also for its transaction; 0: there is none
	watchOn  int    // the member of that WATCH
	watched  *redisWatch

	// These describe the WATCH of a transaction.
	watchedAt  time.Duration // when it was sent
	watchLasts time.Duration // a missing key may count as changed afterwards

	began, ended time.Duration // ended is 0 while the client waits
	finalFrom    time.Duration // when its node has answered, or else its timeout has passed there; 0: it has not arrived
	outcome      redisOutcome
	hasAgreed    bool     // at its latest run, its node knew that the members have agreed on the newest format
	replies      []string // one for each command; none if the transaction was aborted

	// evictable has for each member when the first eviction began that may concern a value of this call; 0: there is none.
	evictable [redisMembers]time.Duration
}

type redisOutcome uint8

const (
	redisUnknown redisOutcome = iota
	redisFailed               // without an effect
	redisReplied
)

func newRedisRun(w *world, send guardedSender, stats *RedisStats) *redisRun {
	commands := exec.NewTable()
	r := &redisRun{
		w: w, send: send, rng: core.Stream(w.plan.Seed, "sim/guarded/redis"), stats: stats,
		commands: commands, scripts: script.NewEngine(commands), nodes: map[redisServer]*redisNode{},
		lastRead: map[string]clientop.GuardedValue{},
	}
	if !w.manual {
		w.queue.push(w.plan.Warmup+faultPoll, r.pollFaults)
	}
	return r
}

// replaceKeys ends the histories of all keys so far.
func (r *redisRun) replaceKeys() {
	for _, k := range r.all {
		if k.retiredAt == 0 {
			k.retiredAt = r.w.now
		}
	}
	for _, c := range r.crowds {
		c.retiredAt = r.w.now
	}
	for _, k := range r.pipelines {
		k.retiredAt = r.w.now
	}
	for _, q := range r.queues {
		q.retiredAt = r.w.now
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
	k, usual := r.chooseKey(), w.load.chooseNode(&client{rng: rng})
	for range min(1+rng.IntN(maxRedisClients), maxRedisClients-k.clients) {
		k.clients++
		r.use(k, pick(rng, usual, w.load.chooseNode(&client{rng: rng})))
	}
	if r.randomCrowds < maxCrowds && rng.IntN(crowdShare) == 0 {
		r.startCrowd(2+rng.IntN(30), rng.IntN(2) == 0)
	}
	if len(r.pipelines) < maxPipelineKeys && rng.IntN(pipelineShare) == 0 {
		r.startPipelines()
	}
	if len(r.queues) < maxQueues && rng.IntN(queueShare) == 0 {
		r.startQueue()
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
		r.keys[i] = &redisKey{name: fmt.Sprint("r", len(r.all)), kind: pick(r.rng, redisString, redisString, redisHash, redisSet, redisSorted, redisList)}
		r.keys[i].members = 1 + i%2*(1+r.rng.IntN(redisMembers-1))
		r.keys[i].pace.timeout = defaultRequest
		if r.w.plan.hasCaches() {
			r.keys[i].cache = pick[kvstore.Database](r.rng, 0, redisCache, redisCache)
		}
		r.all = append(r.all, r.keys[i])
	}
	return r.keys[i]
}

// act sends a command, a transaction, or a WATCH and then a transaction.
func (r *redisRun) act(k *redisKey, p *process, done func()) {
	n := r.rng.IntN(10)
	call := &redisCall{commands: []redisCommand{r.drawCommand(k)}, multi: n < 2*k.members, watchOn: r.rng.IntN(k.members)}
	for call.multi && r.rng.IntN(1+k.members) > 0 {
		call.commands = append(call.commands, r.drawCommand(k))
	}
	if n > 0 {
		r.begin(k, p, call, done)
		return
	}
	r.watchAndExecute(k, p, call, done)
}

// drawCommand returns a command for one or two members.
func (r *redisRun) drawCommand(k *redisKey) redisCommand {
	on, other := r.rng.IntN(k.members), r.rng.IntN(k.members)
	if on == other || r.rng.IntN(2) == 0 {
		return redisCommand{words: r.drawWords(k), on: on, other: on}
	}
	r.serial++
	value := strconv.Itoa(1000 * r.serial)
	if k.kind == redisSet && r.rng.IntN(2) == 0 {
		combine := []string{pick(r.rng, "sunion", "sinter", "sdiff") + pick(r.rng, "", "store")}
		move := []string{"smove", strconv.Itoa(r.rng.IntN(redisFields))}
		return redisCommand{words: pick(r.rng, combine, combine, move, []string{"sintercard"}), on: on, other: other}
	}
	if k.kind == redisList && r.rng.IntN(2) == 0 {
		return redisCommand{words: []string{"rpoplpush"}, on: on, other: other}
	}
	if k.kind == redisSorted && r.rng.IntN(2) == 0 {
		combine := pick(r.rng, "zunion", "zinter", "zdiff") + pick(r.rng, "", "store")
		return redisCommand{words: []string{pick(r.rng, combine, combine, "zintercard", "zrangestore", "zmpop")}, on: on, other: other}
	}
	if r.rng.IntN(2) == 0 {
		return r.drawUndeclared(k, on, value)
	}
	copyValue := pick(r.rng, []string{"copy"}, []string{"copy", "replace"})
	return redisCommand{words: pick(r.rng, []string{"rename"}, copyValue, []string{"msetnx", value}, []string{"unless", value}), on: on, other: other}
}

// drawWords returns a command for one key, without that key.
func (r *redisRun) drawWords(k *redisKey) []string {
	rng := r.rng
	r.serial++
	value, field := strconv.Itoa(1000*r.serial), strconv.Itoa(rng.IntN(redisFields))
	ttl := strconv.Itoa(1 + rng.IntN(pick(rng, 50, 2000, 60_000)))
	kind := k.kind
	if rng.IntN(10) == 0 {
		kind = pick(rng, redisString, redisHash, redisSet, redisSorted, redisList)
	}
	switch n := rng.IntN(10); {
	case n < 3:
		return pick(rng, []string{"del"}, []string{"pexpire", ttl}, []string{"persist"}, []string{"pttl"}, []string{"pttl"})
	case kind == redisHash:
		return pick(rng, []string{"hset", field, value}, []string{"hincrby", field, "1"}, []string{"hdel", field},
			pick(rng, []string{"hgetall"}, []string{"hrandfield", strconv.Itoa(redisFields), "withvalues"}))
	case kind == redisSorted:
		return pick(rng, []string{"zadd", value, field}, []string{"zincrby", "1", field}, []string{"zrem", field}, []string{"zrange", "0", "-1", "withscores"})
	case kind == redisList:
		return pick(rng, []string{pick(rng, "lpush", "rpush"), field}, []string{"rpush", value}, []string{pick(rng, "lpop", "rpop")},
			pick(rng, []string{"lrem", "0", field}, []string{"lrange", "0", "-1"}))
	case kind == redisSet:
		return pick(rng, []string{"sadd", field}, []string{"srem", field}, []string{"smembers"})
	case n < 7:
		return pick(rng, []string{"get"}, []string{"incr"}, []string{"incr"}, []string{"append", "7"},
			pick(rng, []string{"add"}, []string{"add", "xx"}, []string{"add", "px", ttl}),
			[]string{"eval", releaseScript, k.latest}, []string{"eval", renewScript, k.latest, ttl})
	}
	k.latest = value
	command := append([]string{"set", value}, pick(rng, nil, nil, []string{"nx"}, []string{"xx"})...)
	command = append(command, pick(rng, nil, []string{"px", ttl}, []string{"px", ttl}, []string{"keepttl"})...)
	return append(command, pick(rng, nil, nil, nil, []string{"get"})...)
}

// parse returns what the server for Redis makes of a call.
func (r *redisRun) parse(k *redisKey, call *redisCall) exec.Command {
	var commands []exec.Command
	for _, c := range call.commands {
		commands = append(commands, r.parseCommand(k, c))
	}
	switch {
	case len(commands) == 0:
		return call.watched.Begin()
	case call.watch != 0:
		return exec.Transaction(commands, []*exec.Watch{&call.watched.Watch})
	case call.multi:
		return exec.Transaction(commands, nil)
	}
	return commands[0]
}

func (r *redisRun) parseCommand(k *redisKey, c redisCommand) exec.Command {
	key, other := k.member(c.on), k.member(c.other)
	args := [][]byte{[]byte(c.words[0]), key}
	for _, word := range c.words[1:] {
		args = append(args, []byte(word))
	}
	switch c.words[0] {
	case "eval":
		return r.script(k, c.words[1], [][]byte{key}, args[3:])
	case "unless":
		return r.script(k, unlessScript, [][]byte{key, other}, args[2:])
	case "follow", "number", "take", "draw":
		return r.parseUndeclared(k, c)
	case "count":
		return r.script(k, countScript, [][]byte{key}, args[2:])
	case "add":
		return guardedAddition(key, c.words[1:], epoch+r.w.now)
	}
	if c.other != c.on {
		args = args[:1]
		for _, word := range argumentsWithTwoKeys(c.words, string(key), string(other)) {
			args = append(args, []byte(word))
		}
	}
	parsed, _ := r.commands[c.words[0]].Parse(args)
	return parsed
}

// argumentsWithTwoKeys returns the arguments of a command after its name. The forms that store a result replace key.
func argumentsWithTwoKeys(words []string, key, other string) []string {
	switch words[0] {
	case "sunionstore", "sinterstore", "sdiffstore":
		return []string{key, key, other}
	case "zunionstore", "zinterstore", "zdiffstore":
		return []string{key, "2", key, other}
	case "zunion", "zinter", "zdiff":
		return []string{"2", key, other, "withscores"}
	case "sintercard", "zintercard":
		return []string{"2", key, other}
	case "zmpop":
		return []string{"2", key, other, "min"}
	case "zrangestore":
		return []string{key, other, "0", "-1"}
	case "msetnx":
		return []string{key, words[1], other, words[1]}
	}
	return append([]string{key, other}, words[1:]...)
}

func (r *redisRun) script(k *redisKey, source string, keys, args [][]byte) exec.Command {
	s, _ := r.scripts.Load([]byte(source))
	return s.Command(script.Call{Keys: keys, Args: args, Database: k.database()})
}

// begin sends a call to a node, and calls done when its client has a reply or gives up.
func (r *redisRun) begin(k *redisKey, p *process, call *redisCall, done func()) {
	w := r.w
	call.began, k.calls = w.now, append(k.calls, call)
	job := &schedule.Job{Command: r.parse(k, call).Repeatable(), Database: k.database(), Patient: r.rng.IntN(2) == 0}
	apply := job.Apply
	job.Apply = func(v clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		call.hasAgreed = p.agreed >= max(core.FormatInsertionOrder, core.FormatQueues)
		return apply(v, env)
	}
	job.Connection = clientop.Connection(len(k.calls)) // no client has two calls in flight
	finish := func(result schedule.Result) {
		if call.ended == 0 {
			r.finish(k, call, job.ReadOnly, &result)
			if len(job.Others) > 0 {
				r.countAcross(job, call.outcome)
			}
			done()
		}
	}
	job.Done = func(result schedule.Result) {
		if result.Code == contract.CodeOK && result.Reply.Kind == exec.KindDiscarded {
			r.runAgain(redisServer{p, k.pace}, job, result.Reply.UnreadKeys())
			return
		}
		call.finalFrom = w.now
		w.queue.push(w.now+drawTime(r.rng, 2*w.plan.Latency), func() { finish(result) })
	}
	w.arriveAt(p, w.now+drawTime(r.rng, 2*w.plan.Latency), func() {
		call.finalFrom = w.now + k.pace.timeout
		if call.watched != nil && call.watched.gen != p.gen { // the connection has ended with its process
			job.Done(schedule.Result{Result: clientop.NotExecuted(contract.CodeStopped)})
			return
		}
		r.add(redisServer{p, k.pace}, job)
	})
	w.queue.push(w.now+k.pace.timeout+longestRequest-defaultRequest, func() {
		finish(schedule.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown})
	})
}

// runAgain adds a job with the keys that its discarded run has needed, as the Redis server does.
func (r *redisRun) runAgain(s redisServer, job *schedule.Job, unread [][]byte) {
	r.stats.Discarded++
	job.Spent = r.w.mono(s.p) - job.Arrived
	if line := job.Extend(unread); line != "" {
		r.w.fail("redis", "a script cannot get the keys %q: %s", unread, line)
		return
	}
	r.after(r.nodeOf(s), drawTime(r.rng, pick(r.rng, 0, redisWakeTime)), func() { r.add(s, job) })
}

// after calls do after a delay and after any pause of a process, unless that crashes first.
func (r *redisRun) after(n *redisNode, d time.Duration, do func()) {
	r.w.arriveAt(n.p, r.w.now+d, func() {
		if n.p.up && n.p.gen == n.gen {
			do()
		}
	})
}

// finish records what the client of a call knows.
func (r *redisRun) finish(k *redisKey, call *redisCall, readOnly bool, result *schedule.Result) {
	call.ended = r.w.now
	switch reply := result.Reply; {
	case result.Code != contract.CodeOK && result.Outcome == clientop.Unknown && !readOnly:
		k.unknown++
		r.stats.Unknown++
	case result.Code != contract.CodeOK, reply.Aborts: // scripts have a limit in real time
		call.outcome = redisFailed
	case reply.Kind == exec.KindNullArray && call.multi:
		call.outcome = redisReplied
		r.stats.Aborted++
	default:
		call.outcome, call.replies = redisReplied, showReplies(reply, call.multi)
		call.simplifyReplies()
		r.stats.Replies++
	}
	r.w.trace.printf(r.w.now, "a client of Redis has %v for %s: %v", result.Code, k.name, call)
}

// simplifyReplies removes from the replies what the model does not know: the random order of HRANDFIELD, which asks for all fields,
// and the name of the key that ZMPOP has used.
func (c *redisCall) simplifyReplies() {
	for i, command := range c.commands {
		words := strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(c.replies[i]))
		switch name := command.words[0]; {
		case name == "hrandfield" && len(words) == 2*redisFields && words[0] > words[2]:
			c.replies[i] = fmt.Sprint(slices.Concat(words[2:], words[:2]))
		case name == "zmpop" && len(words) > 1:
			c.replies[i] = fmt.Sprint(words[1:])
		}
	}
}

func (r *redisRun) countAcross(job *schedule.Job, o redisOutcome) {
	switch o {
	case redisUnknown:
		r.stats.AcrossUnknown++
	case redisFailed:
		r.stats.AcrossFailed++
	case redisReplied:
		r.stats.Across++
		if len(job.Others) >= clientop.SmallTransactionKeys {
			r.stats.Large++
		}
		if len(job.Others) >= clientop.LargeTransactionKeys {
			r.stats.Huge++
		}
	}
}

// add gives a job to the queue of its keys in a process, as runner.Runner does.
func (r *redisRun) add(s redisServer, job *schedule.Job) {
	if !s.p.up { // the connection is refused
		job.End(schedule.Result{Result: clientop.NotExecuted(contract.CodeStopped)})
		return
	}
	job.Arrived = r.w.mono(s.p) - job.Spent
	if job.Spent == 0 { // otherwise it runs again, or has waited in its pipeline
		job.ArrivedAfter = r.w.arrivedAfter(s.p)
	}
	n, key := r.nodeOf(s), string(job.Key)
	switch {
	case job.NeedsTransaction():
		r.stepAcross(n, n.scheduler.Add(job)...)
	case n.queues[key] != nil:
		n.users[key] = job.Connection
		n.queues[key].Add(job)
	default:
		n.users[key] = job.Connection
		n.queues[key] = schedule.NewKeyQueue(r.limitsOf(s), job.Database, kvstore.NewKey(key), r.rng)
		n.queues[key].Add(job)
		r.step(n, key)
	}
}

func (r *redisRun) limitsOf(s redisServer) schedule.Limits {
	clockOffset := func() time.Duration {
		if s.p.view == nil {
			return 0
		}
		return s.p.view.Clock.OffsetAt(core.Now{Mono: r.w.mono(s.p), Wall: r.w.wall(s.p)})
	}
	return schedule.Limits{
		Timeout: s.timeout, MaxBytes: clientop.MaxGuardedBytes, Agreed: func() core.Format { return s.p.agreed }, Guess: r.guess, ClockOffset: clockOffset,
	}
}

// guess returns what any process has last read for a key, which may be long outdated.
func (r *redisRun) guess(_ kvstore.Database, key kvstore.Key) clientop.GuardedValue {
	r.stats.Guesses++
	return r.lastRead[key.String()]
}

// nodeOf returns the queues of a running process.
func (r *redisRun) nodeOf(s redisServer) *redisNode {
	p := s.p
	if n := r.nodes[s]; n == nil || n.gen != p.gen {
		n = &redisNode{
			redisServer: s, gen: p.gen, queues: map[string]*schedule.KeyQueue{}, users: map[string]clientop.Connection{},
			scheduler: schedule.NewScheduler(r.limitsOf(s), r.rng),
			clock:     func() core.Now { return core.Now{Mono: r.w.mono(p), Wall: r.w.wall(p)} },
		}
		n.pipelines = schedule.NewPipelines(n.scheduler, n.userOf)
		n.step = r.stepWaitlist(n)
		n.waitlist = blocking.New(n.step)
		r.nodes[s] = n
	}
	return r.nodes[s]
}

func (n *redisNode) userOf(_ kvstore.Database, key string) (clientop.Connection, bool) {
	c, hasQueue := n.users[key]
	return c, hasQueue
}

// step executes the next request for a key, and goes on until its queue is empty.
func (r *redisRun) step(n *redisNode, key string) {
	q := n.queues[key]
	request, timeout := q.Next(n.clock)
	if request == nil {
		delete(n.queues, key)
		delete(n.users, key)
		return
	}
	r.execute(n, singleQueue{q}, []*clientop.Request{request}, timeout, func() { r.step(n, key) })
}

// stepAcross executes the next requests of some attempts, and goes on until they and those that follow them have ended.
func (r *redisRun) stepAcross(n *redisNode, attempts ...*schedule.Transaction) {
	for _, q := range attempts {
		n.scheduler.Fill(q)
		requests, timeout := q.Next(n.clock)
		r.stepAcross(n, n.scheduler.Release(q)...)
		if len(requests) > 0 {
			r.execute(n, q, requests, timeout, func() { r.stepAcross(n, q) })
		}
	}
}

// execute executes requests, gives their results to their queue and calls then, unless the process crashes first.
func (r *redisRun) execute(n *redisNode, q redisQueue, requests []*clientop.Request, timeout time.Duration, then func()) {
	r.sendAll(n, q, requests, timeout, func(results []clientop.Result) {
		r.after(n, r.drawWakeTime(n, requests[0]), func() {
			jobs := q.Len()
			r.after(n, q.Finish(n.clock(), results), then)
			if jobs-q.Len() > 1 {
				r.stats.Shared++
			}
		})
	})
}

// drawWakeTime returns how late a queue gets a result. Some transactions are so slow that others abort or complete them.
func (r *redisRun) drawWakeTime(n *redisNode, q *clientop.Request) time.Duration {
	if r.w.healing || n.prompt { // a slow process is a fault too
		return 0
	}
	if q.Guarded.Step != nil && r.rng.IntN(40) == 0 {
		return drawTime(r.rng, redisStallTime)
	}
	return drawTime(r.rng, pick(r.rng, 0, 0, 0, redisWakeTime))
}

// sendAll sends requests at the same time, and calls done with their results when all have arrived, or their attempt is interrupted.
func (r *redisRun) sendAll(n *redisNode, queue redisQueue, requests []*clientop.Request, timeout time.Duration, done func([]clientop.Result)) {
	step, ended := schedule.NewStep(n.clock(), len(requests)), false
	var check func()
	check = func() {
		attempt, isAcross := queue.(*schedule.Transaction)
		switch {
		case ended || !isAcross:
		case n.scheduler.Interrupt(n.clock(), attempt, step):
			ended = true
			r.stats.Interrupted++
			done(step.Results)
		default:
			r.w.inProcess(n.p, r.w.now+schedule.StallCheck, check)
		}
	}
	check()
	for i, q := range requests {
		r.stats.count(q.Guarded)
		r.send(n.p, q, timeout, func(result clientop.Result) {
			if v := result.Guarded; q.Op == clientop.OpGuardedGet && v != nil && v.Omitted == 0 {
				r.lastRead[q.Key.String()] = *v
			}
			if !ended && step.Add(n.clock(), i, result) {
				ended = true
				done(step.Results)
			}
		})
	}
}

// count counts a request.
func (s *RedisStats) count(q *clientop.Guarded) {
	switch {
	case q.Settles != 0:
		s.Settlements++
	case q.Write.Losses > 0:
		s.Retries++
	case q.Step == nil:
	case q.Step.Losses > 0:
		s.Reservations++
	case q.Pauses:
		s.Pauses++
	case q.Step.Installs:
		s.HeldCommits++
	}
}

// checkEnd reads and deletes all keys when the cluster has healed, and judges their histories.
func (r *redisRun) checkEnd() {
	if !r.checkQueues() {
		return
	}
	for _, k := range r.pipelines {
		if !r.checkPipelines(k) {
			return
		}
	}
	for _, k := range r.all {
		for i := range k.members {
			// SET makes DEL write also if the key is missing, so that no owner keeps a value that was never decided.
			if !r.mustSucceed(k, i, [][]string{{"get"}, {"hgetall"}, {"smembers"}, {"zrange", "0", "-1", "withscores"}, {"lrange", "0", "-1"}, {"pttl"}, {"set", "1"}}) ||
				!r.mustSucceed(k, i, [][]string{{"del"}}) {
				return
			}
		}
		r.noteEvictions(k)
		if err := k.judge(); err != nil {
			r.w.fail("redis", "%v", err)
		} else {
			r.checkFailures(k)
		}
	}
	r.checkProgress()
	for _, c := range r.crowds {
		if !r.checkCrowd(c) {
			return
		}
	}
}

// noteEvictions tells the calls of a key which evictions may have deleted their values. Redis clients see no versions, but an owner
// can only choose a value whose write has begun.
func (r *redisRun) noteEvictions(k *redisKey) {
	if k.cache == 0 {
		return
	}
	for i := range k.members {
		key := kvstore.NewGuardedKey(k.cache, kvstore.NewKey(k.member(i)))
		for _, call := range k.calls {
			call.evictable[i] = r.w.guarded.firstEviction(key, func(e eviction) bool { return e.began >= call.began })
		}
	}
}

// mustSucceed sends a transaction for a member, and reports whether one of some tries has succeeded.
func (r *redisRun) mustSucceed(k *redisKey, member int, commands [][]string) bool {
	w := r.w
	for range 5 {
		call := &redisCall{multi: true}
		for _, words := range commands {
			call.commands = append(call.commands, redisCommand{words: words, on: member, other: member})
		}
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
