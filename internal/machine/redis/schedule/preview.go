package schedule

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// A script may name a key after a counter, or after the head of a queue. Extend alone would give all waiting scripts the same key. One of
// them would commit, and the key of the others would be outdated again.
//
// So if a job leaves a key from Extend unused and needs another one, its run is a preview: the following jobs see its changes, and
// therefore ask for different keys. The attempt reads all keys that its previews have found, and runs the jobs again on the values that it
// has read. Only a round without any preview can commit.
//
// Found keys do not wait in the Scheduler, and belong only to that attempt. This keeps the order of a connection, because a job gets
// Extend only if it may then use any key: its user adds it again when all earlier jobs of its connection have ended.

// MaxPreviewRounds limits the rounds with previews, during which other nodes wait for the keys. A script needs one for each name that it reads
// from a found key.
const MaxPreviewRounds = 4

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
func (q *Transaction) findKeys(j *Job, own exec.Values) runOutcome {
	present := j.present()
	var found []*scheduledKey
	for i := len(j.declaredQueues()); i < len(present); i++ {
		if own[i].Used {
			found = append(found, present[i])
		}
	}
	unread := j.reply.UnreadKeys()
	hasOutdatedKey := j.found != nil || len(found) < len(j.undeclared())
	if !hasOutdatedKey || len(unread) == 0 {
		// The next run will probably need the same keys. In the Scheduler, it shares an attempt with the other jobs that need them.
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
	j.found = found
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

// loseFoundKeys prepares the next run of the jobs that have lost at a found key, which the next attempt will not have.
func (q *Transaction) loseFoundKeys() {
	lost := q.handover.lost
	var returning, staying []*Job
	for _, j := range q.jobs {
		i := slices.IndexFunc(j.found, func(k *scheduledKey) bool { return lost[k] && !slices.Contains(j.queues, k) })
		switch {
		case i < 0:
			staying = append(staying, j)
		case q.attempt.losses == 0:
			// Another node has probably found the same name, so the next attempt must wait for its turn at the key that gives the names.
			for _, k := range j.queues[:max(1, len(j.declaredQueues()))] {
				lost[k] = true
			}
			staying = append(staying, j)
		default:
			// That key was reserved, so others compete for the found key itself. The job must wait for it like for any other key.
			j.keepFoundKeys()
			j.idle = nil
			j.reply = exec.Unread([][]byte{[]byte(j.found[i].name.key)})
			returning = append(returning, j)
		}
	}
	q.jobs = slices.Concat(returning, staying)
	q.end(len(returning), Result{Result: clientop.NotExecuted(contract.CodeOK)})
}
