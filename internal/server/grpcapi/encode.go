package grpcapi

import (
	"fmt"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// encoder encodes messages of replies. It reuses its memory, so that a reply needs few
// allocations. The zero value is ready to use, by one goroutine at a time.
type encoder struct {
	replies dynamov1.Replies
	slots   []*slot
	shown   []rules.Shown // values of the latest read
	scratch []byte        // memory for the contexts and clocks of the current message
	// overloaded has the replies to rejected requests.
	overloaded *refusals
}

// refusals has the reply to an overloaded request, for each operation. All such replies are
// equal.
type refusals [clientop.Ops]dynamov1.Reply_Failure

func newRefusals() *refusals {
	var r refusals
	for op := range r {
		r[op].Failure = &failed(clientop.Op(op), overloaded()).Failure
	}
	return &r
}

// slot has the structs of one reply, which are reused.
type slot struct {
	reply     dynamov1.Reply
	got       dynamov1.GetReply
	gotOf     dynamov1.Reply_Got
	value     dynamov1.Value // for the first value; most replies have only one
	written   dynamov1.WriteReply
	writtenOf dynamov1.Reply_Written
}

func newSlot() *slot {
	s := new(slot)
	s.gotOf.Got, s.writtenOf.Written = &s.got, &s.written
	return s
}

// add adds the reply to a call to the next message.
func (e *encoder) add(c *call) {
	s := e.slot(c.id)
	switch {
	case c.failure != nil:
		s.reply.Result = &dynamov1.Reply_Failure{Failure: &c.failure.Failure}
	case c.page != nil:
		s.reply.Result = c.page.Result
	case c.request.Options.OnlyExpiry:
		s.reply.Result = &dynamov1.Reply_Expiry{Expiry: expiryOf(&c.request, c.result)}
	case c.request.Increment != nil:
		s.reply.Result = &dynamov1.Reply_Updated{Updated: incrementedOf(&c.request, c.result)}
	case c.request.Op == clientop.OpUpdate:
		s.reply.Result = &dynamov1.Reply_Updated{Updated: updatedOf(&c.request, c.result)}
	case c.request.Op == clientop.OpGuardedGet:
		s.reply.Result = &dynamov1.Reply_GuardedGot{GuardedGot: guardedGotOf(&c.request, c.result)}
	case c.request.Op == clientop.OpGuardedWrite:
		s.reply.Result = &dynamov1.Reply_GuardedWritten{GuardedWritten: guardedWrittenOf(&c.request, c.result)}
	case c.request.Options.Typed:
		s.reply.Result = &dynamov1.Reply_Fields{Fields: fieldsOf(&c.request, &c.result, c.fields)}
	case c.request.Op == clientop.OpGet:
		e.gotInto(s, &c.request, c.result)
		s.got.Tag, s.reply.Result = tagFor(c.wait, &c.result), &s.gotOf
	default:
		e.writtenInto(s, &c.request, c.result)
		s.reply.Result = &s.writtenOf
	}
}

// addRejection adds the reply to a rejected request to the next message.
func (e *encoder) addRejection(r rejection) { e.slot(r.id).reply.Result = &e.overloaded[r.op] }

// slot returns the slot for the next reply of the message, without a result.
func (e *encoder) slot(id uint64) *slot {
	n := len(e.replies.Replies)
	if n == len(e.slots) {
		e.slots = append(e.slots, newSlot())
	}
	s := e.slots[n]
	s.reply.Id = id
	e.replies.Replies = append(e.replies.Replies, &s.reply)
	return s
}

// encode writes the message into memory from alloc and starts a new message.
func (e *encoder) encode(alloc func(size int) []byte) {
	b := alloc(e.replies.SizeVT())
	if _, err := e.replies.MarshalToSizedBufferVT(b); err != nil {
		panic(fmt.Sprintf("grpcapi: the replies do not fit into the %d bytes of their computed size: %v", len(b), err))
	}
	for _, s := range e.slots[:len(e.replies.Replies)] { // releases the values
		s.reply.Result = nil
		clear(s.got.Values)
		s.got.Values, s.got.Context = s.got.Values[:0], nil
		s.value.Data, s.value.Clock = nil, nil
		s.written.Context = nil
	}
	clear(e.replies.Replies)
	e.replies.Replies, e.replies.Leaving = e.replies.Replies[:0], false
	clear(e.shown)
	if cap(e.scratch) > keepScratch {
		e.scratch = nil
	}
	e.scratch = e.scratch[:0]
}

// gotOf returns the reply to a unary Get call.
func gotOf(q *clientop.Request, r clientop.Result) *dynamov1.GetReply {
	s := newSlot()
	new(encoder).gotInto(s, q, r)
	return &s.got
}

func (e *encoder) gotInto(s *slot, q *clientop.Request, r clientop.Result) {
	e.shown = rules.Show(e.shown[:0], r.Set)
	for i, v := range e.shown {
		value := &s.value
		if i > 0 {
			value = new(dynamov1.Value)
		}
		value.Data, value.Clock = v.Data, e.appendScratch(v.Clock.AppendBinary)
		value.Timestamp, value.Expires = v.Timestamp, v.Expires
		s.got.Values = append(s.got.Values, value)
	}
	s.got.Context = e.context(q, r)
	s.got.Replicas, s.got.Fallbacks, s.got.Required = uint32(r.Acknowledged), uint32(r.Fallbacks), uint32(r.Required)
}

// writtenOf returns the reply to a unary Put or Delete call.
func writtenOf(q *clientop.Request, r clientop.Result) *dynamov1.WriteReply {
	s := newSlot()
	new(encoder).writtenInto(s, q, r)
	return &s.written
}

func (e *encoder) writtenInto(s *slot, q *clientop.Request, r clientop.Result) {
	s.written.Context = e.context(q, r)
	s.written.Replicas, s.written.Hinted = uint32(r.Acknowledged), uint32(r.Fallbacks)
	s.written.Required = uint32(r.Required)
}

// context returns the encoded context of a result, or nil if it is empty. A client cannot make that of a row itself.
func (e *encoder) context(q *clientop.Request, r clientop.Result) []byte {
	if r.Context.IsEmpty() && !q.Key.IsRow() {
		return nil
	}
	return e.appendScratch(rules.ContextOf(q, &r).AppendBinary)
}

// appendScratch returns the bytes that appendTo appends. They are in the scratch memory.
func (e *encoder) appendScratch(appendTo func([]byte) []byte) []byte {
	begin := len(e.scratch)
	e.scratch = appendTo(e.scratch)
	return e.scratch[begin:len(e.scratch):len(e.scratch)]
}

// replySize returns the approximate size of the reply to a read: the values, with a clock
// for each. The members of a set and the fields of a map have no clocks.
func replySize(q *clientop.Request, r *clientop.Result) (n int64) {
	if q.Options.OnlyExpiry {
		return 0
	}
	if r.Guarded != nil {
		return int64(len(r.Guarded.Data))
	}
	if !q.Options.Typed {
		n = int64(len(r.Set.Versions) * r.Set.Clock.Len() * entryBytes)
	}
	return n + rules.DataBytes(r.Set)
}
