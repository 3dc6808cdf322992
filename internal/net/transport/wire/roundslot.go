package wire

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// roundSlot is the part of a slot for the four messages of a guarded write.
type roundSlot struct {
	propose    peerpb.Propose
	proposeOf  peerpb.Envelope_Propose
	proposed   peerpb.Proposed
	proposedOf peerpb.Envelope_Proposed
	accept     peerpb.Accept
	acceptOf   peerpb.Envelope_Accept
	accepted   peerpb.Accepted
	acceptedOf peerpb.Envelope_Accepted

	write peerpb.ProposedWrite
	value peerpb.ProposedValue
	guard peerpb.GuardName
	key   [usualKeyBytes]byte // memory for a decoded key, which ParseGuardedKey copies
}

// usualKeyBytes is the length up to which a key is decoded without an allocation.
const usualKeyBytes = 128

// round returns the roundSlot of a slot. A node without guarded keys never allocates it.
func (s *slot) round() *roundSlot {
	if s.ofRound == nil {
		r := new(roundSlot)
		r.proposeOf.Propose = &r.propose
		r.proposedOf.Proposed = &r.proposed
		r.acceptOf.Accept = &r.accept
		r.acceptedOf.Accepted = &r.accepted
		s.ofRound = r
	}
	return s.ofRound
}

// release drops the references to values, which may be large. r may be nil.
func (r *roundSlot) release() {
	if r != nil {
		r.propose.Write, r.propose.Step = nil, nil
		r.accept.State, r.value.Data = nil, nil
	}
}

// expect lets an envelope decode its message into r, if the number of that field is one of the four.
func (r *roundSlot) expect(out *peerpb.Envelope, message protowire.Number) {
	switch int32(message) {
	case envelopePropose:
		r.propose = peerpb.Propose{Key: r.key[:0]}
		out.Message = &r.proposeOf
	case envelopeProposed:
		r.value = peerpb.ProposedValue{}
		r.proposed = peerpb.Proposed{Value: &r.value}
		out.Message = &r.proposedOf
	case envelopeAccept:
		r.guard = peerpb.GuardName{}
		r.accept = peerpb.Accept{Guard: &r.guard, Key: r.key[:0]}
		out.Message = &r.acceptOf
	case envelopeAccepted:
		r.accepted = peerpb.Accepted{}
		out.Message = &r.acceptedOf
	}
}

// isOfRound reports whether a field of an envelope has one of the four messages.
func isOfRound(field protowire.Number) bool {
	return field == envelopePropose || field == envelopeProposed || field == envelopeAccept || field == envelopeAccepted
}

func (r *roundSlot) encodePropose(m *core.Propose) *peerpb.Envelope_Propose {
	r.propose = peerpb.Propose{
		Database: uint32(m.Key.Database()), Key: m.Key.Bytes(), Serial: m.Serial, Open: m.Open,
		Start: m.Start, BeginBy: uint64(m.BeginBy), Step: encodeStep(m.Step), Peeks: m.Peeks, Allowance: uint32(m.Allowance),
	}
	if w := m.Write; w != nil {
		encodeGuardedValue(&r.value, &w.Value)
		r.write = peerpb.ProposedWrite{Condition: peerpb.WriteIf(w.If), Version: w.Version, Value: &r.value, Losses: w.Losses, Above: w.Above}
		r.propose.Write = &r.write
	}
	return &r.proposeOf
}

func (r *roundSlot) encodeProposed(m *core.Proposed) *peerpb.Envelope_Proposed {
	encodeGuardedValue(&r.value, &m.Value)
	r.proposed = peerpb.Proposed{
		Code: peerpb.Code(m.Code), Value: &r.value, Again: m.Again, Start: m.Start, Clock: uint64(m.Clock),
		Delay: uint64(m.Delay), AcceptedWithin: uint64(m.AcceptedWithin),
	}
	return &r.proposedOf
}

func (r *roundSlot) encodeAccept(m *core.Accept) *peerpb.Envelope_Accept {
	r.guard = peerpb.GuardName{Number: m.Guard.Number, Digest: m.Guard.Digest}
	r.accept = peerpb.Accept{
		Guard: &r.guard, Database: uint32(m.Key.Database()), Key: m.Key.Bytes(), Ballot: uint64(m.Ballot), State: m.State,
		Lived: uint64(m.Lived), UsesReserve: m.UsesReserve, First: uint64(m.First), Base: uint64(m.Base), Expired: m.Expired,
		DataOf: uint64(m.DataOf), DataStart: m.DataStart, Start: m.Start, AcceptBy: uint64(m.AcceptBy), KeepsData: m.KeepsData,
		DataVersion: m.DataVersion, KeepsHeldData: m.KeepsHeldData,
	}
	return &r.acceptOf
}

func (r *roundSlot) encodeAccepted(m *core.Accepted) *peerpb.Envelope_Accepted {
	r.accepted = peerpb.Accepted{
		Disk: m.Disk, Granted: m.Granted, Promised: uint64(m.Promised), Lived: uint64(m.Lived), Start: m.Start, Clock: uint64(m.Clock),
	}
	return &r.acceptedOf
}
