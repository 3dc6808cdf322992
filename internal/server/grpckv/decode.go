package grpckv

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
)

// decoder decodes messages of requests. It reuses its memory. The result refers to the
// memory of the message. The generated code would allocate about five times for each
// request. A small message could also make it allocate hundreds of times the message's
// size, before the number of requests is checked. The zero value is ready to use, by one
// goroutine at a time.
type decoder struct {
	requests []*dynamov1.Request
	slots    []*decoded
	entries  int // names and changes in the latest message; see maxEntries

	authorization string // of the latest message; empty if it has none
}

// decoded has the structs of one request, which are reused.
type decoded struct {
	request  dynamov1.Request
	get      dynamov1.GetRequest
	getOf    dynamov1.Request_Get
	put      dynamov1.PutRequest
	putOf    dynamov1.Request_Put
	endingOf dynamov1.Request_EndingPut
	delete   dynamov1.DeleteRequest
	deleteOf dynamov1.Request_Delete
}

func newDecoded() *decoded {
	s := new(decoded)
	s.getOf.Get, s.putOf.Put, s.endingOf.EndingPut, s.deleteOf.Delete = &s.get, &s.put, &s.put, &s.delete
	return s
}

// decode decodes a Requests message. The result is valid until clear, and only while the
// message is unchanged.
func (d *decoder) decode(message []byte) ([]*dynamov1.Request, error) {
	r := fields{rest: message}
	d.authorization, d.entries = "", 0
	for r.next() {
		if r.number == 2 {
			d.authorization = string(r.bytes())
		}
		if r.number != 1 {
			continue
		}
		one := r.bytes()
		n := len(d.requests)
		if n == maxRequests {
			return nil, fmt.Errorf("the message has more than %d requests", maxRequests)
		}
		if n == len(d.slots) {
			d.slots = append(d.slots, newDecoded())
		}
		if err := d.slots[n].decode(one, &d.entries); err != nil {
			return nil, err
		}
		d.requests = append(d.requests, &d.slots[n].request)
	}
	return d.requests, r.err
}

// clear releases the latest message.
func (d *decoder) clear() {
	for i := range d.slots {
		s := d.slots[i]
		if i > len(d.requests) { // a failed decode has used one more slot
			break
		}
		s.request.Id, s.request.Timeout, s.request.Op = 0, 0, nil
		s.request.Traceparent, s.request.RequestId, s.request.BeginBy, s.request.Repeat = "", "", 0, 0
		s.clearOps()
	}
	clear(d.requests)
	d.requests = d.requests[:0]
	if len(d.slots) > keepDecoded {
		d.slots = slices.Clone(d.slots[:keepDecoded])
	}
}

// clearOps resets the structs of all operations.
func (s *decoded) clearOps() {
	s.get.Key, s.get.R, s.get.Quorum, s.get.BlockingRepair, s.get.Seen = nil, 0, 0, false, nil
	s.put.Key, s.put.Value, s.put.Context, s.put.Overwrite = nil, nil, nil, false
	s.put.W, s.put.Quorum, s.put.WriteId, s.put.Ttl, s.put.Expires = 0, 0, nil, 0, 0
	s.delete.Key, s.delete.Context, s.delete.Overwrite = nil, nil, false
	s.delete.W, s.delete.Quorum, s.delete.WriteId = 0, 0, nil
}

// decode decodes one request. As in protobuf, the last of several operations counts, and
// the fields of an operation that occurs several times are merged.
func (s *decoded) decode(b []byte, entries *int) error {
	r := fields{rest: b}
	for r.next() {
		switch r.number {
		case 1:
			s.request.Id = r.varint()
		case 2:
			s.request.Timeout = r.varint()
		case 3:
			if s.request.Op != &s.getOf {
				s.clearOps()
				s.request.Op = &s.getOf
			}
			r.fail(decodeGet(&s.get, r.bytes()))
		case 4:
			if s.request.Op != &s.putOf {
				s.clearOps()
				s.request.Op = &s.putOf
			}
			r.fail(decodePut(&s.put, r.bytes()))
		case 5:
			if s.request.Op != &s.deleteOf {
				s.clearOps()
				s.request.Op = &s.deleteOf
			}
			r.fail(decodeDelete(&s.delete, r.bytes()))
		case 6:
			s.request.Traceparent = string(r.bytes())
		case 7:
			s.request.RequestId = string(r.bytes())
		case 8:
			keys, ok := s.request.Op.(*dynamov1.Request_Keys)
			if !ok { // these requests are rare, so they need no memory in each slot
				keys = &dynamov1.Request_Keys{Keys: new(dynamov1.KeysRequest)}
				s.request.Op = keys
			}
			r.fail(decodeKeys(keys.Keys, r.bytes()))
		case 9:
			if s.request.Op != &s.endingOf {
				s.clearOps()
				s.request.Op = &s.endingOf
			}
			r.fail(decodePut(&s.put, r.bytes()))
		case 10:
			op, ok := s.request.Op.(*dynamov1.Request_Fields)
			if !ok {
				op = &dynamov1.Request_Fields{Fields: new(dynamov1.FieldsRequest)}
				s.request.Op = op
			}
			r.fail(decodeFields(op.Fields, r.bytes(), entries))
		case 11:
			op, ok := s.request.Op.(*dynamov1.Request_Update)
			if !ok {
				op = &dynamov1.Request_Update{Update: new(dynamov1.UpdateRequest)}
				s.request.Op = op
			}
			r.fail(decodeUpdate(op.Update, r.bytes(), entries))
		case 12:
			s.request.BeginBy = int64(r.varint())
		case 13:
			s.request.Repeat = dynamov1.RepeatKind(r.varint())
		}
	}
	return r.err
}

