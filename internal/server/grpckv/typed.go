package grpckv

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/rules"
	"github.com/dynamo-kv/dynamo/internal/types"
)

// Fields handles a unary call.
func (s *service) Fields(ctx context.Context, m *dynamov1.FieldsRequest) (*dynamov1.FieldsReply, error) {
	var q core.Request
	r, err := s.do(ctx, &q, s.parseFields(&q, m))
	if err != nil {
		return nil, err
	}
	return fieldsOf(&r, m.Names), nil
}

// Update handles a unary call.
func (s *service) Update(ctx context.Context, m *dynamov1.UpdateRequest) (*dynamov1.UpdateReply, error) {
	var q core.Request
	r, err := s.do(ctx, &q, s.parseUpdate(&q, m))
	if err != nil {
		return nil, err
	}
	return updatedOf(&r), nil
}

func (s *service) parseFields(q *core.Request, m *dynamov1.FieldsRequest) error {
	q.Op, q.Options.R, q.Options.Typed = core.OpGet, int(m.R), true
	return cmp.Or(parseKey(q, m), s.Limits.Check(q))
}

func (s *service) parseUpdate(q *core.Request, m *dynamov1.UpdateRequest) error {
	q.Op, q.Options.W = core.OpUpdate, int(m.W)
	if err := cmp.Or(parseKey(q, m), parseWriteID(q, m.WriteId)); err != nil {
		return err
	}
	u := types.Update{Type: typeOf(m.Type), Changes: make([]types.Change, len(m.Changes))}
	for i, c := range m.Changes {
		u.Changes[i] = types.Change{Action: actionOf(c.GetAction()), Field: c.GetField(), Value: c.GetValue(), Number: c.GetNumber()}
	}
	if err := u.Check(); err != nil {
		return rules.Invalidf("%v", err)
	}
	q.Update = &u
	return s.Limits.Check(q)
}

// typeOf returns types.None for an unknown type, which no update has.
func typeOf(t dynamov1.KeyType) types.Type {
	switch t {
	case dynamov1.KeyType_KEY_TYPE_VALUE:
		return types.Value
	case dynamov1.KeyType_KEY_TYPE_SET:
		return types.Set
	case dynamov1.KeyType_KEY_TYPE_MAP:
		return types.Map
	case dynamov1.KeyType_KEY_TYPE_UNSPECIFIED:
	}
	return types.None
}

// actionOf returns 0 for an unknown action, which types.Update.Check refuses.
func actionOf(a dynamov1.Action) types.Action {
	switch a {
	case dynamov1.Action_ACTION_ADD:
		return types.Add
	case dynamov1.Action_ACTION_PUT:
		return types.Put
	case dynamov1.Action_ACTION_REMOVE:
		return types.Remove
	case dynamov1.Action_ACTION_UNSPECIFIED:
	}
	return 0
}

// fieldsOf returns the reply to a read of a set or map. names says which fields it has; none: all of them.
func fieldsOf(r *core.Result, names [][]byte) *dynamov1.FieldsReply {
	out := &dynamov1.FieldsReply{
		Replicas: uint32(r.Acknowledged), Fallbacks: uint32(r.Fallbacks), Required: uint32(r.Required),
	}
	typ, fields := types.Read(r.Set, time.Now().UnixNano())
	switch typ {
	case types.None:
	case types.Value:
		out.Type = dynamov1.KeyType_KEY_TYPE_VALUE
	case types.Set:
		out.Type = dynamov1.KeyType_KEY_TYPE_SET
	case types.Map:
		out.Type = dynamov1.KeyType_KEY_TYPE_MAP
	}
	names = slices.SortedFunc(slices.Values(names), bytes.Compare)
	for i := range fields {
		f := &fields[i]
		if len(names) > 0 {
			if _, wanted := slices.BinarySearchFunc(names, f.Name, bytes.Compare); !wanted {
				continue
			}
		}
		out.Fields = append(out.Fields, &dynamov1.Field{Name: f.Name, Value: f.Value})
	}
	return out
}

// updatedOf returns the reply to an update.
func updatedOf(r *core.Result) *dynamov1.UpdateReply {
	return &dynamov1.UpdateReply{
		Number: r.Number, Replicas: uint32(r.Acknowledged), Hinted: uint32(r.Fallbacks), Required: uint32(r.Required),
	}
}
