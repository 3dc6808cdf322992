package client

import (
	"cmp"
	"fmt"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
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
	s.request.Attempt, s.request.Earlier = 0, r.earlier
	if r.Attempt != 0 {
		s.request.Attempt = uint32(a.number)
	}
	s.request.Counts = true
	s.request.RequestId, s.request.Traceparent = r.RequestID, r.trace
	switch r.Op { // the usual operations need no allocation
	case clientop.OpGet:
		s.get.Key, s.get.R, s.get.Quorum, s.get.BlockingRepair, s.get.Seen = r.key, uint32(r.R), r.quorum(), r.blocks(), r.context
		s.get.Latest, s.get.Wait, s.request.Op = r.Latest, r.waitMessage(), &s.getOf
	case clientop.OpPut:
		s.put.Key, s.put.Value, s.put.Context, s.put.Overwrite = r.key, r.Value, r.context, r.Overwrite
		s.put.W, s.put.Quorum, s.put.WriteId = uint32(r.W), r.quorum(), r.WriteID[:]
		s.put.Ttl, s.put.Expires = uint64(r.Lifetime.TTL), expiresOf(r.Lifetime)
		s.request.Op = &s.putOf
		if r.Lifetime != (contract.Lifetime{}) {
			s.request.Op = &s.endingOf
		}
	case clientop.OpDelete:
		s.delete.Key, s.delete.Context, s.delete.Overwrite = r.key, r.context, r.Overwrite
		s.delete.W, s.delete.Quorum, s.delete.WriteId = uint32(r.W), r.quorum(), r.WriteID[:]
		s.request.Op = &s.deleteOf
	default:
		if r.Op.HasPages() {
			r.setPage(&s.request)
		} else {
			r.setSingle(&s.request)
		}
	}
	if r.Collection != nil && !r.Op.HasPages() {
		asRow(&s.request, *r.Collection)
	}
	e.requests.Requests = append(e.requests.Requests, &s.request)
}

// setSingle sets the operation of a message to a request for a counter, set, map, expiry or guarded key.
func (r *request) setSingle(m *dynamov1.Request) {
	database, ttl, expires := uint32(r.Database), uint64(r.Lifetime.TTL), expiresOf(r.Lifetime)
	switch r.Op {
	case clientop.OpGetFields:
		m.Op = &dynamov1.Request_Fields{Fields: &dynamov1.FieldsRequest{
			Key: r.key, R: uint32(r.R), Quorum: r.quorum(), Names: r.names, BlockingRepair: r.blocks(), Seen: r.context,
			Type: dynamov1.KeyType(r.Type),
		}}
	case clientop.OpUpdate:
		m.Op = &dynamov1.Request_Update{Update: r.update}
		if r.Lifetime != (contract.Lifetime{}) {
			m.Op = &dynamov1.Request_EndingUpdate{EndingUpdate: r.update}
		}
	case clientop.OpHit:
		m.Op = &dynamov1.Request_Hit{Hit: &dynamov1.HitRequest{
			Key: r.key, Number: r.Amount, Window: uint64(r.Window), W: uint32(r.W), Quorum: r.quorum(), WriteId: r.WriteID[:], Seen: r.context,
		}}
	case clientop.OpGetExpiry, clientop.OpGuardedGetExpiry:
		m.Op = &dynamov1.Request_GetExpiry{GetExpiry: &dynamov1.GetExpiryRequest{
			Key: r.key, Database: uint32(r.DatabaseOrNone()), R: uint32(r.R), Quorum: r.quorum(), BlockingRepair: r.blocks(), Seen: r.context,
		}}
	case clientop.OpSetExpiry, clientop.OpGuardedSetExpiry:
		set := &dynamov1.SetExpiryRequest{Key: r.key, Database: uint32(r.DatabaseOrNone()), Ttl: ttl, Expires: expires, W: uint32(r.W), Quorum: r.quorum()}
		if !r.WriteID.IsZero() {
			set.WriteId = r.WriteID[:]
		}
		m.Op = &dynamov1.Request_SetExpiry{SetExpiry: set}
	case clientop.OpGuardedGet:
		m.Op = &dynamov1.Request_GuardedGet{GuardedGet: &dynamov1.GuardedGetRequest{Key: r.key, Database: database, Wait: r.waitMessage()}}
	case clientop.OpGuardedWrite:
		m.Op = &dynamov1.Request_GuardedPut{GuardedPut: &dynamov1.GuardedPutRequest{
			Key: r.key, Database: database, Condition: r.condition(), Value: r.Value, Ttl: ttl, Expires: expires,
		}}
	case clientop.OpGuardedAdd:
		m.Op = &dynamov1.Request_GuardedAdd{GuardedAdd: &dynamov1.GuardedAddRequest{
			Key: r.key, Database: database, Condition: r.condition(), Number: r.Amount, Ttl: ttl, Expires: expires,
		}}
	case clientop.OpGuardedDelete:
		m.Op = &dynamov1.Request_GuardedDelete{GuardedDelete: &dynamov1.GuardedDeleteRequest{Key: r.key, Database: database, Condition: r.condition()}}
	default:
		panic("client: no message for the operation " + r.Op.String())
	}
}

