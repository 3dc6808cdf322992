//go:build !js

package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/blocking"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

// The checker "queue": no job is lost or delivered twice, and no worker keeps waiting beside a job.

// lastDeliveredScript returns the ID of the last entry that the group of a stream has got.
const lastDeliveredScript = "redis.pcall('xgroup', 'create', KEYS[1], 'g', 0, 'mkstream') return redis.call('xinfo', 'groups', KEYS[1])[1][8]"

// queueContent is what the keys of a queue have.
type queueContent struct {
	waiting []string // the jobs that no worker has taken
	taken   []string // those in the active list, or those of a stream that the group has got

	ids     []string // of a stream's entries
	pending []string
}

// checkQueues judges all queues when the cluster has healed, and deletes their keys. It reports whether these were available.
func (r *redisRun) checkQueues() bool {
	w := r.w
	if len(r.queues) > 0 {
		w.runUntil(w.now + blocking.ListenTime + 2*r.timeoutFor(maxJobs))
	}
	if w.hasAgreed() {
		r.checkWaking()
	}
	for _, q := range r.queues {
		stillWaiting := slices.DeleteFunc(slices.Clone(q.waiting), func(k *worker) bool { return !k.isConnected() })
		r.dismissWorkers(q)
		content, ok := r.readQueue(q)
		if !ok {
			return false
		}
		if err := q.judge(&content, stillWaiting); err != nil && q.retiredAt == 0 {
			w.fail("queue", "%s: %v", q.name, err)
		}
		for member := range q.members {
			if !r.mustSucceed(q.redisKey, member, [][]string{{"set", "1"}}) || !r.mustSucceed(q.redisKey, member, [][]string{{"del"}}) {
				return false
			}
		}
	}
	return true
}

// checkWaking checks that a job reaches a worker at any node much sooner than its line would listen anew.
func (r *redisRun) checkWaking() {
	w := r.w
	q := r.newQueue(pick(r.rng, popsJobs, movesJobs, popsSortedJobs))
	q.pace = redisPace{timeout: r.timeoutFor(maxNodes), prompt: true}
	const workers = 4
	for range workers {
		r.wait(q, r.anyNode(), r.drawWait(q, 0), func(reply exec.Reply) { r.noteDelivery(q, reply) })
	}
	patience := blocking.ListenTime/2 + r.timeoutFor(workers) - defaultRequest
	for jobs := range workers {
		w.runUntil(w.now + patience + drawTime(r.rng, blocking.ListenTime))
		call := r.addJob(q, r.anyNode(), func() {})
		for call.ended == 0 && !w.aborted {
			w.runUntil(w.now + 10*time.Millisecond)
		}
		w.runUntil(w.now + patience)
		if call.outcome != redisReplied || len(q.waiting) == 0 {
			return // other checkers judge the availability
		}
		if len(q.delivered) == jobs {
			w.fail("queue", "%s: %d workers still wait %v after %v", q.name, len(q.waiting), patience, call)
			return
		}
	}
}

// dismissWorkers ends the blocking commands of a queue. Those whose process has ended may have taken a job.
func (r *redisRun) dismissWorkers(q *jobQueue) {
	w := r.w
	for _, k := range q.waiting {
		r.after(k.node, 0, func() { k.node.step(func(time.Duration) { k.node.waitlist.Cancel(&k.Client) }) })
	}
	isRunning := func(k *worker) bool { return k.node.p.up && k.node.p.gen == k.node.gen }
	for end := w.now + 3*time.Minute; slices.ContainsFunc(q.waiting, isRunning) && !w.aborted; w.runUntil(w.now + 50*time.Millisecond) {
		if w.now > end {
			w.fail("queue", "%s: a blocking command does not end", q.name)
			break
		}
	}
	q.unknownPops += len(q.waiting)
}

