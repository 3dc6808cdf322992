package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// askOwners sends a question to the voters that are spare. An owner that has forwarded a large write does not get its value back.
func (r *rounds) askOwners(now core.Now, question core.Message, out *core.Out) {
	accept, isAccept := question.(*core.Accept)
	if !isAccept {
		r.m.askSpares(now, &r.ticket, &r.poll, question, out)
		return
	}
	writer := r.writerOfLargeValue()
	for i := range r.voters {
		v, q := &r.voters[i], accept
		if v.answer != spare {
			continue
		}
		if r.step.isShort() {
			q = r.withLimit(q, r.m.contact(v.node))
		}
		if writer != nil && writer.from.From == v.node {
			q = new(*q)
			q.State = q.State[:len(q.State)-len(r.next.Value.Data)]
			q.DataOf, q.DataStart = writer.from.Req, writer.start
		}
		r.m.askVoter(now, &r.ticket, &r.poll, v, q, out)
	}
}

// writerOfLargeValue returns the peer's proposal from which the next state has a large value, or nil.
func (r *rounds) writerOfLargeValue() *proposal {
	data := r.next.Value.Data
	isRepeat := r.tries > 0 || r.short.undecided && !r.step.isShort() // the peer may have refused the round, because its request has ended
	if !isLarge(len(data)) || isRepeat {
		return nil
	}
	for _, p := range r.running {
		if p.from != nil && p.Write != nil && keystate.IsSameMemory(p.Write.Value.Data, data) {
			return p
		}
	}
	return nil
}

// completed returns an Accept with the data that it has left out, and the buffer of its state if this node has one. ok is false if this
// node no longer has the request with that data.
func (m *Machine) completed(q *core.Accept) (_ *core.Accept, _ keystate.Buffer, ok bool) {
	if q.DataOf == 0 {
		return q, m.takeBuffer(q), true
	}
	if q.DataStart != m.config.Start {
		// A request of this process may have the same ID. Its value would be stored under the ballot of another one.
		return q, nil, false
	}
	r, ok := m.tasks[q.DataOf].(*request)
	if !ok || r.key.Compare(q.Key) != 0 {
		return q, nil, false
	}
	buffer := keystate.NewBuffer(q.State, r.Guarded.Write.Value.Data)
	whole := *q
	whole.State = buffer.State()
	return &whole, buffer, true
}

// takeBuffer returns the buffer of a state that this node has proposed, once. Otherwise it returns nil.
func (pr *proposerRole) takeBuffer(q *core.Accept) keystate.Buffer {
	r := pr.rounds[string(q.Key.Data())]
	if r == nil || !r.buffer.Has(q.State) {
		return nil
	}
	buffer := r.buffer
	r.buffer = nil
	return buffer
}
