package batch

import (
	"maps"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// A value above clientop.MaxTransactionBytes is oversized. An attempt reads hundreds of keys at a time and does not know their sizes,
// so the owners refuse to send such a value at first. The next attempt asks for it with GuardedStep.AnySize, but for no more keys than
// one job may have. That limits the memory of an attempt, however many jobs share it.

// noteOversized prepares the next attempt after the owners have refused to send the values of some keys. It ends the jobs that have
// too many oversized values, and defers those whose values do not fit beside the values of earlier jobs.
func (q *Across) noteOversized(refusedKeys []int) {
	found := q.queuesAt(slices.Concat(refusedKeys, q.attempt.gotOversized))
	env := q.limits.env()
	q.noteSize(min(len(found), env.LargeValues()) * clientop.MaxTransactionBytes) // they have at least so much
	refused, others := split(q.jobs, func(j *Job) bool { return len(j.keysAmong(found)) > env.LargeValues() })
	for _, j := range refused {
		j.reply = env.TooLargeValues()
	}
	q.jobs = slices.Concat(refused, others)
	q.end(len(refused), Result{Result: clientop.NotExecuted(contract.CodeOK)})

	q.oversized = nil
	for i, j := range q.jobs {
		needed := j.keysAmong(found)
		maps.Copy(needed, q.oversized)
		if len(needed) > env.LargeValues() {
			// All later jobs wait too, because they may share a key with this one.
			q.jobs, q.deferred = q.jobs[:i:i], q.jobs[i:]
			return
		}
		q.oversized = needed
	}
}

// keysAmong returns those keys of the job that are among some keys, including those that its previews have found.
func (j *Job) keysAmong(keys map[*keyQueue]bool) map[name]bool {
	among := map[name]bool{}
	for _, k := range slices.Concat(j.queues, j.found) {
		if keys[k] {
			among[k.name] = true
		}
	}
	return among
}

// noteSizes notes which of the latest requests have got an oversized value, even if others have failed.
func (a *attempt) noteSizes(results []clientop.Result) {
	for n, i := range a.asked {
		if v := results[n].Guarded; v != nil && len(v.Data) > clientop.MaxTransactionBytes {
			a.gotOversized = append(a.gotOversized, i)
		}
	}
}