// readQueue returns the content of a queue. ok is false if its keys are not available.
func (r *redisRun) readQueue(q *jobQueue) (c queueContent, ok bool) {
	ok = true
	read := func(member int, commands ...[]string) []string {
		if ok = ok && r.mustSucceed(q.redisKey, member, commands); !ok {
			return make([]string, len(commands))
		}
		return q.calls[len(q.calls)-1].replies
	}
	all := []string{"lrange", "0", "-1"}
	switch q.kind {
	case popsSortedJobs:
		all[0] = "zrange"
	case movesJobs:
		c.taken = jobsIn(read(queueActive, all)[0])
	case readsJobs:
		replies := read(0, []string{"eval", lastDeliveredScript}, []string{"xrange", "-", "+"}, []string{"xpending", "g", "-", "+", "1000"})
		c.ids, c.pending = idsIn(replies[1]), idsIn(replies[2])
		jobs, got := jobsIn(replies[1]), 1+slices.Index(c.ids, replies[0])
		c.taken, c.waiting = jobs[:got], jobs[got:]
		return c, ok
	case popsJobs:
	}
	c.waiting = jobsIn(read(0, all)[0] + read(1, all)[0])
	return c, ok
}

// judge checks the content of a queue against what its clients know. stillWaiting has the workers that have waited until the end.
func (q *jobQueue) judge(c *queueContent, stillWaiting []*worker) error {
	keepsJobs := q.kind == movesJobs || q.kind == readsJobs
	gone := q.delivered
	if keepsJobs {
		gone = c.taken
	}
	accounted := slices.Concat(gone, c.waiting)
	for _, jobs := range [][]string{q.delivered, accounted} {
		for i, job := range jobs {
			switch {
			case slices.Contains(jobs[:i], job):
				return fmt.Errorf("the job %s is delivered twice, or is still in the queue", job)
			case !q.mayHave(job):
				return fmt.Errorf("the job %s exists, although it was refused: %v", job, q.added[job])
			case !slices.Contains(accounted, job), i < len(q.delivered) && slices.Contains(c.waiting, q.delivered[i]):
				return fmt.Errorf("the delivered job %s is not among the taken ones", job)
			}
		}
	}
	lost := slices.DeleteFunc(slices.Sorted(maps.Keys(q.added)), func(job string) bool {
		return !q.mayHave(job) || q.added[job].outcome == redisUnknown || slices.Contains(accounted, job)
	})
	if len(lost) > q.unknownPops || len(lost) > 0 && keepsJobs {
		return fmt.Errorf("the jobs %v are lost, and %d pops had no known outcome", lost, q.unknownPops)
	}
	for _, k := range stillWaiting {
		if i := slices.IndexFunc(c.waiting, func(job string) bool { return q.isFor(k, job) }); i >= 0 {
			return fmt.Errorf("a worker at %v keeps waiting beside the job %s", k.node.p.id, c.waiting[i])
		}
	}
	if q.kind == readsJobs {
		return q.judgeStream(c)
	}
	return nil
}

// mayHave reports whether a job may have been added.
func (q *jobQueue) mayHave(job string) bool {
	call := q.added[job]
	return call.outcome == redisUnknown || call.outcome == redisReplied && call.replies[0] != "ERR" // before the agreement on the format
}

// isFor reports whether a blocking command would take a job.
func (q *jobQueue) isFor(k *worker, job string) bool {
	return !k.ReadOnly && exec.Contains(k.Wait.Keys, q.member(q.added[job].commands[0].on))
}

// judgeStream checks the IDs and the pending entries of a stream.
func (q *jobQueue) judgeStream(c *queueContent) error {
	if len(q.followed) > len(c.ids) || !slices.Equal(q.followed, c.ids[:len(q.followed)]) {
		return fmt.Errorf("XREAD has shown %v of the entries %v", q.followed, c.ids)
	}
	var previous kinds.StreamID
	var latestBegin time.Duration
	for i, job := range slices.Concat(c.taken, c.waiting) {
		call := q.added[job]
		id, _ := kinds.ParseStreamID(c.ids[i], 0)
		switch isKnown := call.outcome == redisReplied; {
		case !previous.Before(id), isKnown && (call.ended < latestBegin || call.replies[0] != c.ids[i]):
			return fmt.Errorf("the entry %v is out of order: %v", id, call)
		case i < len(c.taken) && !slices.Contains(c.pending, c.ids[i]) && !q.acknowledged[c.ids[i]]:
			return fmt.Errorf("the entry %v is neither pending nor acknowledged", id)
		}
		previous, latestBegin = id, max(latestBegin, call.began)
	}
	return nil
}
