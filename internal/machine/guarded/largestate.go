package guarded

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// askOwners sends a question to the voters that are spare. An owner that has forwarded a large write does not get its value back,
// and no peer gets a value that the round leaves unchanged.
func (r *rounds) askOwners(now core.Now, question core.Message, out *core.Out) {
	accept, isAccept := question.(*core.Accept)
	if !isAccept {
		r.m.askSpares(now, &r.ticket, &r.poll, question, out)
		return
	}
	writer, keepsData := r.writerOfLargeValue(), r.keepsData()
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
		} else if keepsData && v.node != r.m.config.Self {
			q = new(*q)
			q.State = q.State[:len(q.State)-len(r.next.Value.Data)]
			q.KeepsData = true
		}
		r.m.askVoter(now, &r.ticket, &r.poll, v, q, out)
	}
}

// isRepeat reports whether an earlier try of the round has failed. A peer may have refused it because it lacks the data.
func (r *rounds) isRepeat() bool { return r.tries > 0 || r.short.undecided && !r.step.isShort() }

// keepsData reports whether the next state has the value that was found, and the peers probably have it too.
func (r *rounds) keepsData() bool {
	next := &r.next.Value
	if len(next.Data) <= clientop.HeadBytes(r.m.config.SmallBytes) || r.isRepeat() {
		return false
	}
	// A read or background work needs a round because an owner may lack the value.
	repairs := slices.ContainsFunc(r.running, func(p *proposal) bool { return p.isBackground() || p.onlyReads() })
	return !repairs && next.Version == keystate.HeadOf(r.found.State).Value.Version
}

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
		// This owner may have missed the latest write. Its older data would be stored with the version of that write.
		stored := valueIn(own.State)
		return stored.Data, stored.Exists() && stored.Version == keystate.HeadOf(q.State).Value.Version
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
