package guarded

import (
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// A node with a blocked client listens at all owners of its key. An owner answers as soon as it accepts another value. Each write reaches a
// majority, so one answer comes even if an owner fails, whichever node is the proposer. An answer proves nothing: the client reads the key.

const (
	// maxListeners limits the listeners of a shard. A further one learns of a change when its node listens anew.
	maxListeners = 200_000

	// listenerSweep is the time between two searches for listeners whose time is over.
	listenerSweep = 5 * time.Second

	// turnTime is for how long a node lets each rival try first whose client has waited longer, beside the round trip. Otherwise the node
	// that is nearest to the proposer would get all elements.
	turnTime = 3 * time.Millisecond
)

// listenRequest is an OpGuardedListen of this node.
type listenRequest struct {
	ticket
	m         *Machine
	request   *clientop.Request
	partition ring.Partition
	code      contract.Code // with which it ends when it is woken
}

// listen asks the owners of a request's key to answer when it changes.
func (m *Machine) listen(now core.Now, q *clientop.Request, out *core.Out) {
	l := &listenRequest{m: m, request: q, partition: m.view.ReadLayout().At(q.Key.Position()), code: contract.CodeTimeout}
	m.start(l)
	m.wakeAt(&l.ticket, q.Deadline)
	if m.view.Guard == nil {
		return
	}
	owners := poll{partition: l.partition}
	m.listVoters(now, &owners, m.view.Guard.Live)
	message := &core.Listen{Key: kvstore.NewGuardedKey(q.Guarded.Database, q.Key), Listening: *q.Guarded.Listening}
	for _, v := range owners.voters {
		if v.answer == spare {
			m.send(l.id, v.node, l.partition, q.Deadline, message, out)
		}
	}
}

// endListening ends this node's requests, because new owners do not know of them. The blocked clients then listen anew.
func (m *Machine) endListening(now core.Now) {
	for _, task := range slices.Sorted(maps.Keys(m.tasks)) {
		if l, isListening := m.tasks[task].(*listenRequest); isListening {
			m.wakeAt(&l.ticket, now.Mono)
		}
	}
}

func (l *listenRequest) deliver(now core.Now, e *core.Envelope, out *core.Out) {
	a, isAnswer := e.Msg.(*core.ListenReply)
	if !isAnswer || l.code == contract.CodeOK {
		return
	}
	l.code = contract.CodeOK
	if a.Ahead == 0 {
		l.wake(now, out)
		return
	}
	l.m.wakeAt(&l.ticket, min(l.due, now.Mono+time.Duration(a.Ahead)*(turnTime+l.m.longestTrip(l.partition))))
}

func (l *listenRequest) wake(_ core.Now, out *core.Out) { l.end(l.code, out) }

func (l *listenRequest) abandon(out *core.Out) { l.end(contract.CodeStopped, out) }

func (l *listenRequest) end(code contract.Code, out *core.Out) {
	l.m.end(&l.ticket)
	out.Replies = append(out.Replies, clientop.Reply{Request: l.request, Result: clientop.NotExecuted(code)})
}

func (*listenRequest) sendFailed(core.Now, *core.Envelope, *core.Out) {}

// listeners has the questions that this owner answers when their keys change.
type listeners struct {
	ticket
	m     *Machine
	byKey map[string][]listener // by store key; at most one for each node and Rivals
	count int
}

type listener struct {
	clientop.Listening
	question core.Envelope
	since    time.Duration // Mono at which its client has begun to wait
}

// isNews reports whether a listener should read a key that has a value at this owner. The owner may have missed what the listener has seen.
func (l *listener) isNews(v *clientop.GuardedValue, isHeld bool) bool {
	switch {
	case isHeld:
		// The node of the transaction may fail after its commit. A read then ends the hold.
		return true
	case v.Exists():
		return v.Version > l.Version
	}
	return l.Exists && v.Removed >= l.Version
}

// addListener takes a peer's Listen.
func (m *Machine) addListener(now core.Now, e *core.Envelope, q *core.Listen, out *core.Out) {
	if m.view.Guard == nil || m.partitionOf(q.Key) != e.Partition {
		return
	}
	added := listener{Listening: q.Listening, question: *e, since: now.Mono - q.Waited}
	own, _ := m.load(q.Key, out)
	value := keystate.HeadOf(own.State).Value
	hasExpired := q.Exists && isExpired(&value, m.lived(now, &own.Record), now.Wall)
	if hasExpired || added.isNews(&value, keystate.HoldIn(own.State) != nil) {
		m.reply(now, e, &core.ListenReply{}, 0, out)
		return
	}
	all, name := &m.listeners, string(q.Key.Data())
	switch i := slices.IndexFunc(all.byKey[name], func(l listener) bool { return l.question.From == e.From && l.Rivals == q.Rivals }); {
	case i >= 0 && all.byKey[name][i].question.Deadline <= e.Deadline:
		all.byKey[name][i] = added
	case i < 0 && all.count < maxListeners:
		all.byKey[name] = append(all.byKey[name], added)
		all.count++
	}
	if all.id == 0 {
		m.start(all)
		m.wakeAt(&all.ticket, now.Mono+listenerSweep)
	}
}

// tell answers the listeners for which a state is news.
func (all *listeners) tell(now core.Now, key kvstore.GuardedKey, state []byte, out *core.Out) {
	waiting := all.byKey[string(key.Data())]
	if len(waiting) == 0 {
		return
	}
	value, isHeld := keystate.HeadOf(state).Value, keystate.HoldIn(state) != nil
	var told, remaining []listener
	for _, l := range waiting {
		switch {
		case l.question.Deadline <= now.Mono:
		case l.isNews(&value, isHeld):
			told = append(told, l)
		default:
			remaining = append(remaining, l)
		}
	}
	for _, l := range told {
		ahead := countFunc(told, func(other listener) bool { return l.Rivals != 0 && other.Rivals == l.Rivals && other.since < l.since })
		all.m.reply(now, &l.question, &core.ListenReply{Ahead: ahead}, 0, out)
	}
	all.count -= len(waiting) - len(remaining)
	if all.byKey[string(key.Data())] = remaining; remaining == nil {
		delete(all.byKey, string(key.Data()))
	}
}

// wake removes the listeners of the keys that nobody listens to any more.
func (all *listeners) wake(now core.Now, _ *core.Out) {
	maps.DeleteFunc(all.byKey, func(_ string, waiting []listener) bool {
		isUsed := slices.ContainsFunc(waiting, func(l listener) bool { return l.question.Deadline > now.Mono })
		if !isUsed {
			all.count -= len(waiting)
		}
		return !isUsed
	})
	if all.count == 0 {
		all.m.end(&all.ticket)
		return
	}
	all.m.wakeAt(&all.ticket, now.Mono+listenerSweep)
}

func (*listeners) deliver(core.Now, *core.Envelope, *core.Out)    {}
func (*listeners) sendFailed(core.Now, *core.Envelope, *core.Out) {}