func decodeGet(m *dynamov1.GetRequest, b []byte) error {
	r := fields{rest: b}
	for r.next() {
		switch r.number {
		case 1:
			m.Key = r.bytes()
		case 2:
			m.R = uint32(r.varint())
		case 3:
			m.Quorum = dynamov1.QuorumKind(r.varint())
		case 4:
			m.BlockingRepair = r.varint() != 0
		case 5:
			m.Seen = r.bytes()
		}
	}
	return r.err
}

func decodeKeys(m *dynamov1.KeysRequest, b []byte) error {
	r := fields{rest: b}
	for r.next() {
		switch r.number {
		case 1:
			m.Prefix = r.bytes()
		case 2:
			m.Limit = uint32(r.varint())
		case 3:
			m.Cursor = r.bytes()
		case 4:
			m.R = uint32(r.varint())
		case 5:
			m.Quorum = dynamov1.QuorumKind(r.varint())
		}
	}
	return r.err
}

func decodePut(m *dynamov1.PutRequest, b []byte) error {
	return writeFields{&m.Key, &m.Context, &m.WriteId, &m.Overwrite, &m.W, &m.Quorum, m}.decode(b)
}

func decodeDelete(m *dynamov1.DeleteRequest, b []byte) error {
	return writeFields{&m.Key, &m.Context, &m.WriteId, &m.Overwrite, &m.W, &m.Quorum, nil}.decode(b)
}

// writeFields has the fields of a put or a delete. They have the same numbers in both.
type writeFields struct {
	key, context, writeID *[]byte
	overwrite             *bool
	w                     *uint32
	quorum                *dynamov1.QuorumKind
	put                   *dynamov1.PutRequest // for the fields that a delete does not have; nil for a delete
}

func (m writeFields) decode(b []byte) error {
	r := fields{rest: b}
	for r.next() {
		switch r.number {
		case 1:
			*m.key = r.bytes()
		case 3:
			*m.context = r.bytes()
		case 4:
			*m.overwrite = r.varint() != 0
		case 5:
			*m.w = uint32(r.varint())
		case 6:
			*m.quorum = dynamov1.QuorumKind(r.varint())
		case 7:
			*m.writeID = r.bytes()
		}
		if m.put == nil {
			continue
		}
		switch r.number {
		case 2:
			m.put.Value = r.bytes()
		case 8:
			m.put.Ttl = r.varint()
		case 9:
			m.put.Expires = int64(r.fixed64())
		}
	}
	return r.err
}

// fields iterates over the fields of a message. The caller may skip any of them.
type fields struct {
	rest   []byte
	number int
	kind   protowire.Type
	value  []byte // encoded, including its length prefix if it has one
	err    error
}

// next moves to the next field. It returns false at the end of the message, or if err is
// set.
func (f *fields) next() bool {
	if f.err != nil || len(f.rest) == 0 {
		return false
	}
	number, kind, tag := protowire.ConsumeTag(f.rest)
	if tag < 0 {
		f.err = protowire.ParseError(tag)
		return false
	}
	size := protowire.ConsumeFieldValue(number, kind, f.rest[tag:])
	if size < 0 {
		f.err = protowire.ParseError(size)
		return false
	}
	f.number, f.kind, f.value = int(number), kind, f.rest[tag:tag+size]
	f.rest = f.rest[tag+size:]
	return true
}

// bytes returns the value of a bytes field. It refers to the memory of the message.
func (f *fields) bytes() []byte {
	if f.kind != protowire.BytesType {
		f.fail(fmt.Errorf("field %d has the wire type %d; it must be %d (bytes)", f.number, f.kind, protowire.BytesType))
		return nil
	}
	b, _ := protowire.ConsumeBytes(f.value) // next has checked the value
	return slices.Clip(b)
}

// varint returns the value of an integer field.
func (f *fields) varint() uint64 {
	if f.kind != protowire.VarintType {
		f.fail(fmt.Errorf("field %d has the wire type %d; it must be %d (varint)", f.number, f.kind, protowire.VarintType))
		return 0
	}
	v, _ := protowire.ConsumeVarint(f.value) // next has checked the value
	return v
}

// fixed64 returns the value of an integer field with a fixed size.
func (f *fields) fixed64() uint64 {
	if f.kind != protowire.Fixed64Type {
		f.fail(fmt.Errorf("field %d has the wire type %d; it must be %d (64 bits)", f.number, f.kind, protowire.Fixed64Type))
		return 0
	}
	v, _ := protowire.ConsumeFixed64(f.value) // next has checked the value
	return v
}

// fail sets err, unless it is set already.
func (f *fields) fail(err error) {
	if f.err == nil {
		f.err = err
	}
}
