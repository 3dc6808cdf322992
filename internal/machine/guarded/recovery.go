package guarded

import (
	"math"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/machine/peercall"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// noStamp is a stamp that no key has. A DecideStep with it aborts nothing.
const noStamp = math.MaxInt64

// onAnswer gets the answer to an ownRequest, in a later step of the machine.
type onAnswer func(core.Now, *core.Proposed, *core.Out)

// endHold asks the last key of a transaction to decide it, and ends one of its holds accordingly.
func (m *Machine) endHold(now core.Now, key kvstore.GuardedKey, h *keystate.Hold, out *core.Out, done onAnswer) {
	decide := &clientop.GuardedStep{Kind: clientop.DecideStep, ID: h.ID, Stamp: h.LastStamp}
	m.request(now, kvstore.NewGuardedKey(key.Database(), h.Last), decide, out, func(now core.Now, a *core.Proposed, out *core.Out) {
		switch a.Code {
		case contract.CodeOK:
			m.request(now, key, &clientop.GuardedStep{Kind: clientop.InstallStep, ID: h.ID}, out, done)
		case contract.CodeConditionFailed:
			m.request(now, key, &clientop.GuardedStep{Kind: clientop.ReleaseStep, ID: h.ID}, out, done)
		default:
			done(now, a, out)
		}
	})
}

// endReceipt finishes a transaction that committed on key, but whose
// coordinator did not clean up. The order matters:
//
//  1. Confirm the commit with a majority. This node may be the only owner that
//     accepted it, and then the transaction can still abort.
//  2. Install the new value in each held key.
//  3. Drop the receipt.
func (m *Machine) endReceipt(now core.Now, key kvstore.GuardedKey, r keystate.Receipt, out *core.Out, done onAnswer) {
	confirm := &clientop.GuardedStep{Kind: clientop.DecideStep, ID: r.ID, Stamp: noStamp}
	m.request(now, key, confirm, out, onSuccess(done, func(now core.Now, out *core.Out) {
		m.installHolds(now, key, r, out, done)
	}))
}

// installHolds installs the values of r.held in turn, and then drops the receipt.
func (m *Machine) installHolds(now core.Now, key kvstore.GuardedKey, r keystate.Receipt, out *core.Out, done onAnswer) {
	if len(r.Held) == 0 {
		// The receipt is the only proof of the commit, so it must go last. A
		// hold that outlived it would be rolled back, leaving half a transaction.
		m.request(now, key, &clientop.GuardedStep{Kind: clientop.DropReceiptStep, ID: r.ID}, out, done)
		return
	}
	first := kvstore.NewGuardedKey(key.Database(), r.Held[0])
	install := &clientop.GuardedStep{Kind: clientop.InstallStep, ID: r.ID}
	m.request(now, first, install, out, onSuccess(done, func(now core.Now, out *core.Out) {
		m.installHolds(now, key, keystate.Receipt{ID: r.ID, Held: r.Held[1:]}, out, done)
	}))
}

// onSuccess returns a callback that runs next if the step has succeeded, and
// otherwise passes the answer to failed. Stopping is safe: steps can be repeated.
func onSuccess(failed onAnswer, next func(core.Now, *core.Out)) onAnswer {
	return func(now core.Now, a *core.Proposed, out *core.Out) {
		if a.Code == contract.CodeOK {
			next(now, out)
			return
		}
		failed(now, a, out)
	}
}

// ownRequest is a read, or a step that cleans up, which the machine sends without a client. The key may belong to another shard, so
// even this node is asked with a message.
type ownRequest struct {
	ticket
	m         *Machine
	message   *core.Propose
	partition ring.Partition
	nodes     []id.Node     // the first one was asked last, and the others follow if it fails
	deadline  time.Duration // Mono
	done      onAnswer
}

// request starts an ownRequest. It is a read if step is nil.
func (m *Machine) request(now core.Now, key kvstore.GuardedKey, step *clientop.GuardedStep, out *core.Out, done onAnswer) {
	r := &ownRequest{
		m: m, message: &core.Propose{Key: key, Step: step}, partition: m.partitionOf(key), deadline: now.Mono + peercall.AnswerTime, done: done,
	}
	for _, n := range m.ownersOf(r.partition) {
		if m.isLive(now, n) {
			r.nodes = append(r.nodes, n)
		}
	}
	if !slices.Contains(r.nodes, m.config.Self) {
		r.nodes = append(r.nodes, m.config.Self)
	}
	m.start(r)
	r.send(now, out)
}

func (r *ownRequest) send(now core.Now, out *core.Out) {
	m, due := r.m, r.deadline
	if len(r.nodes) > 1 {
		due = min(due, now.Mono+m.config.PeerTimeout+tripsPerRequest*m.longestTrip(r.partition))
	}
	m.send(r.id, r.nodes[0], r.partition, r.deadline, r.message, out)
	m.wakeAt(&r.ticket, due)
}

// askNext asks the next node. If there is none, the request ends with a code.
func (r *ownRequest) askNext(now core.Now, code contract.Code, out *core.Out) {
	r.nodes = r.nodes[1:]
	if len(r.nodes) == 0 || now.Mono >= r.deadline {
		r.end(now, &core.Proposed{Code: code}, out)
	} else {
		r.send(now, out)
	}
}

func (r *ownRequest) deliver(now core.Now, e *core.Envelope, out *core.Out) {
	a, ok := e.Msg.(*core.Proposed)
	switch {
	case ok && isResult(a.Code):
		r.end(now, a, out)
	case e.From != r.nodes[0]:
	case !ok:
		r.askNext(now, contract.CodeNotReady, out)
	case a.Again && now.Mono < r.deadline:
		r.send(now, out)
	default:
		r.askNext(now, a.Code, out)
	}
}

func (r *ownRequest) sendFailed(now core.Now, e *core.Envelope, out *core.Out) {
	if e.To == r.nodes[0] {
		r.askNext(now, contract.CodeNotReady, out)
	}
}

func (r *ownRequest) wake(now core.Now, out *core.Out) { r.askNext(now, contract.CodeTimeout, out) }

func (r *ownRequest) end(now core.Now, a *core.Proposed, out *core.Out) {
	r.m.end(&r.ticket)
	r.done(now, a, out)
}
