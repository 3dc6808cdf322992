//go:build !js

package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/blocking"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// Producers and workers use job queues with blocking commands, which each process runs in a blocking.Waitlist. Workers give up at any
// moment. redis_queues_audit.go judges what has become of the jobs.

const (
	// One in queueShare groups of clients comes with a queue, until a run has had maxQueues.
	queueShare = 6
	maxQueues  = 12

	// maxJobs limits the jobs of a queue, and maxWaits the blocking commands of a worker.
	maxJobs  = 24
	maxWaits = 10

	// workerPatience is the longest time after which a worker closes its connection. One in stayingShare waits until the end instead.
	workerPatience = 20 * time.Second
	stayingShare   = 12
)

// The members of a queue's key. Jobs go to the first two.
const (
	queueActive = 2 + iota // gets the jobs of BLMOVE
	queueCount             // a counter that some producers increment together with their job
	queueMembers
)

// queueKind says how the workers of a queue take their jobs.
type queueKind uint8

const (
	popsJobs queueKind = iota
	movesJobs
	popsSortedJobs
	readsJobs // from a stream, with a group
)

// The scripts of a queue.
const (
	forwardScript = "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))"
	groupScript   = "redis.pcall('xgroup', 'create', KEYS[1], 'g', 0, 'mkstream') return redis.call('xlen', KEYS[1])"
)

// jobQueue is a queue with what its clients know.
type jobQueue struct {
	*redisKey
	kind queueKind

	added     map[string]*redisCall // by job
	delivered []string              // the jobs that workers have got
	// unknownPops counts the blocking commands that may have taken a job without a reply.
	unknownPops int
	waiting     []*worker

	// These are for a stream.
	followed     []string        // the IDs that a reader without a group has got
	acknowledged map[string]bool // the IDs that an XACK may have removed from the pending entries
}

// worker is a blocking command.
type worker struct {
	blocking.Client
	node   *redisNode
	isGone bool
}

func (k *worker) isConnected() bool { return !k.isGone && k.node.p.up && k.node.p.gen == k.node.gen }

// stepWaitlist returns the blocking.Stepper of a process.
func (r *redisRun) stepWaitlist(n *redisNode) blocking.Stepper {
	return func(step func(time.Duration)) {
		before := n.waitlist.Stats()
		step(n.clock().Mono)
		work := n.waitlist.Next()
		r.stats.PushedBack += n.waitlist.Stats().PushedBack - before.PushedBack
		if len(work.Jobs)+len(work.Listens) > 0 {
			r.after(n, 0, func() { // the step may run within a job's queue
				for _, j := range work.Jobs {
					r.add(n.redisServer, j)
				}
				for _, l := range work.Listens {
					r.send(n.p, l.Request, blocking.ListenTime, func(result clientop.Result) { l.Done(result.Code) })
				}
			})
		}
		for _, pause := range work.Pauses {
			r.after(n, pause.For, pause.Done)
		}
		for _, ended := range work.Ended {
			ended.Done(ended.Result)
		}
	}
}

func (r *redisRun) anyNode() *process { return r.w.load.chooseNode(&client{rng: r.rng}) }

func (r *redisRun) newQueue(kind queueKind) *jobQueue {
	k := &redisKey{name: fmt.Sprint("queue", len(r.queues)), members: queueMembers, pace: redisPace{timeout: defaultRequest}}
	q := &jobQueue{redisKey: k, kind: kind, added: map[string]*redisCall{}, acknowledged: map[string]bool{}}
	r.queues = append(r.queues, q)
	return q
}

// startQueue starts the producers and workers of a new queue.
func (r *redisRun) startQueue() {
	q := r.newQueue(pick(r.rng, popsJobs, popsJobs, movesJobs, popsSortedJobs, readsJobs))
	start := func() {
		producers := 1 + r.rng.IntN(3)
		for range producers {
			r.produce(q, r.anyNode(), maxJobs/producers)
		}
		for range 1 + r.rng.IntN(5) {
			r.consume(q, r.anyNode(), maxWaits)
		}
	}
	if q.kind != readsJobs {
		start()
		return
	}
	r.begin(q.redisKey, r.anyNode(), &redisCall{commands: []redisCommand{{words: []string{"eval", groupScript}}}}, func() {
		start()
		r.follow(q, r.anyNode(), maxWaits)
	})
}

