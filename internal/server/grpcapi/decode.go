package grpcapi

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
)

// The numbers of the fields that the decoder looks at.
const (
	fieldRequests, fieldAuthorization = 1, 2 // of Requests, as the next one
	fieldCancel                       = 3
	fieldGet, fieldPut                = 3, 4 // of Request, as the next three
	fieldFields, fieldUpdate          = 10, 11
	fieldEndingUpdate, fieldRow       = 18, 21
	fieldNames, fieldChanges          = 4, 3 // of FieldsRequest, and of UpdateRequest
)

// decoder decodes messages of requests with the generated code. It first counts their lists, because a small message
// could make this code allocate hundreds of times its size. It also gives it the structs of earlier gets and puts, which
// saves all allocations except that of a value. The zero value is ready to use, by one goroutine at a time.
type decoder struct {
	requests []*dynamov1.Request
	slots    []*decoded
	entries  int // names and changes in the latest message; see maxEntries

	authorization string   // of the latest message; empty if it has none
	cancelled     []uint64 // IDs in the latest message
}

// decoded has the structs of one request, which are reused.
type decoded struct {
	request dynamov1.Request
	get     dynamov1.Request_Get
	put     dynamov1.Request_Put
}

// decode decodes a Requests message. The requests, and the keys, contexts and write IDs in them, are valid until clear.
// The caller may keep all other parts.
func (d *decoder) decode(message []byte) ([]*dynamov1.Request, error) {
	d.authorization, d.entries, d.cancelled = "", 0, nil
	err := eachField(message, func(number protowire.Number, kind protowire.Type, value []byte) error {
		switch {
		case number == fieldCancel:
			return d.addCancelled(kind, value)
		case number != fieldRequests && number != fieldAuthorization:
			return nil
		case kind != protowire.BytesType:
			return fmt.Errorf("field %d has the wire type %d; it must be %d (bytes)", number, kind, protowire.BytesType)
		case number == fieldAuthorization:
			d.authorization = string(value)
			return nil
		}
		return d.add(value)
	})
	return d.requests, err
}

// addCancelled decodes one ID, or a packed list of them.
func (d *decoder) addCancelled(kind protowire.Type, ids []byte) error {
	if kind != protowire.BytesType && kind != protowire.VarintType {
		return fmt.Errorf("field %d has the wire type %d; it must have varints", fieldCancel, kind)
	}
	for len(ids) > 0 {
		id, size := protowire.ConsumeVarint(ids)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if len(d.cancelled) == maxRequests {
			return fmt.Errorf("the message cancels more than %d requests", maxRequests)
		}
		d.cancelled = append(d.cancelled, id)
		ids = ids[size:]
	}
	return nil
}

// add decodes one request.
func (d *decoder) add(request []byte) error {
	n := len(d.requests)
	if n == maxRequests {
		return fmt.Errorf("the message has more than %d requests", maxRequests)
	}
	if n == len(d.slots) {
		s := new(decoded)
		s.get.Get, s.put.Put = new(dynamov1.GetRequest), new(dynamov1.PutRequest)
		d.slots = append(d.slots, s)
	}
	s := d.slots[n]
	d.requests = append(d.requests, &s.request)
	err := eachField(request, func(number protowire.Number, _ protowire.Type, op []byte) error {
		switch number { //nolint:exhaustive // the generated code reads all other fields
		case fieldGet:
			s.request.Op = &s.get // the generated code fills an operation that is set
		case fieldPut:
			s.request.Op = &s.put
		case fieldFields:
			return d.count(op, fieldNames)
		case fieldUpdate, fieldEndingUpdate:
			return d.count(op, fieldChanges)
		case fieldRow:
			return d.countRow(op)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.request.UnmarshalVT(request)
}

// countRow counts the entries of the lists in a RowRequest, whose operations have the numbers of those in a Request.
func (d *decoder) countRow(request []byte) error {
	return eachField(request, func(number protowire.Number, _ protowire.Type, op []byte) error {
		if number == fieldFields {
			return d.count(op, fieldNames)
		}
		if number == fieldUpdate {
			return d.count(op, fieldChanges)
		}
		return nil
	})
}

// count counts the entries of a list in an operation.
func (d *decoder) count(op []byte, list protowire.Number) error {
	return eachField(op, func(number protowire.Number, _ protowire.Type, _ []byte) error {
		if number == list {
			d.entries++
		}
		if d.entries > maxEntries {
			return fmt.Errorf("the message has more than %d names and changes", maxEntries)
		}
		return nil
	})
}

// clear releases the latest message.
func (d *decoder) clear() {
	for _, s := range d.slots[:len(d.requests)] {
		get, put := s.get.Get, s.put.Put
		s.request = dynamov1.Request{}
		*get = dynamov1.GetRequest{Key: emptied(get.Key), Seen: emptied(get.Seen)}
		*put = dynamov1.PutRequest{Key: emptied(put.Key), Context: emptied(put.Context), WriteId: emptied(put.WriteId)}
	}
	clear(d.requests)
	d.requests = d.requests[:0]
	if len(d.slots) > keepDecoded {
		d.slots = slices.Clone(d.slots[:keepDecoded])
	}
}

// emptied returns the memory of a field for the next request, unless it is large.
func emptied(b []byte) []byte {
	if cap(b) > keepField {
		return nil
	}
	return b[:0]
}

// eachField calls f for each field of a message. value is the encoded number unless the field has bytes.
func eachField(message []byte, f func(number protowire.Number, kind protowire.Type, value []byte) error) error {
	for len(message) > 0 {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return protowire.ParseError(size)
		}
		_, _, tag := protowire.ConsumeTag(message)
		value := message[tag:size]
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		if err := f(number, kind, value); err != nil {
			return err
		}
		message = message[size:]
	}
	return nil
}
