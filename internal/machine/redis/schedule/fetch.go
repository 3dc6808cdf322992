package schedule

import (
	"maps"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// The first read of a key gets a small value, or only the size of a large one. The jobs may not need its data at all. Otherwise a second
// read fetches it, when there is memory for it. So a transaction knows all sizes before it has any large value.
//
// A script or transaction may only delete most of its values. So if it has many or they are too large, it first runs without their
// data, and the attempt fetches what that run has wanted.

const (
	// maxFetchedBytes limits the large values of an attempt, unless its first job needs more. After so many bytes of small values, its
	// first reads get only sizes too.
	maxFetchedBytes = exec.SmallValuesBytes

	// maxDeletedBytes limits the values that a job deletes without reading them, because each hold stores its value again.
	maxDeletedBytes = 1 << 30
)

func needsData(j *Job) bool { return !j.HeadOnly }

// needsData reports whether a job needs the data of the value. From core.FormatKeptData, a change of the expiry does not.
func (q *KeyQueue) needsData(j *Job) bool {
	return needsData(j) && (!j.KeepsData || q.limits.AgreedFormat() < core.FormatKeptData)
}

// onlyPeeks reports whether the sizes of the job's values do not matter. They do for a delete, because each hold stores its value again.
func (j *Job) onlyPeeks() bool { return j.HeadOnly && j.ReadOnly }

// chooseFetch says how much of the value a read of the key needs.
func (q *KeyQueue) chooseFetch(read *clientop.Request) {
	read.Options.ForWrite = slices.ContainsFunc(q.jobs, func(j *Job) bool { return !j.ReadOnly })
	switch {
	case !slices.ContainsFunc(q.jobs, q.needsData):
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
	return q.known != nil && q.known.Omitted > 0 && slices.ContainsFunc(q.jobs, q.needsData)
}

// forgetIfOmitted forgets a value whose data the first job needs and lacks.
func (q *KeyQueue) forgetIfOmitted() {
	if q.known.Omitted > 0 && q.needsData(q.jobs[0]) {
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
	case a.headsOnly, a.readSizes.Total() > maxFetchedBytes:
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
	counted := map[int]bool{}
	total := a.fetchedBytes
	for n, j := range jobs {
		omitted, more := q.omittedKeysOf(j), 0
		for _, i := range omitted {
			if !counted[i] {
				more += a.read[i].Size()
			}
		}
		if n > 0 && more > 0 && total+more > maxFetchedBytes {
			jobs = jobs[:n]
			break
		}
		total += more
		for _, i := range omitted {
			counted[i] = true
		}
		if needsData(j) && !q.fetchesOnDemand(j) {
			keys = append(keys, omitted...)
		}
	}
	a.noteOversized(slices.Sorted(maps.Keys(counted)))
	q.noteSize(a.readSizes.Total() + total)
	slices.Sort(keys)
	return jobs, slices.Compact(keys)
}

// omittedKeysOf returns the keys with omitted values that a job will work on. There are none if its values are too large for it.
func (q *Transaction) omittedKeysOf(j *Job) (keys []int) {
	if j.onlyPeeks() || !q.hasSpaceFor(j, q.limits.env()) {
		return nil
	}
	for _, k := range j.present() {
		if i := q.indexes[k]; q.attempt.read[i].Omitted > 0 {
			keys = append(keys, i)
		}
	}
	return keys
}

// sizesOf adds up the sizes that the attempt has read for the keys of a job.
func (q *Transaction) sizesOf(j *Job) (sizes exec.Tally) {
	for _, k := range j.present() {
		sizes.Add(q.attempt.read[q.indexes[k]].Size())
	}
	return sizes
}

// hasSpaceFor reports whether the sizes of a job's values let it run.
func (q *Transaction) hasSpaceFor(j *Job, env exec.Env) bool {
	sizes := q.sizesOf(j)
	if env.Divisible = j.Divide != nil; env.Divisible {
		return j.onlyPeeks() || env.Allows(sizes)
	}
	return j.ReadOnly || sizes.Total() <= maxDeletedBytes
}

// fetchesOnDemand reports whether a job first runs without the data of its large values.
func (q *Transaction) fetchesOnDemand(j *Job) bool {
	env := q.limits.env()
	return j.Divide == nil && (j.Branches && len(j.present()) > clientop.SmallTransactionKeys || !env.Allows(q.sizesOf(j)))
}

func isWanted(v exec.Value) bool { return v.Wanted }

// fetchWanted goes on after a run of a job that has lacked data. own has the values of that run.
func (q *Transaction) fetchWanted(j *Job, own *exec.Values, env exec.Env) runOutcome {
	a := &q.attempt
	var sizes exec.Tally
	var wanted []int
	for n, k := range j.present() {
		i := q.indexes[k]
		if own.All[n].Wanted {
			wanted = append(wanted, i)
			sizes.Add(a.read[i].Size())
		} else {
			sizes.Add(len(a.values[i].Data))
		}
	}
	switch {
	case q.ran > 0, q.block() != nil:
		return postponed
	case !env.Allows(sizes):
		j.reply = env.TooLargeValues()
		j.noteRun(false)
		return replied
	}
	a.phase, a.remaining = reading, wanted
	return fetching
}

// noteOversized notes which of some keys have a value above clientop.MaxStepBytes.
func (a *attempt) noteOversized(keys []int) {
	for _, i := range keys {
		if a.read[i].Size() > clientop.MaxStepBytes {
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