// later calls do after a think time, unless the faults have ended.
func (r *redisRun) later(longest time.Duration, do func()) {
	r.w.queue.push(r.w.now+drawTime(r.rng, pick(r.rng, longest/1000, longest/30, longest)), func() {
		if !r.w.healing {
			do()
		}
	})
}

// produce adds some jobs, one after the other.
func (r *redisRun) produce(q *jobQueue, p *process, jobs int) {
	if jobs > 0 {
		r.later(4*time.Second, func() { r.addJob(q, p, func() { r.produce(q, p, jobs-1) }) })
	}
}

// addJob adds a job with a command, a script or a transaction.
func (r *redisRun) addJob(q *jobQueue, p *process, done func()) *redisCall {
	job, member := "j"+strconv.Itoa(len(q.added)), 0
	words := []string{pick(r.rng, "lpush", "rpush"), job}
	switch q.kind {
	case popsJobs:
		member = r.rng.IntN(2)
	case popsSortedJobs:
		words, member = []string{"zadd", "1", job}, r.rng.IntN(2)
	case readsJobs:
		words = []string{"xadd", "*", "job", job}
	case movesJobs:
	}
	if r.rng.IntN(4) == 0 {
		words = append([]string{"eval", forwardScript}, words...)
	}
	call := &redisCall{commands: []redisCommand{{words: words, on: member, other: member}}, multi: r.rng.IntN(3) == 0}
	if call.multi {
		call.commands = append(call.commands, redisCommand{words: []string{"incr"}, on: queueCount, other: queueCount})
	}
	q.added[job] = call
	r.begin(q.redisKey, p, call, done)
	return call
}

// drawWait returns a blocking command that takes any job of a queue.
func (r *redisRun) drawWait(q *jobQueue, timeout time.Duration) []string {
	first, second := string(q.member(0)), string(q.member(1))
	seconds, side := fmt.Sprint(timeout.Seconds()), pick(r.rng, "left", "right")
	switch q.kind {
	case movesJobs:
		active := string(q.member(queueActive))
		return pick(r.rng, []string{"blmove", first, active, side, "left", seconds}, []string{"brpoplpush", first, active, seconds})
	case popsSortedJobs:
		return pick(r.rng, []string{"bzpopmin", first, second, seconds}, []string{"bzmpop", seconds, "2", second, first, "max"})
	case readsJobs:
		consumer, count := "c"+strconv.Itoa(r.rng.IntN(3)), strconv.Itoa(1+r.rng.IntN(2))
		return []string{"xreadgroup", "group", "g", consumer, "count", count, "block", fmt.Sprint(timeout.Milliseconds()), "streams", first, ">"}
	case popsJobs:
	}
	return pick(r.rng, []string{"blpop", first, second, seconds}, []string{"brpop", second, first, seconds}, []string{"blmpop", seconds, "2", first, second, side})
}

func (r *redisRun) drawTimeout() time.Duration {
	return pick(r.rng, 0, 0, time.Millisecond, 100*time.Millisecond, time.Second, 5*time.Second)
}

// consume lets a worker wait for jobs several times.
func (r *redisRun) consume(q *jobQueue, p *process, waits int) {
	if waits == 0 {
		return
	}
	r.later(time.Second, func() {
		words := r.drawWait(q, r.drawTimeout())
		if q.kind == popsJobs && r.rng.IntN(2) == 0 { // one key needs no transaction
			words = []string{pick(r.rng, "blpop", "brpop"), string(q.member(r.rng.IntN(2))), fmt.Sprint(r.drawTimeout().Seconds())}
		}
		k := r.wait(q, p, words, func(reply exec.Reply) {
			r.noteDelivery(q, reply)
			r.consume(q, pick(r.rng, p, p, r.anyNode()), waits-1)
		})
		r.giveUpLater(q, k)
	})
}

// giveUpLater lets a worker close its connection, often just when a job arrives.
func (r *redisRun) giveUpLater(q *jobQueue, k *worker) {
	if k == nil || r.rng.IntN(stayingShare) == 0 {
		return
	}
	leave := func() {
		k.isGone = true
		r.after(k.node, drawTime(r.rng, pick(r.rng, 0, time.Second)), func() { k.node.step(func(time.Duration) { k.node.waitlist.Cancel(&k.Client) }) })
	}
	r.w.queue.push(r.w.now+drawTime(r.rng, workerPatience), leave)
	if r.rng.IntN(4) > 0 || q.kind != popsJobs {
		return
	}
	apply := k.Apply
	k.Apply = func(v clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		after, reply := apply(v, env)
		if reply.Kind == exec.KindArray {
			r.w.queue.push(r.w.now+drawTime(r.rng, 4*r.w.plan.Latency), leave)
		}
		return after, reply
	}
}

