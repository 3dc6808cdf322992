package batch

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// connection is true if its client has closed it.
type connection bool

func (c connection) IsClosed() bool { return bool(c) }

func TestOnlyAbandonedWritesAreDropped(t *testing.T) {
	const paused = time.Second
	open, read := &Job{Origin: connection(false)}, &Job{Origin: connection(true)}
	read.ReadOnly = true
	later := &Job{Origin: connection(true), Arrived: paused + clientop.BacklogTime}
	var outcome clientop.Outcome
	abandoned := &Job{Origin: connection(true), Done: func(r Result) { outcome = r.Outcome }}
	q := backlog{jobs: []*Job{open, abandoned, read, later}, fresh: 3, spared: 1}
	q.DropAbandoned(paused)
	if !slices.Equal(q.jobs, []*Job{open, read, later}) || q.fresh != 2 || q.spared != 1 || outcome != clientop.NotWritten {
		t.Errorf("%d jobs are left, %d fresh and %d spared; the outcome is %v", len(q.jobs), q.fresh, q.spared, outcome)
	}
}
