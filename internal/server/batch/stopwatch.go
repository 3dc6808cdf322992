package batch

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// contendedLosses is the number of lost writes from which they explain the time of a job. One loss needs no other client,
// because the first write may guess the value.
const contendedLosses = 2

// stopwatch adds up what a queue has spent its time on. All jobs in the queue wait for the same requests, so
// the share of a job is the difference between two readings.
type stopwatch struct {
	began  time.Time // Mono 0 of the Runner
	timing clientop.Timing
	peer   id.Node             // of the latest request that has mostly waited for one
	keys   map[string]*traffic // of the keys of an attempt that have had a request; nil if the queue has one key
	only   traffic             // of that key
	// waitedFor is what jobs have waited for when they enter the queue.
	waitedFor clientop.Cause
}

// newStopwatch returns the stopwatch of an attempt.
func newStopwatch(began time.Time, waitedFor clientop.Cause) *stopwatch {
	return &stopwatch{began: began, keys: map[string]*traffic{}, waitedFor: waitedFor}
}

// traffic has the bytes of one key.
type traffic struct {
	moved   int // read and written since the latest Job.TakeBytes
	largest int // of the whole key
}

// lap is the reading of a stopwatch at the arrival of a job.
type lap struct {
	of    *stopwatch
	spent clientop.Spent
}

// charge counts the time since the previous charge for a cause.
func (w *stopwatch) charge(c clientop.Cause) { w.timing.Charge(time.Since(w.began), c) }

// start begins to measure those jobs that are new in the queue.
func (w *stopwatch) start(jobs []*Job) {
	if len(jobs) == 0 {
		return
	}
	w.charge(clientop.CauseCPU)
	for _, j := range jobs {
		if j.lap.of != w {
			j.lap = lap{w, w.timing.Spent}
			j.lap.spent[w.waitedFor] -= w.timing.Until - j.Arrived
		}
	}
}

// sending notes requests that are about to run at the same time.
func (w *stopwatch) sending(requests ...*clientop.Request) {
	w.charge(clientop.CauseCPU)         // commands and scripts have run
	w.waitedFor = clientop.CauseHeldKey // further jobs wait for these requests
	for _, q := range requests {
		w.trafficOf(q.Key.Bytes()).add(q.Size(), 0)
	}
}

// answered notes the results of these requests.
func (w *stopwatch) answered(requests []*clientop.Request, results ...clientop.Result) {
	var slowest clientop.Measured
	for i := range results {
		r := &results[i]
		w.trafficOf(requests[i].Key.Bytes()).add(r.Size(), r.Measured.KeyBytes)
		slowest = slowest.Slower(r.Measured)
	}
	if slowest.Cause == clientop.CausePeer {
		w.peer = slowest.Peer
	}
	w.charge(slowest.Cause)
}

// paused notes the end of the pause after a result with this code.
func (w *stopwatch) paused(after contract.Code) {
	if after == contract.CodeOverloaded {
		w.charge(clientop.CauseQueue)
	} else {
		w.charge(clientop.CauseHeldKey)
	}
}

// trafficOf returns the traffic of a key.
func (w *stopwatch) trafficOf(key []byte) *traffic {
	if w.keys == nil {
		return &w.only
	}
	t := w.keys[string(key)]
	if t == nil {
		t = &traffic{}
		w.keys[string(key)] = t
	}
	return t
}

func (t *traffic) add(moved, whole int) {
	t.moved += moved
	t.largest = max(t.largest, moved, whole)
}

// Measure returns how long a job of a Runner took, and why. Only Done may call it.
func (j *Job) Measure() clientop.Measured {
	w := j.lap.of
	w.charge(clientop.CauseCPU)
	own := w.timing.Spent
	for cause, before := range j.lap.spent {
		own[cause] -= before
	}
	measured := clientop.Measured{Took: w.timing.Until - j.Arrived, Cause: own.Longest(), Peer: w.peer}
	if j.losses >= contendedLosses {
		measured.Cause = clientop.CauseHeldKey
	}
	return measured
}

// TakeBytes returns the bytes that were read and written for a key of the job, and the size of the whole key. If jobs have
// shared a request, its bytes count for the first one. Only Done may call it.
func (j *Job) TakeBytes(key []byte) (moved, whole int) {
	t := j.lap.of.trafficOf(key)
	moved = t.moved
	t.moved = 0
	return moved, t.largest
}