// follow lets a reader without a group ask several times for the entries behind those that it has.
func (r *redisRun) follow(q *jobQueue, p *process, waits int) {
	after := "0"
	if n := len(q.followed); n > 0 {
		after = q.followed[n-1]
	}
	if waits == 0 || r.w.healing {
		return
	}
	words := []string{"xread", "block", fmt.Sprint(r.drawTimeout().Milliseconds()), "streams", string(q.member(0)), after}
	r.giveUpLater(q, r.wait(q, p, words, func(reply exec.Reply) {
		ids := entriesIn(reply)
		q.followed = append(q.followed, ids...)
		r.later(time.Second, func() { r.follow(q, pick(r.rng, p, r.anyNode()), waits-1) })
	}))
}

// wait sends a blocking command. It calls done with the reply, or with null if there is none, unless the process ends first. It returns nil
// if the process is down.
func (r *redisRun) wait(q *jobQueue, p *process, words []string, done func(exec.Reply)) *worker {
	if !p.up {
		done(exec.Reply{})
		return nil
	}
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	command, _ := r.commands[words[0]].Parse(args)
	n := r.nodeOf(redisServer{p, q.pace})
	k := &worker{node: n}
	k.Client = blocking.Client{Command: command, Database: q.database(), IsGone: func() bool { return k.isGone }}
	k.Done = func(result blocking.Result) {
		r.w.trace.printf(r.w.now, "a worker at %v has %v %v for %v: %v", p.id, result.Code, result.Outcome, words, showReplies(result.Reply, false))
		q.waiting = slices.DeleteFunc(q.waiting, func(other *worker) bool { return other == k })
		if result.Outcome == clientop.Unknown {
			q.unknownPops++
			r.stats.UnknownPops++
		}
		if result.IsCanceled || result.Code != contract.CodeOK {
			result.Reply = exec.Reply{}
		}
		if result.HasWaited && len(result.Reply.Items)+len(result.Reply.Data) > 0 {
			r.stats.Woken++
		}
		done(result.Reply)
	}
	q.waiting = append(q.waiting, k)
	r.after(n, 0, func() {
		n.step(func(now time.Duration) { n.waitlist.Add(now, &k.Client) })
		if timeout := command.Wait.Timeout; timeout > 0 {
			r.after(n, timeout, func() { n.step(func(time.Duration) { n.waitlist.Expire(&k.Client) }) })
		}
	})
	return k
}

// noteDelivery notes the jobs in the reply to a worker. It acknowledges some entries of a stream, and lets another consumer claim others.
func (r *redisRun) noteDelivery(q *jobQueue, reply exec.Reply) {
	if reply.Kind == exec.KindError {
		return
	}
	q.delivered = append(q.delivered, jobsIn(showReplies(reply, false)[0])...)
	ids := entriesIn(reply)
	if len(ids) == 0 || r.w.healing {
		return
	}
	words := []string{"xautoclaim", "g", "other", "100", "0"}
	if r.rng.IntN(2) == 0 {
		words = []string{"xack", "g", ids[0]}
		q.acknowledged[ids[0]] = true
	}
	r.begin(q.redisKey, r.anyNode(), &redisCall{commands: []redisCommand{{words: words}}}, func() {})
}

// entriesIn returns the IDs in a reply to XREAD or XREADGROUP.
func entriesIn(reply exec.Reply) []string {
	if reply.Kind != exec.KindByKey {
		return nil
	}
	return idsIn(showReplies(reply.Items[0].Items[1], false)[0])
}

// wordsIn returns the words of a reply that showReplies has written, if they match.
func wordsIn(reply string, matches func(string) bool) []string {
	words := strings.FieldsFunc(reply, func(r rune) bool { return r == '[' || r == ']' || r == ' ' })
	return slices.DeleteFunc(words, func(word string) bool { return !matches(word) })
}

func jobsIn(reply string) []string {
	return wordsIn(reply, func(word string) bool { return word[0] == 'j' && word != "job" })
}

func idsIn(reply string) []string {
	return wordsIn(reply, func(word string) bool { return word[0] <= '9' && strings.Contains(word, "-") })
}
