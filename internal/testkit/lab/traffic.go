package lab

import (
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// traffic has the messages of a world.
type traffic struct {
	flights []*flight // those under way
	latest  *flight   // the latest one that has arrived since the latest action
	// steps has where the latest steps have ended: without routine messages, and with them.
	steps [2]steps
	// fingerprint is a hash of the times and names of all messages. Two runs are equal if it is.
	fingerprint uint64
}

// flight is a message under way.
type flight struct {
	from, to    int
	name, kind  string
	sent, takes time.Duration
	cut         bool
	routine     bool // it is sent all the time, even if nothing happens
}

// steps has the ends of the two latest steps. A step ends when a message arrives or an action is executed.
type steps struct{ earlier, last position }

// before returns the end of the latest step before the present position.
func (s steps) before(now position) position {
	if s.last.before(now) {
		return s.last
	}
	return s.earlier
}

// stepsOf returns the steps with or without routine messages.
func (t *traffic) stepsOf(routine bool) *steps {
	if routine {
		return &t.steps[1]
	}
	return &t.steps[0]
}

// watch records a message that is sent.
func (w *world) watch(m sim.Message) {
	f := &flight{from: m.From, to: m.To, name: m.Name, sent: w.cluster.Now(), takes: m.Takes, cut: m.Cut}
	f.kind, f.routine = classify(m.Envelope)
	w.flights = append(w.flights, f)
	w.fingerprint = (w.fingerprint^uint64(f.sent+f.takes))*1099511628211 + xxhash.Sum64String(f.name)
	w.cluster.After(f.takes, func() { w.arrive(f) })
}

func (w *world) arrive(f *flight) {
	i := slices.Index(w.flights, f)
	w.flights = slices.Delete(w.flights, i, i+1)
	w.latest = f
	for _, routine := range []bool{false, true} {
		if s := w.stepsOf(routine); routine || !f.routine {
			*s = steps{earlier: s.before(w.at), last: w.at}
		}
	}
}

// isBusy reports whether a message is under way that is not routine.
func (t *traffic) isBusy() bool {
	return slices.ContainsFunc(t.flights, func(f *flight) bool { return !f.routine })
}

// classify returns for which work a message is sent, and whether it is routine.
func classify(e *core.Envelope) (kind string, routine bool) {
	if e == nil {
		return "client", false
	}
	switch m := e.Msg.(type) {
	case *core.TreeCompare:
		return "tree", m.Level == 0
	case *core.TreeDiffer:
		return "tree", len(m.Differ) == 0
	case *core.Track, *core.Tracked, *core.Confirm, *core.Confirmed, *core.Poll, *core.Polled:
		return "forget", true
	}
	switch e.Req.Machine() {
	case core.MachineCoordinator:
		return "request", false
	case core.MachineHandoff:
		return "hint", false
	case core.MachineAntiEntropy:
		return "tree", false
	case core.MachineRemoval:
		return "forget", false
	default:
		return "gossip", true
	}
}
