package guarded

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// The owners keep the outcome of a write until its node says that the write has ended. So a node can settle an unknown outcome: it sends
// a write with the same serial, whose condition never holds. If the first write was executed, the owners answer with its outcome. Otherwise
// they store a failure, and so never execute it.

// unsettledWrite is a write with an unknown outcome whose serial is still open.
type unsettledWrite struct {
	ticket
	m      *Machine
	key    kvstore.GuardedKey
	serial uint64
}

// endSerial closes the serial of a write that has ended, unless its client may still settle it.
func (r *request) endSerial(result *clientop.Result) {
	m := r.m
	isOpen := result.Outcome == clientop.Unknown || r.Guarded.Settles != 0 && result.Guarded == nil
	if !isOpen || r.settleUntil == 0 || result.Code == contract.CodeStopped {
		m.closeSerial(r.key, r.serial)
		return
	}
	result.Unsettled = r.serial
	u := &unsettledWrite{m: m, key: r.key, serial: r.serial}
	m.unsettled[r.serial] = u
	m.start(u)
	m.wakeAt(&u.ticket, r.settleUntil)
}

// canSettle reports whether the owners still have the outcome of the write that a request settles.
func (cr *clientRole) canSettle(now core.Now, q *clientop.Request) bool {
	u := cr.unsettled[q.Guarded.Settles]
	return u != nil && now.Mono < u.due
}

// takeOverSerial gives a request the serial of the write that it settles.
func (r *request) takeOverSerial() {
	u := r.m.unsettled[r.Guarded.Settles]
	r.serial, r.settleUntil = u.serial, u.due
	// Afterwards the owners may have dropped the outcome, and would take the write for one that was never executed.
	r.Deadline = min(r.Deadline, u.due)
	u.remove()
}

// keptUntil returns the Mono until which the owners must keep the outcome of the request.
func (r *request) keptUntil() time.Duration { return max(r.Deadline, r.settleUntil) }

func (u *unsettledWrite) remove() {
	delete(u.m.unsettled, u.serial)
	u.m.end(&u.ticket)
}

func (u *unsettledWrite) wake(core.Now, *core.Out) {
	u.m.closeSerial(u.key, u.serial)
	u.remove()
}

func (*unsettledWrite) deliver(core.Now, *core.Envelope, *core.Out)    {}
func (*unsettledWrite) sendFailed(core.Now, *core.Envelope, *core.Out) {}