// setPage sets the operation of a message to a request for a page of a list, range or watch.
func (r *request) setPage(m *dynamov1.Request) {
	cursor, replicas, limit := []byte(r.At), uint32(r.R), uint32(min(r.Limit, 1<<30))
	switch r.Op {
	case clientop.OpList, clientop.OpListKeys:
		m.Op = &dynamov1.Request_Keys{Keys: &dynamov1.KeysRequest{
			Prefix: r.key, Cursor: cursor, R: replicas, Quorum: r.quorum(), Values: r.ListsValues(), Latest: r.Latest,
		}}
	case clientop.OpListCollections:
		m.Op = &dynamov1.Request_Collections{Collections: &dynamov1.CollectionsRequest{Prefix: r.key, Cursor: cursor, R: replicas, Quorum: r.quorum()}}
	case clientop.OpGuardedList, clientop.OpGuardedListKeys:
		m.Op = &dynamov1.Request_GuardedKeys{GuardedKeys: &dynamov1.GuardedKeysRequest{
			Prefix: r.key, Cursor: cursor, Database: uint32(r.Database), Values: r.ListsValues(),
		}}
	case clientop.OpRange:
		m.Op = &dynamov1.Request_Range{Range: &dynamov1.RangeRequest{
			Collection: []byte(*r.Collection), From: []byte(r.From), To: []byte(r.To), Prefix: r.key, Reverse: r.Reverse,
			Limit: limit, Cursor: cursor, R: replicas, Quorum: r.quorum(), Latest: r.Latest, ConfirmDeletes: r.ForWrite, W: uint32(r.W),
		}}
	case clientop.OpCount:
		m.Op = &dynamov1.Request_Count{Count: &dynamov1.CollectionRequest{
			Collection: []byte(*r.Collection), From: []byte(r.From), To: []byte(r.To), Prefix: r.key,
			Limit: limit, Cursor: cursor, R: replicas, Quorum: r.quorum(),
		}}
	case clientop.OpWatch:
		m.Op = &dynamov1.Request_Watch{Watch: &dynamov1.WatchRequest{
			Collection: []byte(*r.Collection), Prefix: r.key, Cursor: cursor, Wait: r.Await, R: replicas, Quorum: r.quorum(),
		}}
	default:
		panic("client: no message for the operation " + r.Op.String())
	}
}

// asRow turns the operation of a message into that for a row.
func asRow(m *dynamov1.Request, collection string) {
	row := &dynamov1.RowRequest{Collection: []byte(collection)}
	switch op := m.Op.(type) {
	case *dynamov1.Request_Get:
		row.Op = &dynamov1.RowRequest_Get{Get: op.Get}
	case *dynamov1.Request_Put, *dynamov1.Request_EndingPut:
		row.Op = &dynamov1.RowRequest_Put{Put: cmp.Or(m.GetPut(), m.GetEndingPut())}
	case *dynamov1.Request_Delete:
		row.Op = &dynamov1.RowRequest_Delete{Delete: op.Delete}
	case *dynamov1.Request_Fields:
		row.Op = &dynamov1.RowRequest_Fields{Fields: op.Fields}
	case *dynamov1.Request_Update, *dynamov1.Request_EndingUpdate:
		row.Op = &dynamov1.RowRequest_Update{Update: cmp.Or(m.GetUpdate(), m.GetEndingUpdate())}
	case *dynamov1.Request_GetExpiry:
		row.Op = &dynamov1.RowRequest_GetExpiry{GetExpiry: op.GetExpiry}
	case *dynamov1.Request_SetExpiry:
		row.Op = &dynamov1.RowRequest_SetExpiry{SetExpiry: op.SetExpiry}
	case *dynamov1.Request_Hit:
		row.Op = &dynamov1.RowRequest_Hit{Hit: op.Hit}
	}
	m.Op = &dynamov1.Request_Row{Row: row}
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

// The kinds of quorums, conditions, types and actions have the same numbers in the messages as in the node.

func (r *request) quorum() dynamov1.QuorumKind { return dynamov1.QuorumKind(r.Quorum) }

func (r *request) blocks() bool { return r.Repair == clientop.RepairBlocking }

func (r *request) condition() *dynamov1.Condition {
	return &dynamov1.Condition{Kind: dynamov1.ConditionKind(r.If.Kind), Version: r.If.Version, Losses: r.Losses, ReturnPresent: r.Present}
}

// updateMessage returns the change of a counter, set or map.
func (r *request) updateMessage() *dynamov1.UpdateRequest {
	m := &dynamov1.UpdateRequest{
		Key: r.key, Type: dynamov1.KeyType(r.Update.Type), Changes: make([]*dynamov1.Change, len(r.Update.Changes)),
		W: uint32(r.W), Quorum: r.quorum(), WriteId: r.WriteID[:], Ttl: uint64(r.Lifetime.TTL), Expires: expiresOf(r.Lifetime), Seen: r.context,
	}
	for i, c := range r.Update.Changes {
		m.Changes[i] = &dynamov1.Change{Action: dynamov1.Action(c.Action), Field: c.Field, Value: c.Value, Number: c.Number}
	}
	return m
}

// waitMessage returns the wait of a get as the messages have it, or nil.
func (r *request) waitMessage() *dynamov1.Wait {
	if r.Wait == nil {
		return nil
	}
	return &dynamov1.Wait{Time: uint64(r.Wait.For), Tag: r.Wait.Tag}
}

// expiresOf returns the fixed expiry time of a lifetime in Unix nanoseconds, or 0 if it has none.
func expiresOf(l contract.Lifetime) int64 {
	if l.Expires.IsZero() {
		return 0
	}
	return l.Expires.UnixNano()
}
