package schedule

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// needs says what the changes of a job need, beside a majority of the owners. A shared write may be refused for one of these reasons.
type needs struct {
	clock bool // it sets an expiry, or the time of scripts
	space bool // a value grows
}

// add adds the needs of one change.
func (n *needs) add(before, after *clientop.GuardedValue) {
	if isWritten := after.Exists() && after.Version == 0; !isWritten {
		return
	}
	setsExpiry := after.Expires != 0 && after.Expires != before.Expires
	n.clock = n.clock || setsExpiry || after.Time > before.Time
	n.space = n.space || !before.Exists() || len(after.Data) > len(before.Data)
}

// explains reports whether the job may be the reason why a shared request was refused with a code.
func (j *Job) explains(code contract.Code) bool {
	switch code {
	case contract.CodeWrongClock:
		return j.needs.clock
	case contract.CodeStorageFull:
		return j.needs.space
	case contract.CodeStale:
		return !j.Seen.IsEmpty()
	default:
		return false
	}
}

// blame returns those of some jobs that must fail with their shared request, and those that can run again without them.
func blame(jobs []*Job, r *clientop.Result) (failing, spared []*Job) {
	mustFail := func(j *Job) bool { return j.explains(r.Code) }
	switch {
	case r.Outcome == clientop.Unknown:
		// The write may have taken effect, so a second run could apply a change twice.
		mustFail = func(j *Job) bool { return !j.ReadOnly }
	case r.Stalled:
		// Jobs that have arrived after the standstill may share the request with one that has waited.
		earliest := ArrivedAfter(jobs)
		mustFail = func(j *Job) bool { return !j.ReadOnly && j.ArrivedAfter == earliest }
	case r.Code == contract.CodeOverloaded:
		// The request had the turn of its first job, and a node refuses the busiest connections first. The others get one more try.
		mustFail = func(j *Job) bool { return j.Connection == jobs[0].Connection || j.refused }
	}
	connections := map[clientop.Connection]bool{}
	for _, j := range jobs {
		if mustFail(j) {
			connections[j.Connection] = true
		}
	}
	if len(connections) == 0 { // the reason is the key or the node
		return jobs, nil
	}
	// The jobs of one connection fail together. Otherwise a read that runs again could see a later write of its pipeline.
	return split(jobs, func(j *Job) bool { return connections[j.Connection] })
}

// failShared is fail for those of the first n jobs that are to blame. The others run next.
func (q *backlog) failShared(now core.Now, n int, r clientop.Result) time.Duration {
	failing, spared := blame(q.jobs[:n], &r)
	copy(q.jobs, slices.Concat(failing, spared))
	behind := len(q.jobs) - len(failing)
	pause := q.fail(now, len(failing), r)
	q.spared = len(spared)
	if len(spared) == 0 {
		return pause
	}
	for _, j := range spared {
		j.refused = j.refused || r.Code == contract.CodeOverloaded
	}
	patient := q.jobs[:len(q.jobs)-behind]
	copy(q.jobs, slices.Concat(spared, patient))
	return 0
}

// sharing returns the jobs that may share the next request.
func (q *backlog) sharing() []*Job {
	if q.spared > 0 {
		// Clients that retry would otherwise join each further request, and make it fail too.
		return q.jobs[:q.spared]
	}
	return q.jobs
}

// split returns the jobs that match and the others, each in their order.
func split(jobs []*Job, matches func(*Job) bool) (matching, others []*Job) {
	for _, j := range jobs {
		if matches(j) {
			matching = append(matching, j)
		} else {
			others = append(others, j)
		}
	}
	return matching, others
}
