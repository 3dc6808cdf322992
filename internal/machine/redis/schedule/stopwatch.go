package schedule

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// contendedLosses is the number of lost writes from which they explain the time of a job. One loss needs no other client,
// because the first write may guess the value.
const contendedLosses = 2

// Stopwatch adds up what a queue has spent its time on. All jobs in the queue wait for the same requests, so
// the share of a job is the difference between two readings. Its methods take the present Mono.
type Stopwatch struct {
	timing clientop.Timing
	peer   id.Node             // of the latest request that has mostly waited for one
	keys   map[string]*traffic // of the keys of an attempt that have had a request; nil if the queue has one key
	only   traffic             // of that key
	// waitedFor is what jobs have waited for when they enter the queue.
	waitedFor clientop.Cause
}

// NewKeyStopwatch returns the Stopwatch of the queue of one key.
func NewKeyStopwatch() Stopwatch { return Stopwatch{waitedFor: clientop.CauseQueue} }

// NewStopwatch returns the Stopwatch of a Transaction. waitedFor is what its jobs have waited for so far.
func NewStopwatch(waitedFor clientop.Cause) *Stopwatch {
	return &Stopwatch{keys: map[string]*traffic{}, waitedFor: waitedFor}
}

// traffic has the bytes of one key.
type traffic struct {
	moved   int // read and written since the latest Job.TakeBytes
	largest int // of the whole key
}

// lap is the reading of a Stopwatch at the arrival of a job.
type lap struct {
	of    *Stopwatch
	spent clientop.Spent
}

// Start begins to measure those jobs that are new in the queue.
func (w *Stopwatch) Start(now time.Duration, jobs []*Job) {
	if len(jobs) == 0 {
		return
	}
	w.timing.Charge(now, clientop.CauseCPU)
	for _, j := range jobs {
		if j.lap.of != w {
			j.lap = lap{w, w.timing.Spent}
			j.lap.spent[w.waitedFor] -= w.timing.Until - j.Arrived
		}
	}
}

// Sending notes requests that are about to run at the same time.
func (w *Stopwatch) Sending(now time.Duration, requests ...*clientop.Request) {
	w.timing.Charge(now, clientop.CauseCPU) // commands and scripts have run
	w.waitedFor = clientop.CauseHeldKey     // further jobs wait for these requests
	for _, q := range requests {
		w.trafficOf(q.Key.Bytes()).add(q.Size(), 0)
	}
}

// Answered notes the results of these requests.
func (w *Stopwatch) Answered(now time.Duration, requests []*clientop.Request, results ...clientop.Result) {
	var slowest clientop.Measured
	for i := range results {
		r := &results[i]
		w.trafficOf(requests[i].Key.Bytes()).add(r.Size(), r.Measured.KeyBytes)
		slowest = slowest.Slower(r.Measured)
	}
	if slowest.Cause == clientop.CausePeer {
		w.peer = slowest.Peer
	}
	w.timing.Charge(now, slowest.Cause)
}

// Paused notes the end of the pause after a result with this code.
func (w *Stopwatch) Paused(now time.Duration, after contract.Code) {
	switch after {
	case contract.CodeOverloaded:
		w.timing.Charge(now, clientop.CauseQueue)
	case contract.CodeNoMajority: // a settlement waits until the owners answer
		w.timing.Charge(now, clientop.CausePeer)
	default:
		w.timing.Charge(now, clientop.CauseHeldKey)
	}
}

// trafficOf returns the traffic of a key.
func (w *Stopwatch) trafficOf(key []byte) *traffic {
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

// Measure returns how long a job with a Stopwatch took, and why. Only Done may call it.
func (j *Job) Measure(now time.Duration) clientop.Measured {
	w := j.lap.of
	w.timing.Charge(now, clientop.CauseCPU)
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
