package grpcapi

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// Fields handles a unary call.
func (s *Service) Fields(ctx context.Context, m *dynamov1.FieldsRequest) (*dynamov1.FieldsReply, error) {
	var q clientop.Request
	reply := func(q *clientop.Request, r clientop.Result) *dynamov1.FieldsReply {
		return fieldsOf(q, &r, wantedBy(m))
	}
	return unary(ctx, s, &q, s.parseFields(&q, m), reply)
}

// Update handles a unary call.
func (s *Service) Update(ctx context.Context, m *dynamov1.UpdateRequest) (*dynamov1.UpdateReply, error) {
	var q clientop.Request
	return unary(ctx, s, &q, s.parseUpdate(&q, m), updatedOf)
}

func (s *Service) parseFields(q *clientop.Request, m *dynamov1.FieldsRequest) error {
	q.Options.Typed, q.Names = true, types.NamesOf(m.Names...)
	return s.parseRead(q, m)
}

func (s *Service) parseUpdate(q *clientop.Request, m *dynamov1.UpdateRequest) error {
	q.Op, q.Options.W = clientop.OpUpdate, int(m.W)
	if err := cmp.Or(parseKey(q, m), parseWriteID(q, m.WriteId), parseLifetime(q, m.Ttl, m.Expires)); err != nil {
		return err
	}
	// Check refuses an unknown type or action, which becomes 0.
	u := types.Update{Type: known(m.Type, types.MaxType), Changes: make([]types.Change, len(m.Changes))}
	for i, c := range m.Changes {
		u.Changes[i] = types.Change{Action: known(c.GetAction(), types.Remove), Field: c.GetField(), Value: c.GetValue(), Number: c.GetNumber()}
	}
	if err := u.Check(); err != nil {
		return rules.Invalidf("%v", err)
	}
	q.Update = &u
	return cmp.Or(parseContext(q, m.Seen), s.Limits.Check(q))
}

// fieldsWanted is the part of a FieldsRequest that its reply depends on.
type fieldsWanted struct {
	typ   dynamov1.KeyType
	names [][]byte
}

// wantedBy returns what a request wants. m may be nil.
func wantedBy(m *dynamov1.FieldsRequest) fieldsWanted { return fieldsWanted{m.GetType(), m.GetNames()} }

// fieldsOf returns the reply to a read of a set or map. Without names in the request, it has all fields.
func fieldsOf(q *clientop.Request, r *clientop.Result, m fieldsWanted) *dynamov1.FieldsReply {
	typ, fields := types.ReadAs(r.Set, time.Now().UnixNano(), known(m.typ, types.MaxType))
	out := &dynamov1.FieldsReply{
		Type: dynamov1.KeyType(typ), Replicas: uint32(r.Acknowledged), Fallbacks: uint32(r.Fallbacks), Required: uint32(r.Required),
		OptionsApplied: true, Context: coveredBy(q, r),
	}
	names := slices.SortedFunc(slices.Values(m.names), bytes.Compare)
	for _, f := range fields {
		if _, wanted := slices.BinarySearchFunc(names, f.Name, bytes.Compare); wanted || len(names) == 0 {
			out.Fields = append(out.Fields, &dynamov1.Field{Name: f.Name, Value: f.Value})
		}
	}
	return out
}

// updatedOf returns the reply to an update.
func updatedOf(q *clientop.Request, r clientop.Result) *dynamov1.UpdateReply {
	return &dynamov1.UpdateReply{
		Number: r.Number, Replicas: uint32(r.Acknowledged), Hinted: uint32(r.Fallbacks), Required: uint32(r.Required),
		Context: coveredBy(q, &r),
	}
}

// coveredBy returns the encoded context of a result, even an empty one.
func coveredBy(q *clientop.Request, r *clientop.Result) []byte {
	return rules.ContextOf(q, r).AppendBinary(make([]byte, 0, usualContextBytes))
}

// usualContextBytes is enough for the context of a key that a few nodes have changed.
const usualContextBytes = 96
