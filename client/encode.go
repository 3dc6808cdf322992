package client

import (
	"fmt"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// encoder encodes messages of requests. It reuses its memory. The zero value is ready to
// use, by one goroutine at a time.
type encoder struct {
	requests dynamov1.Requests
	slots    []*slot
}

// slot has the structs of one request, which are reused.
type slot struct {
	request  dynamov1.Request
	get      dynamov1.GetRequest
	getOf    dynamov1.Request_Get
	put      dynamov1.PutRequest
	putOf    dynamov1.Request_Put
	endingOf dynamov1.Request_EndingPut
	delete   dynamov1.DeleteRequest
	deleteOf dynamov1.Request_Delete
}

func newSlot() *slot {
	s := new(slot)
	s.getOf.Get, s.putOf.Put, s.endingOf.EndingPut, s.deleteOf.Delete = &s.get, &s.put, &s.put, &s.delete
	return s
}

// add adds an attempt to the next message. beginBy is a time of the node's clock, or 0.
func (e *encoder) add(id uint64, a *attempt, beginBy time.Duration) {
	r := a.request
	n := len(e.requests.Requests)
	if n == len(e.slots) {
		e.slots = append(e.slots, newSlot())
	}
	s := e.slots[n]
	s.request.Id, s.request.Timeout = id, uint64(a.timeout)
	s.request.BeginBy, s.request.Repeat = int64(beginBy), a.repeat
	s.request.RequestId, s.request.Traceparent = r.RequestID, r.trace
	switch r.op {
	case opGet:
		s.get.Key, s.get.R, s.get.Quorum, s.get.BlockingRepair, s.get.Seen = r.key, r.R, r.quorum(), r.Blocking, r.context
		s.get.Latest, s.get.Wait, s.request.Op = r.Latest, r.waitMessage(), &s.getOf
	case opPut:
		s.put.Key, s.put.Value, s.put.Context, s.put.Overwrite = r.key, r.value, r.context, r.Overwrite
		s.put.W, s.put.Quorum, s.put.WriteId = r.W, r.quorum(), r.WriteID[:]
		s.put.Ttl, s.put.Expires = uint64(r.Lifetime.TTL), expiresOf(r.Lifetime)
		s.request.Op = &s.putOf
		if r.Lifetime != (contract.Lifetime{}) {
			s.request.Op = &s.endingOf
		}
	case opDelete:
		s.delete.Key, s.delete.Context, s.delete.Overwrite = r.key, r.context, r.Overwrite
		s.delete.W, s.delete.Quorum, s.delete.WriteId = r.W, r.quorum(), r.WriteID[:]
		s.request.Op = &s.deleteOf
	case opList: // rare, so it needs no memory in each slot
		s.request.Op = &dynamov1.Request_Keys{Keys: &dynamov1.KeysRequest{
			Prefix: r.key, Cursor: []byte(r.page), R: r.R, Quorum: r.quorum(), Values: r.values, Latest: r.Latest,
		}}
	case opCollections:
		s.request.Op = &dynamov1.Request_Collections{Collections: &dynamov1.CollectionsRequest{
			Prefix: r.key, Cursor: []byte(r.page), R: r.R, Quorum: r.quorum(),
		}}
	case opFields:
		s.request.Op = &dynamov1.Request_Fields{Fields: &dynamov1.FieldsRequest{
			Key: r.key, R: r.R, Quorum: r.quorum(), Names: r.names, BlockingRepair: r.Blocking, Seen: r.context,
		}}
	case opUpdate:
		s.request.Op = &dynamov1.Request_Update{Update: r.update}
		if r.Lifetime != (contract.Lifetime{}) {
			s.request.Op = &dynamov1.Request_EndingUpdate{EndingUpdate: r.update}
		}
	case opGetExpiry, opSetExpiry, opGuardedGetExpiry, opGuardedSetExpiry:
		r.setExpiry(&s.request)
	case opGuardedGet, opGuardedPut, opGuardedDelete, opGuardedList:
		r.setGuarded(&s.request)
	case opRange, opWatch:
		s.request.Op = r.rows.Op
	}
	if r.Collection != nil {
		asRow(&s.request, *r.Collection)
	}
	e.requests.Requests = append(e.requests.Requests, &s.request)
}

// encode writes the message into memory from alloc and starts a new message.
func (e *encoder) encode(alloc func(size int) []byte) {
	b := alloc(e.requests.SizeVT())
	if _, err := e.requests.MarshalToSizedBufferVT(b); err != nil {
		panic(fmt.Sprintf("client: the requests do not fit into the %d bytes of their computed size: %v", len(b), err))
	}
	for _, s := range e.slots[:len(e.requests.Requests)] { // releases keys and values
		s.request.Op, s.request.RequestId, s.request.Traceparent = nil, "", ""
		s.get.Key, s.get.Seen = nil, nil
		s.put.Key, s.put.Value, s.put.Context, s.put.WriteId = nil, nil, nil, nil
		s.delete.Key, s.delete.Context, s.delete.WriteId = nil, nil, nil
	}
	clear(e.requests.Requests)
	e.requests.Requests = e.requests.Requests[:0]
}

// expiresOf returns the fixed expiry time of a lifetime in Unix nanoseconds, or 0 if it has none.
func expiresOf(l contract.Lifetime) int64 {
	if l.Expires.IsZero() {
		return 0
	}
	return l.Expires.UnixNano()
}
