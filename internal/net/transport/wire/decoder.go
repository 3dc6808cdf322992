package wire

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The field numbers of a batch in peer.proto, and those of an envelope for puts and gets.
const (
	batchFrom         = 1
	batchTo           = 2
	batchCluster      = 3
	batchEnvelopes    = 4
	batchPart         = 6
	batchInstance     = 8
	envelopeApply     = 7
	envelopeApplied   = 8
	envelopeRead      = 9
	envelopeReadReply = 10
	envelopePropose   = 47
	envelopeProposed  = 48
	envelopeAccept    = 51
	envelopeAccepted  = 52
)

// The field numbers of a part.
const (
	partMessage = 1
	partSize    = 2
	partOffset  = 3
	partData    = 4
)

// Decoder decodes batches. It reuses its memory, so that messages for puts and gets only
// need allocations for what is delivered. The zero value is ready to use, by one goroutine
// at a time.
type Decoder struct {
	// Senders are the nodes that may have sent the batches. nil means any.
	Senders certs.Nodes

	from, to  id.Node // of the latest batch
	cluster   uint64
	instance  uint64
	envelopes []encoded
	part      []byte // set instead of envelopes; nil if there is none
	slot      *slot  // nil before the first use
}

// encoded is an encoded envelope of a batch. message is the number of the field with its
// message, if that is a frequent one.
type encoded struct {
	bytes   []byte
	message protowire.Number
}

// Decode passes the envelopes of a message to deliver, one after another. now is Mono. It
// stops at the first malformed envelope and returns an error, but the envelopes before that
// one were delivered. It does not keep references to b.
func (d *Decoder) Decode(now time.Duration, b []byte, deliver func(*core.Envelope)) (Result, error) {
	if len(b) > id.MaxMessageBytes {
		return Result{}, fmt.Errorf("%w: the message has %d bytes; the limit is %d", ErrInvalid, len(b), id.MaxMessageBytes)
	}
	defer d.release()
	if err := d.batch(b); err != nil {
		return Result{}, err
	}
	if d.part == nil {
		return d.deliver(now, deliver)
	}
	part, err := partOf(d.from, d.part)
	if err == nil && len(d.envelopes) > 0 {
		err = errors.New("the message has both envelopes and a part")
	}
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return Result{Part: part}, nil
}

// DecodeJoined is Decode for a message that was joined from parts. now is the time when the
// first part arrived.
func (d *Decoder) DecodeJoined(now time.Duration, b []byte, deliver func(*core.Envelope)) (Result, error) {
	defer d.release()
	if err := d.batch(b); err != nil {
		return Result{}, err
	}
	if d.part != nil {
		return Result{}, fmt.Errorf("%w: a part contains a part", ErrInvalid)
	}
	return d.deliver(now, deliver)
}

// deliver decodes the envelopes of the batch and passes them to deliver.
func (d *Decoder) deliver(now time.Duration, deliver func(*core.Envelope)) (Result, error) {
	var r Result
	for i, p := range d.envelopes {
		e, err := d.envelope(now, p)
		switch {
		case errors.Is(err, errUnknown):
			r.Unknown++
			continue
		case err != nil:
			return r, fmt.Errorf("%w: envelope %d of %d from %s: %w", ErrInvalid, i+1, len(d.envelopes), d.from, err)
		}
		e.From, e.To, e.Cluster, e.Instance = d.from, d.to, d.cluster, d.instance
		deliver(e)
		r.Delivered++
	}
	return r, nil
}

// release releases the batch.
func (d *Decoder) release() {
	clear(d.envelopes)
	d.envelopes, d.part = d.envelopes[:0], nil
	if d.slot != nil {
		d.slot.reset()
	}
}

// batch decodes everything except the envelopes, and counts their repeated fields.
func (d *Decoder) batch(b []byte) error {
	var from, to []byte
	var s scan
	d.cluster, d.instance = 0, 0
	for len(b) > 0 {
		f, rest, err := next(b)
		switch {
		case err != nil:
		case f.num == batchFrom:
			from = f.bytes
		case f.num == batchTo:
			to = f.bytes
		case f.num == batchCluster:
			d.cluster = f.number
		case f.num == batchInstance:
			d.instance = f.number
		case f.num == batchEnvelopes:
			p := encoded{bytes: f.bytes}
			p.message, err = s.envelope(p.bytes)
			d.envelopes = append(d.envelopes, p)
		case f.num == batchPart && f.typ == protowire.BytesType:
			d.part = f.bytes
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		b = rest
	}
	var err error
	if d.from, err = parseName(d.from, from); err != nil {
		return fmt.Errorf("%w: sender: %w", ErrInvalid, err)
	}
	if !d.Senders.Include(d.from) {
		return fmt.Errorf("%w: it is from the node %s, but the certificate of the connection names %s", ErrInvalid, d.from, d.Senders)
	}
	if len(to) == 0 {
		d.to = ""
	} else if d.to, err = parseName(d.to, to); err != nil {
		return fmt.Errorf("%w: receiver: %w", ErrInvalid, err)
	}
	return nil
}

// parseName returns a checked node ID. Usually it is the same as in the latest batch.
func parseName(last id.Node, b []byte) (id.Node, error) {
	if last != "" && string(b) == string(last) {
		return last, nil
	}
	return id.ParseNode(string(b))
}

// envelope decodes an envelope. For frequent messages it reuses its structs.
func (d *Decoder) envelope(now time.Duration, p encoded) (*core.Envelope, error) {
	if d.slot == nil {
		d.slot = newSlot()
	}
	s := d.slot
	s.reset()
	switch int32(p.message) {
	case envelopeApply:
		s.envelope.Message = &s.applyOf
	case envelopeApplied:
		s.envelope.Message = &s.appliedOf
	case envelopeRead:
		s.envelope.Message = &s.readOf
	case envelopeReadReply:
		s.envelope.Message = &s.replyOf
	}
	if isOfRound(p.message) {
		s.round().expect(&s.envelope, p.message)
	}
	if err := s.envelope.UnmarshalVT(p.bytes); err != nil {
		return nil, err
	}
	return envelope(now, &s.envelope)
}
