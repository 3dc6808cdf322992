package client

import (
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// answers reports whether a reply has the type that an operation expects.
func answers(reply *dynamov1.Reply, op clientop.Op) bool {
	switch op {
	case clientop.OpGet:
		return reply.GetGot() != nil
	case clientop.OpPut, clientop.OpDelete:
		return reply.GetWritten() != nil
	case clientop.OpGetFields:
		return reply.GetFields() != nil
	case clientop.OpUpdate, clientop.OpHit, clientop.OpGuardedAdd:
		return reply.GetUpdated() != nil
	case clientop.OpGetExpiry, clientop.OpSetExpiry, clientop.OpGuardedGetExpiry, clientop.OpGuardedSetExpiry:
		return reply.GetExpiry() != nil
	case clientop.OpGuardedGet:
		return reply.GetGuardedGot() != nil
	case clientop.OpGuardedWrite, clientop.OpGuardedDelete:
		return reply.GetGuardedWritten() != nil
	case clientop.OpRange:
		return reply.GetRange() != nil
	case clientop.OpCount:
		return reply.GetCounted() != nil
	case clientop.OpWatch:
		return reply.GetWatch() != nil
	default:
		return reply.GetKeys() != nil
	}
}

// decode returns the result in a reply that answers the request. The error is an *Error, or says why the reply is malformed.
func (r *request) decode(reply *dynamov1.Reply) (out calls.Result, err error) {
	switch result := reply.Result.(type) {
	case *dynamov1.Reply_Got:
		return r.decodeGot(result.Got)
	case *dynamov1.Reply_Written:
		m := result.Written
		calls.ReportQuorum(&r.Request, m.Replicas, m.Hinted, m.Required)
		if out.Context, err = decodeContext(m.Context); err == nil {
			out.Attempts.Written = calls.UnwrapContext(out.Context).Clock
		}
	case *dynamov1.Reply_Fields:
		return r.decodeFields(result.Fields)
	case *dynamov1.Reply_Updated:
		m := result.Updated
		calls.ReportQuorum(&r.Request, m.Replicas, m.Hinted, m.Required)
		out.Number, out.Context = m.Number, r.sessionContext(m.Context)
		if r.isInSeries() {
			written, _ := version.DecodeContext(m.Context) // the change has succeeded, even if the node sends no context
			out.Attempts.Written = written.Clock
		}
		if r.Op == clientop.OpHit || r.Op == clientop.OpGuardedAdd {
			out.State = &calls.State{Number: m.Number, Left: time.Duration(m.Ttl)}
		}
	case *dynamov1.Reply_Expiry:
		m := result.Expiry
		calls.ReportQuorum(&r.Request, m.Replicas, m.Fallbacks, m.Required)
		if !m.Exists {
			return out, &Error{Op: r.Op.String(), Kind: ErrKeyNotFound, Outcome: r.outcome(), RequestID: r.RequestID}
		}
		out.State = &calls.State{Expires: m.Expires, Left: time.Duration(m.Ttl)}
	case *dynamov1.Reply_GuardedGot:
		out.State = stateOf(result.GuardedGot)
	case *dynamov1.Reply_GuardedWritten:
		out.State = &calls.State{Version: result.GuardedWritten.Version}
	case *dynamov1.Reply_Keys:
		return r.decodeKeys(result.Keys)
	case *dynamov1.Reply_Range:
		out.Next = string(result.Range.Cursor)
		out.Entries, err = entriesOfRows(result.Range.Rows)
	case *dynamov1.Reply_Counted:
		out.Rows, out.Next = int(result.Counted.Rows), string(result.Counted.Cursor)
	case *dynamov1.Reply_Watch:
		m := result.Watch
		out.Watch = contract.WatchState{
			Reset: m.Anew, Listed: m.Listed, Progress: m.Progress, Current: m.Current, Owners: int(m.Owners), CutOff: m.CutOff,
			Interim: string(m.InterimCursor),
		}
		out.Next = string(m.Cursor)
		out.Entries, err = entriesOfRows(m.Rows)
	}
	return out, err
}

func (r *request) decodeGot(m *dynamov1.GetReply) (out calls.Result, err error) {
	if r.Latest && len(m.Values) > 1 { // the caller would take any sibling for the newest
		return out, calls.NotExecuted(&r.Request, ErrUnsupported, "the node's release ignores Latest; upgrade all nodes")
	}
	out.Quorum = calls.ReportQuorum(&r.Request, m.Replicas, m.Fallbacks, m.Required)
	if out.Values, err = versionsOf(m.Values); err != nil {
		return out, err
	}
	if len(m.Context) == 0 { // the key was never written
		out.Context = calls.WrapContext(version.NewContext(r.key, version.Clock{}))
		return out, nil
	}
	out.Context, err = decodeContext(m.Context)
	return out, err
}

func (r *request) decodeFields(m *dynamov1.FieldsReply) (calls.Result, error) {
	if hasOptions := r.blocks() || r.Seen != nil; hasOptions && !m.OptionsApplied {
		return calls.Result{}, calls.NotExecuted(&r.Request, ErrUnsupported,
			"the node's release ignores BlockingRepair and WithSeen for counters, sets and maps; upgrade all nodes")
	}
	calls.ReportQuorum(&r.Request, m.Replicas, m.Fallbacks, m.Required)
	return calls.Result{Type: types.Type(m.Type), Fields: fieldsOf(m.Fields), Context: r.sessionContext(m.Context)}, nil
}

func (r *request) decodeKeys(m *dynamov1.KeysReply) (out calls.Result, err error) {
	if !r.ListsValues() {
		return calls.Result{Keys: contract.Strings(m.Keys), Next: string(m.Cursor)}, nil
	}
	if len(m.Contents) != len(m.Keys) {
		return out, calls.NotExecuted(&r.Request, ErrUnsupported, "the node's release lists no values; upgrade all nodes")
	}
	out = calls.Result{Entries: make([]Entry, len(m.Keys)), Next: string(m.Cursor)}
	for i, key := range m.Keys {
		if out.Entries[i], err = entryOf(key, m.Contents[i]); err != nil {
			return out, err
		}
	}
	return out, nil
}

// sessionContext returns the context of a counter, set or map if a session wants it.
func (r *request) sessionContext(encoded []byte) *Context {
	if r.Remember == nil {
		return nil
	}
	c, _ := decodeContext(encoded)
	return c
}

func decodeContext(encoded []byte) (*Context, error) {
	c, err := version.DecodeContext(encoded)
	if err != nil {
		return nil, err
	}
	return calls.WrapContext(c), nil
}

// stateOf returns the value of a guarded key that a node has sent, or nil if it has sent none.
func stateOf(v *dynamov1.GuardedValue) *calls.State {
	if v == nil {
		return nil
	}
	return &calls.State{Version: v.Version, Data: v.Data, Expires: v.Expires}
}

func versionsOf(values []*dynamov1.Value) (out []Version, err error) {
	out = make([]Version, len(values))
	for i, v := range values {
		var clock version.Clock // a guarded key has none
		if len(v.GetClock()) > 0 {
			if clock, _, err = version.DecodeClock(v.GetClock()); err != nil {
				return nil, err
			}
		}
		data := v.GetData()
		if data == nil {
			data = []byte{}
		}
		calls.SetVersion(&out[i], data, clock, v.GetTimestamp(), v.GetExpires())
	}
	return out, nil
}

func fieldsOf(in []*dynamov1.Field) []types.Field {
	fields := make([]types.Field, len(in))
	for i, f := range in {
		fields[i] = types.Field{Name: f.GetName(), Value: append([]byte{}, f.GetValue()...)}
	}
	return fields
}

func entriesOfRows(rows []*dynamov1.Row) (out []Entry, err error) {
	out = make([]Entry, len(rows))
	for i, row := range rows {
		if out[i], err = entryOf(row.GetSortKey(), row.GetContent()); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// entryOf returns a key with the content that a node has sent.
func entryOf(key []byte, m *dynamov1.Content) (e Entry, err error) {
	e = calls.NewEntry(key, types.Type(m.GetType()), fieldsOf(m.GetFields()), m.GetExpires())
	e.Version, e.Omitted = m.GetVersion(), m.GetOmitted()
	if len(m.GetContext()) > 0 {
		if e.Context, err = decodeContext(m.GetContext()); err != nil {
			return e, err
		}
	}
	if len(m.GetValues()) > 0 {
		e.Values, err = versionsOf(m.GetValues())
	}
	return e, err
}
