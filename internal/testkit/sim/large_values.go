package sim

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// In some runs, a few guarded values are padded to more than clientop.SmallGuardedBytes. The padding is added when a request enters a
// node, and is checked and removed when a result leaves it. So the histories have short values, and cost no more to judge.

const (
	// padding follows the digits that name a value.
	padding = '.'

	// One of paddedOneIn writes is padded, and one of largestOneIn of these to the limit.
	paddedOneIn  = 40
	largestOneIn = 20

	// paddedBytesPerRun ends the padding when the nodes have sent so much of it, because each round copies the value several times.
	paddedBytesPerRun = 1 << 30

	// rateFactor raises the limit of background work, which plans choose for tiny values. At their lowest limit, one read of the
	// largest value keeps a slot for four minutes, which is longer than the checks wait for other background work.
	rateFactor = 128
)

// LargeValueStats counts what has happened to large guarded values.
type LargeValueStats struct {
	Written, Read uint64
	Postponed     uint64 // answers
	Oversized     uint64 // successful transactions with a value above their limit
	SentBytes     uint64
}

// WithLargeValues lets clients write large guarded values, if the plan has guarded keys. It returns the plan.
func (p *Plan) WithLargeValues() *Plan {
	if p.Guarded != nil {
		p.Guarded.LargeValues = true
		p.Admission.BytesPerSecond *= rateFactor
	}
	return p
}

// largeValues pads values, and checks them.
type largeValues struct {
	w     *world
	rng   *rand.Rand
	stats *LargeValueStats
	sizes map[string]int // of the padded values, by their digits
}

func newLargeValues(w *world) largeValues {
	return largeValues{w: w, rng: core.Stream(w.plan.Seed, "sim/large-values"), stats: &w.report.Stats.Guarded.LargeValues, sizes: map[string]int{}}
}

// pad pads the values of some requests. The value of the lock stays small, because its clients rely on quick answers.
func (l *largeValues) pad(v *clientop.GuardedValue, isLock bool) {
	if !l.mayWrite() || isLock || len(v.Data) == 0 || l.rng.IntN(paddedOneIn) != 0 {
		return
	}
	size := clientop.SmallGuardedBytes + 1 + l.rng.IntN(100)
	if l.rng.IntN(largestOneIn) == 0 {
		size = clientop.MaxGuardedBytes
	}
	l.sizes[string(v.Data)] = size
	padded := bytes.Repeat([]byte{padding}, size)
	copy(padded, v.Data)
	v.Data = padded
}

// mayWrite reports whether a client may write a large value now.
func (l *largeValues) mayWrite() bool {
	bandwidth := l.w.net.bandwidth
	isTooSlow := bandwidth != 0 && bandwidth < id.ExpectedRate
	return l.w.plan.Guarded.LargeValues && !isTooSlow && l.hasBudget()
}

// hasBudget reports whether a further value may be padded. The budget grows during the run, so that late faults meet large values too.
func (l *largeValues) hasBudget() bool {
	progress := float64(l.w.now) / float64(l.w.plan.Warmup+l.w.plan.Length)
	return float64(l.stats.SentBytes) < progress*paddedBytesPerRun
}

// handleReply checks the reply to a client of a register, and removes the padding from its values.
func (l *largeValues) handleReply(p *process, call *guardedCall, r *clientop.Reply) {
	if len(l.sizes) == 0 || call.key == nil {
		return
	}
	if isPadded := l.sizes[string(call.write.Value.Data)] != 0; isPadded && r.Result.Outcome == clientop.Written {
		l.stats.Written++
	}
	if found := r.Result.Guarded; found != nil {
		r.Result.Guarded = new(l.unpadded(p, *found))
	}
	if page := r.Result.GuardedPage; page != nil {
		short := *page
		// The history ignores the other keys. A Redis key among them may have the same digits without padding.
		short.Items = slices.DeleteFunc(slices.Clone(page.Items), func(item clientop.GuardedItem) bool { return item.Key.Compare(call.key.key()) != 0 })
		for i := range short.Items {
			short.Items[i].Value = l.unpadded(p, short.Items[i].Value)
		}
		r.Result.GuardedPage = &short
	}
}

// unpadded returns a value without its padding, which must be complete.
func (l *largeValues) unpadded(p *process, v clientop.GuardedValue) clientop.GuardedValue {
	digits, _, _ := bytes.Cut(v.Data, []byte{padding})
	size := max(l.sizes[string(digits)], len(digits))
	if len(v.Data) != size || bytes.Count(v.Data, []byte{padding}) != size-len(digits) {
		l.w.fail("large value", "%v returns the value %s with %d bytes; it was written with %d", p.id, digits, len(v.Data), size)
	}
	if size > len(digits) {
		l.stats.Read++
		v.Data = bytes.Clone(digits)
	}
	return v
}

// count counts a message.
func (s *LargeValueStats) count(m core.Message) {
	s.SentBytes += uint64(largeValueBytes(m))
	if _, ok := m.(*core.Postponed); ok {
		s.Postponed++
	}
}

// largeValueBytes returns the size of the large guarded values in a message. No state of a simulated key is large for another reason.
func largeValueBytes(m core.Message) (size int) {
	switch m := m.(type) {
	case *core.Propose:
		if m.Write != nil {
			size = len(m.Write.Value.Data)
		}
	case *core.Proposed:
		size = len(m.Value.Data)
	case *core.Prepared:
		size = len(m.State)
	case *core.Accept:
		size = len(m.State)
	case *core.Scanned:
		for i := range m.States {
			size += len(m.States[i].State)
		}
	}
	if size <= clientop.SmallGuardedBytes {
		return 0
	}
	return size
}
