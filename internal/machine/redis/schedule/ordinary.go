package schedule

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	// Jobs share a write only within these limits, so that its owner is not busy with it for long.
	maxSharedSteps = 64
	maxSharedBytes = 1 << 20

	// turnPause is the pause while the owner reserves the key for another node.
	turnPause = time.Millisecond
)

// ErrReplyLost is the reply of a job that was written, if its real reply is too large or cannot be computed.
const ErrReplyLost = "ERR the command was executed, but the node cannot send its reply; do not repeat the command"

// OrdinaryQueue is the KeyQueue of a key in database 100. It sends the writes of its jobs as one types.Transaction.
//
// The steps of most jobs follow from their arguments. They are sent at once, and the replies are computed from the snapshot
// that the owner returns. Scripts run on what a read has found, and run again if the owner finds anything else.
type OrdinaryQueue struct {
	backlog
	known *types.Snapshot // what the latest request has found; nil: the key must be read
	// types has a snapshot for each type if known comes from a read that has found several. Otherwise it is empty.
	types []*types.Snapshot
	// unconfirmed is set if W nodes may not store what the latest read has found. A script then needs a write, even without steps.
	unconfirmed bool
	// withoutOwner is set if only fallbacks have found the key missing. It is the result of the jobs that write nothing.
	withoutOwner *clientop.Result
	// partial is set if the latest read has asked only for the fields of the jobs that it serves, which are read-only.
	partial bool

	sent    *types.Transaction // of the latest request; nil: it was a read
	sentFor int                // the number of jobs at the front that this request serves
	wall    time.Duration      // from which its expiries were computed
	sentAt  time.Duration      // Mono
	alone   int                // the number of further writes that must have only one job

	// A script that calls TIME needs a snapshot with the owner's clock. An empty transaction then takes the place of the read.
	usesTime bool // a script of the latest run has called TIME
	fetching bool // the latest request was that transaction
}

// NewOrdinaryQueue returns the queue of a key in database 100.
func NewOrdinaryQueue(l Limits, key kvstore.Key, random *rand.Rand) *OrdinaryQueue {
	return &OrdinaryQueue{limits: l, key: key, random: random}
}

// readsFirst reports whether a job of database 100 needs the key before it can run.
func (j *Job) readsFirst() bool { return j.Branches || j.ReadOnly }

// mayWrite reports whether one of the jobs is not read-only.
func mayWrite(jobs []*Job) bool {
	return slices.ContainsFunc(jobs, func(j *Job) bool { return !j.ReadOnly })
}

// namesOf returns the fields that some jobs read, or nil if they need the whole key.
func namesOf(jobs []*Job) types.Names {
	names := types.NoNames()
	for _, j := range jobs {
		names = names.With(j.Names)
	}
	return names
}

// Next is as KeyQueue.Next.
func (q *OrdinaryQueue) Next(clock func() core.Now) (*clientop.Request, time.Duration) {
	for len(q.jobs) > 0 {
		now, readsFirst := clock(), q.jobs[0].readsFirst()
		if q.isLate(now) {
			q.endLate(clientop.NotExecuted(contract.CodeTimeout))
			continue
		}
		if q.partial && q.fresh == 0 {
			q.known = nil
		}
		if readsFirst && q.known == nil {
			return q.read(now)
		}
		steps, n := q.record(clock, now)
		switch now = clock(); {
		case readsFirst && q.needsClock() && q.known.At == 0:
			q.known = nil
		case n == 0:
			q.end(1, Result{Result: clientop.NotExecuted(contract.CodeOK)})
		case readsFirst && len(steps) == 0 && q.withoutOwner != nil:
			q.known = nil
			q.end(n, Result{Result: *q.withoutOwner})
		case readsFirst && len(steps) == 0 && q.fresh > 0 && (!q.unconfirmed || !mayWrite(q.jobs[:n])):
			if q.end(min(n, q.fresh), Result{Result: clientop.NotExecuted(contract.CodeOK)}); q.fresh == 0 {
				q.known = nil
			}
		case q.isLate(now):
		case readsFirst: // also without steps: W nodes may not store what a read or a failed write has found
			return q.send(now, n, &types.Transaction{Steps: steps, Expected: q.known.Digest(), Waited: now.Mono - q.jobs[0].Arrived})
		default:
			return q.send(now, n, &types.Transaction{Steps: steps, Reads: namesOf(q.jobs[:n])})
		}
	}
	return nil, 0
}

