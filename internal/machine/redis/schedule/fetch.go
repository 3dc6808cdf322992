package schedule

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// The first read of a key gets a small value, or only the size of a large one. The jobs may not need its data at all. Otherwise a second
// read fetches it, when there is memory for it. So a transaction knows all sizes before it has any large value.

// maxFetchedBytes limits the large values of an attempt, unless its first job needs more.
const maxFetchedBytes = clientop.MaxTransactionBytes

func needsData(j *Job) bool { return !j.HeadOnly }

// onlyPeeks reports whether the sizes of the job's values do not matter. They do for a delete, because each hold stores its value again.
func (j *Job) onlyPeeks() bool { return j.HeadOnly && j.ReadOnly }

// chooseFetch says how much of the value a read of the key needs.
func (q *KeyQueue) chooseFetch(read *clientop.Request) {
	read.Options.ForWrite = slices.ContainsFunc(q.jobs, func(j *Job) bool { return !j.ReadOnly })
	switch {
	case !slices.ContainsFunc(q.jobs, needsData):
		read.Options.Fetch = clientop.FetchHead
	case q.expected > 0:
		read.ExpectedBytes = q.expected
		// If a guess followed a real read, a job that changes nothing would alternate between both for ever.
		read.Guarded.MayGuess = read.Guarded.MayGuess && q.guessed
	case q.known != nil && len(q.known.Data) > clientop.SmallReadBytes:
		read.ExpectedBytes = len(q.known.Data)
	default:
		read.Options.Fetch = clientop.FetchIfAllowed
	}
}

// mayFetch reports whether the next read may have to wait for memory.
func (q *KeyQueue) mayFetch() bool {
	return q.known != nil && q.known.Omitted > 0 && slices.ContainsFunc(q.jobs, needsData)
}

// forgetIfOmitted forgets a value whose data the first job needs and lacks.
func (q *KeyQueue) forgetIfOmitted() {
	if q.known.Omitted > 0 && needsData(q.jobs[0]) {
		q.Forget()
	}
}

// Forget forgets the value, so that the next job reads it again.
func (q *KeyQueue) Forget() {
	if q.known != nil {
		q.expected = q.known.Size()
		q.known, q.fresh = nil, 0
	}
}

// chooseFetch says how much of a key's value a read in the present phase needs.
func (a *attempt) chooseFetch(read *clientop.Request, i int) {
	read.Options.ForWrite = true
	switch {
	case a.phase != reading:
		read.Options.Fetch = clientop.FetchHead
	case i < len(a.read):
		read.ExpectedBytes = a.read[i].Size()
	case a.headsOnly:
		read.Options.Fetch = clientop.FetchHead
	default:
		read.Options.Fetch = clientop.FetchIfAllowed
	}
}

// fetchFor returns those jobs at the front that can run in the attempt. If fetches is true, it must first read values for them.
func (q *Transaction) fetchFor(jobs []*Job) (fitting []*Job, fetches bool) {
	fitting, omitted := q.planFetches(jobs)
	if len(omitted) > 0 {
		q.attempt.phase, q.attempt.remaining = reading, omitted
	}
	return fitting, len(omitted) > 0
}

// planFetches returns those jobs at the front whose omitted values fit into the attempt, and the keys that it must fetch for them.
func (q *Transaction) planFetches(jobs []*Job) (fitting []*Job, keys []int) {
	a := &q.attempt
	if !slices.ContainsFunc(a.read, func(v clientop.GuardedValue) bool { return v.Omitted > 0 }) {
		return jobs, nil
	}
	var counted []int
	total := a.fetchedBytes
	for n, j := range jobs {
		omitted, more := q.omittedKeysOf(j), 0
		for _, i := range omitted {
			if !slices.Contains(counted, i) {
				more += a.read[i].Size()
			}
		}
		if n > 0 && more > 0 && total+more > maxFetchedBytes {
			jobs = jobs[:n]
			break
		}
		total += more
		counted = append(counted, omitted...)
		if needsData(j) {
			keys = append(keys, omitted...)
		}
	}
	a.noteOversized(counted)
	q.noteSize(a.readSizes.Total() + total)
	slices.Sort(keys)
	return jobs, slices.Compact(keys)
}

// omittedKeysOf returns the keys with omitted values that a job will work on. There are none if its values are too large for it.
func (q *Transaction) omittedKeysOf(j *Job) (keys []int) {
	if j.onlyPeeks() {
		return nil
	}
	var sizes exec.Tally
	for _, k := range j.present() {
		i := q.indexes[k]
		sizes.Add(q.attempt.read[i].Size())
		if q.attempt.read[i].Omitted > 0 {
			keys = append(keys, i)
		}
	}
	if env := q.limits.env(); !env.Allows(sizes) {
		return nil
	}
	return keys
}

// noteOversized notes which of some keys have a value above clientop.MaxTransactionBytes.
func (a *attempt) noteOversized(keys []int) {
	for _, i := range keys {
		if a.read[i].Size() > clientop.MaxTransactionBytes {
			a.oversized = append(a.oversized, i)
		}
	}
}

// refuseJobsWith ends the jobs with one of some keys, whose proposers have refused to send values of that size.
func (q *Transaction) refuseJobsWith(keys []int) {
	tooLarge, env := q.queuesAt(keys), q.limits.env()
	refused, others := split(q.jobs, func(j *Job) bool { return j.usesAny(tooLarge) })
	for _, j := range refused {
		j.reply = env.TooLargeValues()
	}
	q.jobs = slices.Concat(refused, others)
	q.end(len(refused), Result{Result: clientop.NotExecuted(contract.CodeOK)})
}

// lacksData reports whether a job needs data that one of its values lacks.
func lacksData(j *Job, own exec.Values) bool {
	return needsData(j) && slices.ContainsFunc(own, func(v exec.Value) bool { return v.Omitted > 0 })
}
