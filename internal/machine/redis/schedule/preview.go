package schedule

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// A script may name a key after a counter, or after the head of a queue. Extend alone would give all waiting scripts the same key. One of
// them would commit, and the key of the others would be outdated again.
//
// So in a Transaction, a run that needs an unread key is a preview: the following jobs see its changes, and therefore ask for different
// keys. The attempt reads all keys that its previews have found, and runs the jobs again on the values that it
// has read. Only a round without any preview can commit.
//
// Found keys do not wait in the Scheduler, and belong only to that attempt. This keeps the order of a connection, because only a job
// whose earlier jobs have ended, or run before it in the same attempt, has previews.

// MaxPreviewRounds limits the rounds with previews, during which other nodes wait for the keys. A script needs one for each name that it reads
// from a found key.
const MaxPreviewRounds = 4

const (
	// A script that has needed further keys roundsBeforeGuesses times probably follows a chain. Its next runs guess each unread key, for at most
	// maxGuessTime. A run for each key would take time that grows with the square of the chain.
	roundsBeforeGuesses = 2
	maxGuessTime        = 100 * time.Millisecond
)

// guessFor returns exec.Env.Guess for the next run of a job.
func (q *Transaction) guessFor(j *Job, clock func() core.Now) func([]byte) clientop.GuardedValue {
	if q.limits.Guess == nil || max(q.rounds, j.reruns) < roundsBeforeGuesses {
		return nil
	}
	until := clock().Mono + maxGuessTime
	return func(key []byte) clientop.GuardedValue {
		if clock().Mono > until {
			return clientop.GuardedValue{}
		}
		return q.limits.Guess(j.Database, kvstore.NewKey(key))
	}
}

// undeclared returns the queues of the keys that the job has got from Extend.
func (j *Job) undeclared() []*scheduledKey {
	switch {
	case j.declared == nil:
		return nil
	case j.declared.Key == nil:
		return j.queues
	}
	return j.queues[1+len(j.declared.Others):]
}

// declaredQueues returns the queues of the other keys.
func (j *Job) declaredQueues() []*scheduledKey { return j.queues[:len(j.queues)-len(j.undeclared())] }

// present returns the keys on which the job runs in its attempt. The declared ones come first.
func (j *Job) present() []*scheduledKey {
	if j.found == nil {
		return j.queues
	}
	return slices.Concat(j.declaredQueues(), j.found)
}

// leavesSpaceForPreviews reports whether an attempt with a further job, and so many keys, stays small if each undeclared key is replaced.
func (q *Transaction) leavesSpaceForPreviews(j *Job, keys int) bool {
	return keys+q.undeclared+len(j.undeclared()) <= clientop.SmallTransactionKeys
}

// findKeys decides whether the discarded run of a job is a preview, and then adds its unread keys to the job and to the attempt. own has
// the values of that run.
func (q *Transaction) findKeys(j *Job, own *exec.Values) runOutcome {
	present := j.present()
	var found []*scheduledKey
	for i := len(j.declaredQueues()); i < len(present); i++ {
		if own.All[i].Used {
			found = append(found, present[i])
		}
	}
	unread := j.reply.UnreadKeys()
	if q.block() != nil || !j.mayUseAnyKey() || j.reply.LacksListing() {
		return replied
	}
	fits := len(q.queues)+len(unread) <= clientop.SmallTransactionKeys
	if !fits || q.rounds == MaxPreviewRounds {
		if q.ran > 0 {
			return postponed
		}
		return replied
	}
	for _, key := range unread {
		found = append(found, q.queueOf(name{j.Database, string(key)}))
	}
	if j.declared == nil {
		j.declared = new(j.Command)
	}
	j.found = found
	j.previews++
	return previewed
}

// queueOf returns the queue of a key, which it adds to the attempt if necessary.
func (q *Transaction) queueOf(n name) *scheduledKey {
	if i := slices.IndexFunc(q.queues, func(k *scheduledKey) bool { return k.name == n }); i >= 0 {
		return q.queues[i]
	}
	k := &scheduledKey{name: n, user: q}
	q.queues = append(q.queues, k)
	q.indexes[k] = q.attempt.addKey(kvstore.NewKey(n.key))
	q.sharers = append(q.sharers, 0) // the last key should be the one that gives the names, which the next attempt needs
	q.waiters = append(q.waiters, 0)
	return k
}

// keepFoundKeys makes the found keys those of the job's command, before the job ends. Extend and the statistics of keys need them.
func (j *Job) keepFoundKeys() {
	if j.found == nil {
		return
	}
	var keys [][]byte
	for _, k := range j.present() {
		keys = append(keys, []byte(k.name.key))
	}
	j.Command = j.declared.WithKeys(keys)
}

// forgetPreviews lets a job that returns to its Pipeline share a group again, unless it has keys from Extend.
func (j *Job) forgetPreviews() {
	if j.declared != nil && j.reruns == 0 {
		j.Command, j.declared = *j.declared, nil
	}
}

// loseFoundKeys prepares the next run of the jobs that have lost at a found key, which the next attempt will not have. It reports whether
// that attempt must wait for its turn at a key that gives the names.
func (q *Transaction) loseFoundKeys() (needsTurn bool) {
	lost := q.handover.lost
	var returning, staying []*Job
	for _, j := range q.jobs {
		i := slices.IndexFunc(j.found, func(k *scheduledKey) bool { return lost[k] && !slices.Contains(j.queues, k) })
		switch {
		case i < 0:
			staying = append(staying, j)
		case q.isNameOutdated(j, j.found[i].name):
			for _, k := range j.queues[:max(1, len(j.declaredQueues()))] {
				lost[k] = true
			}
			j.lostFound = j.found[i].name
			needsTurn = true
			staying = append(staying, j)
		default:
			// Others compete for the found key itself. The job must wait for it like for any other key.
			j.keepFoundKeys()
			j.idle = nil
			j.reply = exec.Unread([][]byte{[]byte(j.found[i].name.key)})
			j.noteRun(true)
			returning = append(returning, j)
		}
	}
	q.jobs = slices.Concat(returning, staying)
	q.end(len(returning), Result{Result: clientop.NotExecuted(contract.CodeOK)})
	return needsTurn
}

// isNameOutdated reports whether a job has probably lost at a found key because another node has found the same name, and has then changed
// the key that gives the names. A reservation does not rule that out, because an attempt with a higher priority can take it.
func (q *Transaction) isNameOutdated(j *Job, found name) bool {
	switch {
	case found == j.lostFound:
		return false
	case j.reruns > 0: // an earlier run has found other names
		return true
	}
	return slices.ContainsFunc(j.queues, func(k *scheduledKey) bool {
		// A key that several jobs of this node share is probably busy at other nodes too.
		sharesKey := func(other *Job) bool { return other != j && slices.Contains(other.queues, k) }
		return q.handover.lost[k] || slices.ContainsFunc(q.jobs, sharesKey)
	})
}