// needsClock reports whether the jobs need the owner's clock. Read-only scripts do without it, because they must not need a write.
func (q *OrdinaryQueue) needsClock() bool { return q.usesTime && mayWrite(q.jobs) }

// read returns the request that gets the key for all jobs.
func (q *OrdinaryQueue) read(now core.Now) (*clientop.Request, time.Duration) {
	if q.fetching = q.needsClock(); q.fetching {
		return q.send(now, len(q.sharing()), &types.Transaction{})
	}
	return q.send(now, len(q.sharing()), nil)
}

// clock returns the TIME of a script.
func (q *OrdinaryQueue) clock() int64 {
	q.usesTime = true
	return cmp.Or(q.known.At, int64(q.wall))
}

// record runs the jobs at the front that can share a write, and returns their steps and their number. That is 0 if the first
// job exceeds the limits of a transaction, or aborts without a read. Its reply then says why.
func (q *OrdinaryQueue) record(clock func() core.Now, began core.Now) (steps []types.Step, n int) {
	q.wall = began.Wall
	env, readsFirst := q.newEnv(), q.jobs[0].readsFirst()
	var v clientop.GuardedValue
	if readsFirst {
		q.chooseType()
		v = exec.ValueOf(q.known)
		env.Clock, q.usesTime = q.clock, false
	}
	for _, j := range q.sharing() {
		joins := q.alone == 0 && len(q.types) == 0 && j.readsFirst() == readsFirst && clock().Mono-began.Mono <= maxApplyTime
		if n > 0 && (!joins || q.partial && n == q.fresh) {
			break
		}
		if readsFirst {
			v, j.reply = j.Apply(v, env)
		} else if j.reply = j.Record(env); j.reply.Aborts {
			break
		}
		r := env.Recording
		if r.Full {
			j.reply = exec.TooManyWrites()
		}
		tooLargeToShare := len(r.Steps) > maxSharedSteps || r.Bytes > maxSharedBytes
		if r.Full || n > 0 && tooLargeToShare {
			break
		}
		steps = r.Steps
		n++
	}
	return steps, n
}

// chooseType lets the first job work on a type that fits its commands, if the key has several. Only a trial run can show which
// type a script needs.
func (q *OrdinaryQueue) chooseType() {
	for _, candidate := range q.types {
		q.known = candidate
		env := q.newEnv()
		env.Clock = q.clock
		if _, reply := q.jobs[0].Apply(exec.ValueOf(candidate), env); !reply.HasWrongType() {
			return
		}
	}
}

// newEnv returns the environment of the latest write. The owner limits the size of the whole key.
func (q *OrdinaryQueue) newEnv() exec.Env {
	return exec.Env{Now: int64(q.wall), MaxBytes: math.MaxInt, Random: q.random, Recording: &exec.Recording{MaxBytes: q.limits.MaxBytes}}
}

// send returns the request for the first n jobs: a transaction, or a read if t is nil.
func (q *OrdinaryQueue) send(now core.Now, n int, t *types.Transaction) (*clientop.Request, time.Duration) {
	q.sent, q.sentFor = t, n
	q.sentAt = now.Mono
	r := &clientop.Request{Op: clientop.OpGet, Key: q.key, Options: clientop.Options{Typed: true, ByClock: true, ForWrite: true}}
	if t != nil {
		r = &clientop.Request{Op: clientop.OpUpdate, Key: q.key, Update: &types.Update{Transaction: t}}
	} else if !mayWrite(q.jobs[:n]) {
		r.Names = namesOf(q.jobs[:n])
		r.Options.ForWrite = r.Names == nil
	}
	r.Connection, r.ArrivedAfter = q.jobs[0].Connection, ArrivedAfter(q.jobs[:n])
	r.Origin = soleOrigin(q.jobs[:n])
	q.partial = r.Names != nil
	for _, j := range q.jobs[:n] {
		r.Context = r.Context.Join(j.Seen)
	}
	return r, q.left(now, q.jobs[0])
}

