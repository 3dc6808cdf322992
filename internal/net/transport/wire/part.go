package wire

import (
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// Part is a part of a large message, which is a batch with one envelope. Package transport
// splits and joins messages.
type Part struct {
	From    id.Node
	Message uint64 // unique among the messages of From
	Size    int    // of the whole message, in bytes; 0 if the sender has cancelled it
	Offset  int    // position of Data in the message
	Data    []byte
}

// Last reports whether p is the last part of its message.
func (p *Part) Last() bool { return p.Size > 0 && p.Offset+len(p.Data) == p.Size }

// PartAnswer is the receiver's answer to a part.
type PartAnswer struct {
	Message uint64
	Refused bool // the receiver has dropped the message
}

// Hello is the first message of a node on a new connection.
type Hello struct {
	Node   id.Node
	Format core.Format // newest format that the node reads
}

// EncodeHello returns the hello of a node.
func EncodeHello(self id.Node) []byte {
	return marshalBatch(&peerpb.Batch{From: string(self), Format: uint32(core.FormatNewest)}, makeBytes)
}

// DecodeHello decodes a hello, which must be from one of the senders. nil means any.
func DecodeHello(b []byte, senders certs.Nodes) (Hello, error) {
	d := Decoder{Senders: senders}
	if err := d.batch(b); err != nil {
		return Hello{}, err
	}
	var batch peerpb.Batch
	if err := batch.UnmarshalVT(b); err != nil {
		return Hello{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return Hello{Node: d.from, Format: core.Format(batch.Format)}, nil
}

// EncodePart encodes the message with p into memory from alloc.
func EncodePart(p *Part, alloc func(size int) []byte) []byte { return marshalBatch(batchOf(p), alloc) }

// EncodePartJSON returns the message with p as JSON.
func EncodePartJSON(p *Part) ([]byte, error) { return protojson.Marshal(batchOf(p)) }

func batchOf(p *Part) *peerpb.Batch {
	return &peerpb.Batch{From: string(p.From), Part: &peerpb.Part{
		Message: p.Message, Size: uint64(p.Size), Offset: uint64(p.Offset), Data: p.Data,
	}}
}

// EncodeAnswer encodes the answer to a part.
func EncodeAnswer(a PartAnswer) []byte {
	return marshalBatch(&peerpb.Batch{Answer: &peerpb.PartAnswer{Message: a.Message, Refused: a.Refused}}, makeBytes)
}

// maxAnswerBytes limits the answer to a part. It has space for fields of later releases.
const maxAnswerBytes = 1 << 10

// DecodeAnswer decodes the answer to a part.
func DecodeAnswer(b []byte) (PartAnswer, error) {
	if len(b) > maxAnswerBytes {
		return PartAnswer{}, fmt.Errorf("%w: the answer to a part has %d bytes; the limit is %d", ErrInvalid, len(b), maxAnswerBytes)
	}
	var batch peerpb.Batch
	if err := batch.UnmarshalVT(b); err != nil {
		return PartAnswer{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if batch.Answer == nil {
		return PartAnswer{}, fmt.Errorf("%w: the message has no answer to a part", ErrInvalid)
	}
	return PartAnswer{Message: batch.Answer.Message, Refused: batch.Answer.Refused}, nil
}

func marshalBatch(batch *peerpb.Batch, alloc func(size int) []byte) []byte {
	b := alloc(batch.SizeVT())
	if _, err := batch.MarshalToSizedBufferVT(b); err != nil {
		panic(fmt.Sprintf("wire: the message does not fit into the %d bytes of its computed size: %v", len(b), err))
	}
	return b
}

func makeBytes(size int) []byte { return make([]byte, size) }

// partOf decodes a part. Its data is a slice of b.
func partOf(from id.Node, b []byte) (*Part, error) {
	out := &Part{From: from}
	for len(b) > 0 {
		f, rest, err := next(b)
		if err != nil {
			return nil, err
		}
		switch int32(f.num) {
		case partMessage:
			out.Message = f.number
		case partSize:
			out.Size = int(min(f.number, math.MaxInt32))
		case partOffset:
			out.Offset = int(min(f.number, math.MaxInt32))
		case partData:
			out.Data = f.bytes
		}
		b = rest
	}
	switch {
	case out.Size == 0 && out.Offset == 0 && len(out.Data) == 0: // cancelled by the sender
		return out, nil
	case len(out.Data) == 0:
		return nil, errors.New("a part has no data")
	case out.Offset > out.Size-len(out.Data):
		return nil, fmt.Errorf("a part has the bytes %d to %d of a message with only %d", out.Offset, out.Offset+len(out.Data), out.Size)
	}
	return out, nil
}
