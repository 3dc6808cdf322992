package schedule

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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

func TestJobThatHasWaitedInAStandstillFailsAlone(t *testing.T) {
	const resumed = time.Second
	q := NewKeyQueue(Limits{Timeout: timeout, MaxBytes: 100}, 1, kvstore.NewKey("k"), newRandom())
	var stalled []bool
	for i, arrivedAfter := range []time.Duration{0, resumed} {
		done := func(r Result) { stalled = append(stalled, r.IsStalled()) }
		q.Add(&Job{Command: parse("set k v"), Connection: clientop.Connection(i), Arrived: resumed, ArrivedAfter: arrivedAfter, Done: done})
	}
	for r, _ := q.Next(at(resumed)); r != nil; r, _ = q.Next(at(resumed)) {
		result := succeeded()
		if r.IsStalled(resumed, resumed, resumed) {
			result = clientop.StalledResult()
		}
		q.Finish(core.Now{Mono: resumed}, result)
	}
	if !slices.Equal(stalled, []bool{true, false}) {
		t.Errorf("the jobs are refused: %v", stalled)
	}
}

func TestAbandonedTransactionDoesNotBegin(t *testing.T) {
	s := NewScheduler(Limits{Timeout: timeout, MaxBytes: 100}, newRandom())
	var refused []bool
	done := func(r Result) { refused = append(refused, r.IsStalled()) }
	abandoned := &Job{Command: parse("rename a b"), Database: 1, Origin: connection{closed: true}, Done: done}
	next := &Job{Command: parse("rename a b"), Database: 1, Origin: connection{}, Done: done}
	q := s.Add(abandoned)[0]
	s.Add(next)

	q.DropAbandoned(1, 1)
	if requests, _ := q.Next(at(1)); len(requests) > 0 || !slices.Equal(refused, []bool{true}) {
		t.Errorf("the attempt sends %d requests, and these jobs are refused: %v", len(requests), refused)
	}
	if following := s.Release(q); len(following) != 1 || !slices.Equal(following[0].Jobs(), []*Job{next}) {
		t.Errorf("%d attempts follow; want one for the other job", len(following))
	}
}

func TestWriteOfOneConnectionHasItsOrigin(t *testing.T) {
	one, other := connection{silence: 1}, connection{silence: 2}
	for second, want := range map[connection]clientop.Origin{one: one, other: nil} {
		q := NewKeyQueue(Limits{Timeout: timeout, MaxBytes: 100}, 1, kvstore.NewKey("k"), newRandom())
		q.Add(&Job{Command: parse("set k 1"), Origin: one}, &Job{Command: parse("set k 2"), Origin: second})
		if r, _ := q.Next(at(0)); r.Origin != want {
			t.Errorf("the write has the origin %v; want %v", r.Origin, want)
		}
	}
}