// Finish is as KeyQueue.Finish.
func (q *OrdinaryQueue) Finish(now core.Now, r clientop.Result) time.Duration {
	q.noteResult(now, &r)
	q.fresh, q.withoutOwner = 0, nil
	hadTypes := len(q.types) > 0
	q.types = nil
	switch {
	case q.fetching:
		return q.finishFetch(now, r)
	case q.sent != nil && r.Code == contract.CodeConditionFailed && r.Outcome == clientop.NotWritten:
		q.lostAt = now.Mono
		switch {
		case hadTypes: // the owner's snapshot has only one of them, so the key is read again
			q.known = nil
		case r.Found != nil:
			q.known = r.Found
		}
		if r.Found == nil {
			return turnPause
		}
	case q.sent != nil:
		return q.finishWrite(now, r)
	case r.Code == contract.CodeOK:
		q.known, q.fresh = types.SnapshotOf(r.Set, int64(now.Wall)), q.sentFor
		q.unconfirmed = r.Unconfirmed
		if r.Incomplete {
			q.withoutOwner = new(r.WithoutOwner())
		}
		if others := types.OtherSnapshots(r.Set, int64(now.Wall), q.known.Type); len(others) > 0 {
			q.types = append([]*types.Snapshot{q.known}, others...)
		}
	default:
		return q.failRead(now, q.sentFor, r)
	}
	return 0
}

// finishFetch takes the result of the empty transaction. If that has no snapshot, it is sent again.
func (q *OrdinaryQueue) finishFetch(now core.Now, r clientop.Result) time.Duration {
	q.fetching = false
	if r.Code != contract.CodeOK {
		return q.failRead(now, q.sentFor, r)
	}
	q.known, q.fresh = r.Found, q.sentFor
	q.unconfirmed = false
	return 0
}

// finishWrite takes the result of a transaction that has not lost against another write.
func (q *OrdinaryQueue) finishWrite(now core.Now, r clientop.Result) time.Duration {
	q.known = nil
	q.alone = max(0, q.alone-1)
	switch {
	case r.Code == contract.CodeOK:
		q.writeTime = now.Mono - q.sentAt
		if len(q.sent.Expected) == 0 {
			q.computeReplies(r.Found)
		}
		q.end(q.sentFor, Result{Result: r})
	case dependsOnSteps(r.Code) && r.Outcome == clientop.NotWritten && q.sentFor > 1:
		q.alone = q.sentFor
	default:
		return q.failShared(now, q.sentFor, r)
	}
	return 0
}

// dependsOnSteps reports whether a transaction may be refused with a code because of the steps of a single job.
func dependsOnSteps(code contract.Code) bool {
	switch code {
	case contract.CodeSetTooLarge, contract.CodeRefused, contract.CodeWrongType, contract.CodeNotNumber,
		contract.CodeWrongClock, contract.CodeUnsupported, contract.CodeStorageFull:
		return true
	default:
		return false
	}
}

// computeReplies runs the jobs that were written on what their owner has found, which may be nil.
func (q *OrdinaryQueue) computeReplies(found *types.Snapshot) {
	jobs := q.jobs[:q.sentFor]
	if found != nil {
		v, env := exec.ValueOf(found), q.newEnv()
		for ; len(jobs) > 0; jobs = jobs[1:] {
			if v, jobs[0].reply = jobs[0].Apply(v, env); jobs[0].reply.Aborts {
				break // v lacks the changes of this job
			}
		}
	}
	for _, j := range jobs {
		j.reply = exec.Error(ErrReplyLost)
	}
}

// IsQuick implements queue. Database 100 has only transactions, conditions and scripts here.
func (*OrdinaryQueue) IsQuick() bool { return false }
