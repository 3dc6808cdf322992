package schedule

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// A block runs consecutive jobs of a Pipeline, its members, as one transaction. They take effect at one moment, so nobody sees a later
// one without an earlier one. Each member runs on its own keys alone, and has its own limits, reply and error.
//
// A block is only a faster way to run its members. So it gets one attempt, which no other job shares, and never reserves a key. If that
// attempt has certainly not committed, the members return to their Pipeline.

const (
	// maxBlockBytes is the size of the replies and new values after which no further member runs. A block that reads more was too large.
	maxBlockBytes = 1 << 20
)

// block is a job with members.
type block struct {
	job       Job
	members   []*Job
	positions map[string]int // of its keys in Job.Keys
	uses      []keyUse       // in the same order
	receipt   int            // the bytes that the names of its keys need
	saved     int            // the number of groups in which the members would run without it

	// Its attempt sets these fields.
	ran        int // the number of members at the front that have run
	readBytes  int
	failedKeys []name
}

// keyUse says what some jobs may do with a key.
type keyUse struct {
	jobs   int
	writes bool
	counts bool // as a use of a cache's value
}

func (u *keyUse) add(j *Job) {
	u.jobs++
	u.writes = u.writes || !j.ReadOnly
	u.counts = u.counts || !j.Peeks
}

// newBlock returns an empty block for the database and connection of a job.
func newBlock(first *Job) *block {
	b := &block{positions: map[string]int{}}
	b.job = Job{Database: first.Database, Connection: first.Connection, Origin: first.Origin, ArrivedAfter: first.ArrivedAfter, block: b}
	b.job.ReadOnly, b.job.HeadOnly = true, true
	return b
}

// add adds a member if that is possible, and reports whether it was.
func (b *block) add(j *Job, isHot func(name) bool) bool {
	// A value that an earlier member has written has no version yet. A job with undeclared keys may need previews.
	if j.Database != b.job.Database || j.Versioned || j.declared != nil {
		return false
	}
	keys := j.Keys()
	count, receipt := len(b.uses), b.receipt
	for _, key := range keys {
		if _, known := b.positions[string(key)]; known {
			continue
		}
		count++
		receipt += clientop.ReceiptOverhead + len(key)
		if count > clientop.SmallTransactionKeys || receipt > maxSharedReceipt || isHot(name{j.Database, string(key)}) {
			return false
		}
	}
	for _, key := range keys {
		b.use(key).add(j)
	}
	b.receipt = receipt
	b.members = append(b.members, j)
	b.job.ReadOnly = b.job.ReadOnly && j.ReadOnly
	b.job.HeadOnly = b.job.HeadOnly && j.HeadOnly
	b.job.WatchesMissing = b.job.WatchesMissing || j.WatchesMissing
	return true
}

// use returns the use of a key, which it adds to the block if necessary.
func (b *block) use(key []byte) *keyUse {
	i, known := b.positions[string(key)]
	if !known {
		i = len(b.uses)
		b.positions[string(key)] = i
		b.uses = append(b.uses, keyUse{})
		if i == 0 {
			b.job.Key = key
		} else {
			b.job.Others = append(b.job.Others, key)
		}
	}
	return &b.uses[i]
}

// end ends the members that the result of the block decides. It returns the jobs that must still run, in their order.
func (b *block) end(r Result) (left []*Job) {
	if r.Code != contract.CodeOK && r.Outcome != clientop.Unknown {
		b.ran = 0
	}
	// After an unknown outcome, a write could take effect twice if it ran again, and a read could see a later write of its pipeline.
	for _, m := range b.members[:b.ran] {
		m.Arrived = b.job.Arrived
		m.lap = b.job.lap
		m.Executor = nil
		r.Reply = m.reply
		left = append(left, m.endOrRepeat(r)...)
	}
	return append(left, b.members[b.ran:]...)
}

// block returns the block that the attempt runs, or nil.
func (q *Transaction) block() *block {
	if len(q.jobs) == 0 || q.isProbe {
		return nil
	}
	return q.jobs[0].block
}

// runOrFetchBlock runs a block, unless its attempt must first fetch large values.
func (q *Transaction) runOrFetchBlock(b *block, env exec.Env, clock func() core.Now) {
	for _, m := range b.members {
		m.queues = nil
		for _, key := range m.Keys() {
			m.queues = append(m.queues, b.job.queues[b.positions[string(key)]])
		}
	}
	members, fetches := q.fetchFor(b.members)
	if fetches {
		return
	}
	q.attempt.prepareValues(clock())
	q.runBlock(b, members, env, clock)
	q.ran = 1
	q.plan()
}

// runBlock runs members of a block on what the attempt has read, until one must run again or they have reached a limit.
func (q *Transaction) runBlock(b *block, members []*Job, env exec.Env, clock func() core.Now) {
	began := clock().Mono
	bytes := 0
	b.readBytes = q.attempt.readSizes.Total() + q.attempt.fetchedBytes
	for _, m := range members {
		if q.runJob(m, env) == postponed {
			return
		}
		b.ran++
		if m.reply.Kind == exec.KindDiscarded || m.reply.Aborts && m.Divide != nil {
			return // the later members would overtake its next run
		}
		bytes += m.reply.Size() + q.writtenBy(m)
		if bytes > maxBlockBytes || clock().Mono-began > maxApplyTime {
			return
		}
	}
}

// writtenBy returns the size of the changed values among the keys of a job.
func (q *Transaction) writtenBy(j *Job) (n int) {
	for _, k := range j.queues {
		if i := q.indexes[k]; q.attempt.writes(i) {
			n += len(q.attempt.values[i].Data)
		}
	}
	return n
}

// cancelBlock ends the attempt of a block that has certainly not committed because of some keys.
func (q *Transaction) cancelBlock(b *block, keys []int) {
	for _, i := range keys {
		b.failedKeys = append(b.failedKeys, q.queues[i].name)
	}
	q.end(1, Result{Result: clientop.NotExecuted(contract.CodeConditionFailed)})
	q.attempt.abandon()
}
