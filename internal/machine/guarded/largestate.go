package guarded

import (
	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// askToAccept asks the voters that are spare to accept the next state. An owner that has forwarded a large write does not get its value
// back, and no peer gets data that the round leaves unchanged.
func (r *rounds) askToAccept(now core.Now, out *core.Out) {
	writer, keptVersion := r.writerOfLargeValue(), r.keptVersion()
	for i := range r.voters {
		v := &r.voters[i]
		if v.answer != spare {
			continue
		}
		q := r.acceptFor(v)
		if writer != nil && writer.from.From == v.node {
			q = r.withoutData(q)
			q.DataOf, q.DataStart = writer.from.Req, writer.start
		} else if keptVersion != 0 && v.node != r.m.config.Self {
			q = r.keepingData(q, keptVersion)
		}
		v.lacksData = len(q.State) < len(r.accept.State)
		r.m.askVoter(now, &r.ticket, &r.poll, v, q, out)
	}
}

// acceptFor returns the present Accept for an owner, with the whole state.
func (r *rounds) acceptFor(v *voter) *core.Accept {
	if r.step.isShort() {
		return r.withLimit(r.accept, r.m.contact(v.node))
	}
	return r.accept
}

// withoutData returns a copy of an Accept whose state lacks its data.
func (r *rounds) withoutData(whole *core.Accept) *core.Accept {
	q := *whole
	q.State = q.State[:len(q.State)-len(r.next.Value.Data)]
	return &q
}

// isRepeat reports whether an earlier try of the round has failed. A peer may have refused it because it lacks the data.
func (r *rounds) isRepeat() bool { return r.tries > 0 || r.short.undecided && !r.step.isShort() }

// writerOfLargeValue returns the peer's proposal from which the next state has a large value, or nil.
func (r *rounds) writerOfLargeValue() *proposal {
	data := r.next.Value.Data
	if !isLarge(len(data)) || r.isRepeat() {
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
// node does not have that data. own is its record.
func (m *Machine) completed(q *core.Accept, own *keystate.Record) (_ *core.Accept, _ keystate.Buffer, ok bool) {
	if q.DataOf == 0 && !q.KeepsData {
		return q, m.takeBuffer(q), true
	}
	data, ok := m.omittedData(q, own)
	if !ok {
		return q, nil, false
	}
	buffer := keystate.NewBuffer(q.State, data)
	whole := *q
	whole.State = buffer.State()
	return &whole, buffer, true
}

// omittedData returns the data that an Accept has left out, and whether this node has it.
func (m *Machine) omittedData(q *core.Accept, own *keystate.Record) (data []byte, ok bool) {
	if q.KeepsData {
		return keptData(q, own)
	}
	if q.DataStart != m.config.Start {
		// A request of this process may have the same ID. Its value would be stored under the ballot of another one.
		return nil, false
	}
	r, ok := m.tasks[q.DataOf].(*request)
	if !ok || r.key.Compare(q.Key) != 0 {
		return nil, false
	}
	return r.Guarded.Write.Value.Data, true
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
