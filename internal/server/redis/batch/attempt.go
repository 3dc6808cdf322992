package batch

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
)

// attempt is one try of an Across to execute some jobs. It names keys by their indexes.
type attempt struct {
	id       uint64
	database uint8
	keys     []core.Key
	losses   uint32
	jobs     int // the number of jobs at the front of the queue that it serves
	phase    phase

	began time.Duration // Mono of the queue
	until time.Duration // Mono of the node; afterwards a key that had no record may have been written and erased

	read   []core.GuardedValue // with their stamps
	values onekey.Values       // after the jobs
	used   []int               // ascending; before the jobs have run, the keys that it reserves
	held   []int               // the keys that may have a hold
}

// phase says what an attempt does next.
type phase uint8

const (
	reserving  phase = iota // after a loss, it keeps others from its keys, and waits for their holds
	reading                 // all keys
	running                 // the jobs
	checking                // the jobs have written nothing, so it only reads the stamps again
	holding                 // the first used key, and then all others but the last
	committing              // it writes the last used key
	installing              // it ends the holds with their values
	releasing               // it ends the holds without them
)

func (a *attempt) last() int { return a.used[len(a.used)-1] }

func (a *attempt) writes(i int) bool { return !onekey.Same(a.read[i], a.values[i].GuardedValue) }

// prepareValues sets the values on which the jobs run. Reserved keys count as used, because the next step ends their reservation.
func (a *attempt) prepareValues(now core.Now) {
	for i, v := range a.read {
		if v.Left != 0 {
			v.Left = max(1, v.Left-(now.Mono-a.began))
		}
		a.values = append(a.values, onekey.Value{GuardedValue: v, Key: a.keys[i].Bytes(), Used: slices.Contains(a.used, i), LeftWhenRead: a.read[i].Left})
	}
}

// plan chooses the keys and the phase that follow the jobs.
func (a *attempt) plan() {
	a.used = nil
	for i := range a.values {
		if a.values[i].Used {
			a.used = append(a.used, i)
		}
	}
	switch {
	case !slices.ContainsFunc(a.used, a.writes):
		a.phase = checking
	case len(a.used) == 1:
		a.phase = committing
	default:
		a.phase = holding
	}
}

// targets returns the keys that get a request in the present phase. The first hold goes alone, so that one of two attempts with
// the same keys loses before it holds any.
func (a *attempt) targets() (keys []int) {
	switch a.phase {
	case reading:
		for i := range a.keys {
			keys = append(keys, i)
		}
	case reserving, checking:
		return a.used
	case holding:
		if len(a.held) == 0 {
			return a.used[:1]
		}
		return a.used[1 : len(a.used)-1]
	case committing:
		return []int{a.last()}
	case installing, releasing:
		return a.held
	case running:
	}
	return keys
}

// requests returns the requests of the present phase.
func (a *attempt) requests() (all []*core.Request) {
	for _, i := range a.targets() {
		all = append(all, a.request(i, a.step(i)))
	}
	return all
}

// step returns what the present phase does with a key.
func (a *attempt) step(i int) (s core.GuardedStep) {
	switch a.phase {
	case reserving, reading:
		if slices.Contains(a.used, i) {
			s.Losses = a.losses
		}
	case holding:
		// A key that was only read is held too, so that it cannot change before the commit. Otherwise a client could
		// delete x, see that y is missing, and then see a transaction copy x to y.
		s = core.GuardedStep{Kind: core.HoldStep, Stamp: a.read[i].Stamp, Writes: a.writes(i), Last: a.keys[a.last()], LastStamp: a.read[a.last()].Stamp}
	case committing:
		s = core.GuardedStep{Kind: core.CommitStep, Stamp: a.read[i].Stamp, Writes: a.writes(i)}
		for _, held := range a.held {
			s.Held = append(s.Held, a.keys[held])
		}
	case installing:
		s.Kind = core.InstallStep
	case releasing:
		s.Kind = core.ReleaseStep
	case running, checking:
	}
	return s
}

// request returns the request for a step.
func (a *attempt) request(i int, s core.GuardedStep) *core.Request {
	s.ID = a.id
	q := &core.Request{Op: core.OpGuardedWrite, Key: a.keys[i], Guarded: &core.Guarded{Database: a.database, Step: &s}}
	if s.Kind == core.ReadStep {
		q.Op = core.OpGuardedGet
	}
	if s.Writes {
		v := withNewTime(a.read[i], a.values[i].GuardedValue)
		v.Left = 0
		v.Stamp = 0
		q.Guarded.Write.Value = v
	}
	if !s.CleansUp() {
		// The owners remember an abort only for some minutes. A process that has stood still for longer could commit
		// after its holds were ended, and only the last key would change.
		q.Guarded.Until = a.until
	}
	return q
}

// noteHolds notes which keys may have a hold after the requests of the present phase.
func (a *attempt) noteHolds(results []core.Result) {
	for n, i := range a.targets() {
		if a.phase == holding && results[n].Outcome != core.NotWritten {
			a.held = append(a.held, i)
		}
	}
}

// hasLost reports whether a key has changed since the attempt has read it.
func (a *attempt) hasLost(results []core.Result) bool {
	for n, r := range results {
		if r.Code == core.CodeConditionFailed || a.phase == checking && r.Guarded.Stamp != a.read[a.used[n]].Stamp {
			return true
		}
	}
	return false
}

// lacksReceiptSpace reports whether the last key has refused the commit although it is unchanged.
func (a *attempt) lacksReceiptSpace(results []core.Result) bool {
	return a.phase == committing && results[0].Code == core.CodeConditionFailed && results[0].Guarded.Stamp == a.read[a.last()].Stamp
}
