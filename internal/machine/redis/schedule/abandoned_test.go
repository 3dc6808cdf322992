package schedule

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// connection is the origin of a job.
type connection struct {
	closed  bool
	silence time.Duration // since its last data
}

func (c connection) IsClosedAndSilent(silence time.Duration) bool {
	return c.closed && c.silence >= silence
}

func TestOnlyAbandonedWritesAreDropped(t *testing.T) {
	const paused, now = time.Second, 2 * time.Second
	closedInPause := connection{closed: true, silence: now - paused}
	open, read := &Job{Origin: connection{}}, &Job{Origin: closedInPause}
	read.ReadOnly = true
	sentLater := &Job{Origin: connection{closed: true}, Arrived: now}
	var outcomes []clientop.Outcome
	done := func(r Result) { outcomes = append(outcomes, r.Outcome) }
	abandoned := &Job{Origin: closedInPause, Done: done}
	readLate := &Job{Origin: closedInPause, Arrived: now, Done: done}

	q := backlog{jobs: []*Job{open, abandoned, read, sentLater, readLate}, fresh: 3, spared: 1}
	q.DropAbandoned(now, paused)
	if !slices.Equal(q.jobs, []*Job{open, read, sentLater}) || q.fresh != 2 || q.spared != 1 {
		t.Errorf("%d jobs are left, %d fresh and %d spared", len(q.jobs), q.fresh, q.spared)
	}
	if !slices.Equal(outcomes, []clientop.Outcome{clientop.NotWritten, clientop.NotWritten}) {
		t.Errorf("the dropped jobs have the outcomes %v", outcomes)
	}
}
