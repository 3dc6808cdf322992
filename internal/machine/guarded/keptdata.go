package guarded

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Many rounds keep the data of their key: they change its expiry, renew a lock, or only store a failed condition. Their messages name
// the version that has this data instead of containing it. One version never has two different values, so the receiver can take the
// data from its own record.

// alwaysSentBytes is the size up to which data is sent even if the receiver has it, because the version takes 10 bytes too.
const alwaysSentBytes = 32

// smallDataBytes returns alwaysSentBytes, or 1 in tests whose values are tiny.
func (m *Machine) smallDataBytes() int {
	if m.config.SmallBytes < alwaysSentBytes {
		return 1
	}
	return alwaysSentBytes
}

// mayKeepDataInWrites reports whether all members can complete a write or a new version that lacks its data.
func (m *Machine) mayKeepDataInWrites() bool {
	// A node with release 0.10 would store the first byte of a forwarded write as the whole value.
	return m.view.Agreed >= core.FormatKeptData
}

// withoutKeptData returns the write of a message for its proposer. It lacks its data if the version that it replaces has the same data.
func (r *request) withoutKeptData(now core.Now, q *core.Propose, out *core.Out) *clientop.GuardedWrite {
	m, w, replaced := r.m, q.Write, q.ReplacedVersion()
	if replaced == 0 || len(w.Value.Data) <= m.smallDataBytes() || !m.mayKeepDataInWrites() {
		return w
	}
	own, _ := m.guess(now, r.key, out)
	if own.Version != replaced {
		// This node has missed a write. The client may want the older data back, and the proposer would keep the newer data.
		return w
	}
	if !bytes.Equal(own.Data, w.Value.Data) {
		return w
	}
	short := *w
	short.Value = w.Value.Within(m.smallDataBytes())
	return &short
}

// keptVersion returns the version that was found if the next state has its data, and the peers probably have it too. Otherwise it
// returns 0.
func (r *rounds) keptVersion() uint64 {
	next := &r.next.Value
	if len(next.Data) <= r.m.smallDataBytes() || r.isRepeat() {
		return 0
	}
	// A read or background work needs a round because an owner may lack the value.
	if slices.ContainsFunc(r.running, func(p *proposal) bool { return p.isBackground() || p.onlyReads() }) {
		return 0
	}
	found := keystate.ValueOf(r.found.State)
	if found.Version == next.Version || r.m.mayKeepDataInWrites() && bytes.Equal(found.Data, next.Data) {
		return found.Version
	}
	return 0
}

// keepingData returns an Accept that leaves out the data of the next state, because a version has the same data.
func (r *rounds) keepingData(whole *core.Accept, version uint64) *core.Accept {
	q := r.withoutData(whole)
	q.KeepsData = true
	if version != r.next.Value.Version {
		q.DataVersion = version
	}
	if r.m.mayKeepDataInWrites() && r.next.HoldKeepsData() {
		q.State = q.State[:len(q.State)-len(r.next.Value.Data)]
		q.KeepsHeldData = true
	}
	return q
}

// keptData returns the data that an Accept with KeepsData has left out, and whether this node's record own has it.
func keptData(q *core.Accept, own *keystate.Record) (data []byte, ok bool) {
	version := q.DataVersion
	if version == 0 {
		version = keystate.HeadOf(q.State).Value.Version
	}
	stored := keystate.ValueOf(own.State)
	if !stored.Exists() || stored.Version != version {
		// This owner has missed the latest write. Its older data would be stored with the version of that write.
		return nil, false
	}
	if q.KeepsHeldData {
		return slices.Concat(stored.Data, stored.Data), true
	}
	return stored.Data, true
}

// sendsDataAfter reports whether an owner has refused the present round for its missing data, and then asks it again with the data.
func (r *rounds) sendsDataAfter(now core.Now, v *voter, a *core.Refused, out *core.Out) bool {
	if a.Why != core.RefusedInvalid || !v.lacksData {
		return false
	}
	// The other owners may decide the round alone. This owner would then refuse each later change of the expiry too, and the value
	// would have only two copies until catch-up finds it.
	v.lacksData = false
	r.m.askVoter(now, &r.ticket, &r.poll, v, r.acceptFor(v), out)
	return true
}
