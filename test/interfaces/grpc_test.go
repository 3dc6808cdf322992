//go:build long

package interfaces

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "github.com/dynamo-kv/dynamo/api/dynamo/v1"
)

// grpcDriver is the driver of the gRPC API. It makes single calls, and sends many requests in a stream.
type grpcDriver struct{ conn grpc.ClientConnInterface }

func (d grpcDriver) do(ctx context.Context, q *request) ([]answer, error) {
	ctx, cancel := grpcContext(ctx, q)
	defer cancel()
	if q.has("row") {
		d.conn = rowConn{d.conn, q.options["row"]}
	}
	var (
		a   answer
		err error
	)
	switch kind, _, _ := strings.Cut(q.op, " "); {
	case q.session:
		err = noWay("session")
	case kind == "many":
		return d.many(ctx, q)
	case kind == "wait":
		return d.wait(ctx, q)
	case q.listsNames() || kind == "rows" || kind == "watch":
		var all []answer
		if all, err = d.list(ctx, q); err == nil {
			return all, nil
		}
	case kind == "count-rows" || kind == "delete-rows":
		a, err = d.sweep(ctx, q)
	case kind == "ttl":
		a, err = d.expiry(ctx, q)
	case q.op == "counter add" && (q.guarded || q.has("window")):
		a, err = d.increment(ctx, q)
	case q.guarded:
		a, err = d.guardedKey(ctx, q)
	case kind == "counter" || kind == "set" || kind == "map":
		a, err = d.typed(ctx, q)
	default:
		a, err = d.value(ctx, q)
	}
	for _, detail := range status.Convert(err).Details() {
		if f, ok := detail.(*pb.Failure); ok {
			return []answer{answerOfFailure(f)}, nil
		}
	}
	if status.Code(err) == codes.DeadlineExceeded && q.has("timeout") { // the answer of the node has come too late
		return []answer{{code: "timeout"}}, nil
	}
	return []answer{a}, err
}

// grpcContext returns a context with the options that are no fields of messages.
func grpcContext(ctx context.Context, q *request) (context.Context, context.CancelFunc) {
	if q.has("request-id") {
		ctx = metadata.AppendToOutgoingContext(ctx, "dynamo-request-id", q.options["request-id"])
	}
	if q.has("timeout") && !strings.HasPrefix(q.op, "many ") {
		return context.WithTimeout(ctx, duration(q.options["timeout"]))
	}
	return context.WithCancel(ctx)
}

// call sets the options of a request in a message, and sends it.
func call[In proto.Message, Out any](ctx context.Context, method func(context.Context, In, ...grpc.CallOption) (Out, error), in In, q *request) (out Out, err error) {
	if err := setFields(in, q); err != nil {
		return out, err
	}
	return method(ctx, in)
}

func setFields(in proto.Message, q *request) error {
	m := in.ProtoReflect()
	for option, text := range q.options {
		name, value := strings.ReplaceAll(option, "-", "_"), any(true)
		switch option {
		case "timeout", "request-id", "report", "row":
			continue
		case "r", "w", "limit":
			value = uint32(number(text))
		case "most":
			name, value = "limit", uint32(number(text))
		case "db":
			name, value = "database", uint32(number(text))
		case "ttl", "window":
			value = uint64(duration(text))
		case "expires":
			value = date(text).UnixNano()
		case "quorum":
			value = protoreflect.EnumNumber(pb.QuorumKind_value["QUORUM_KIND_"+strings.ToUpper(text)])
		case "repair":
			name = "blocking_repair"
		case "cursor", "from", "to", "prefix":
			value = []byte(text)
		case "context", "seen":
			value = must(base64.RawURLEncoding.DecodeString(text))
		case "idempotency-key":
			sum := sha256.Sum256([]byte(text))
			name, value = "write_id", sum[:16]
		case "if-missing", "if-exists", "if-version":
			c := &pb.Condition{Kind: pb.ConditionKind(pb.ConditionKind_value["CONDITION_KIND_"+strings.ToUpper(name)])}
			if option == "if-version" {
				c.Version = uint64(number(text))
			}
			name, value = "condition", c.ProtoReflect()
		}
		field := m.Descriptor().Fields().ByName(protoreflect.Name(name))
		if field == nil || name == "condition" && m.Has(field) {
			return noWay(option)
		}
		m.Set(field, protoreflect.ValueOf(value))
	}
	return nil
}

func (d grpcDriver) value(ctx context.Context, q *request) (answer, error) {
	kv, key := pb.NewKVClient(d.conn), []byte(q.key)
	switch q.op {
	case "get":
		r, err := call(ctx, kv.Get, &pb.GetRequest{Key: key}, q)
		return answerOfGet(r), err
	case "put":
		r, err := call(ctx, kv.Put, &pb.PutRequest{Key: key, Value: []byte(q.args[0])}, q)
		return answerOfWrite(r), err
	case "delete":
		r, err := call(ctx, kv.Delete, &pb.DeleteRequest{Key: key}, q)
		return answerOfWrite(r), err
	}
	return answer{}, noWay(q.op)
}

func (d grpcDriver) typed(ctx context.Context, q *request) (a answer, err error) {
	types := pb.NewTypesClient(d.conn)
	kind, verb, _ := strings.Cut(q.op, " ")
	keyType := map[string]pb.KeyType{"counter": pb.KeyType_KEY_TYPE_VALUE, "set": pb.KeyType_KEY_TYPE_SET, "map": pb.KeyType_KEY_TYPE_MAP}[kind]
	switch {
	case q.op == "counter get":
		r, err := call(ctx, pb.NewKVClient(d.conn).Get, &pb.GetRequest{Key: []byte(q.key)}, q)
		a = answerOfGet(r)
		for i := range a.items {
			a.items[i].expires = time.Time{}
		}
		return a, err
	case verb == "get" || verb == "has" || verb == "field":
		in := &pb.FieldsRequest{Key: []byte(q.key)}
		for _, name := range q.args {
			in.Names = append(in.Names, []byte(name))
		}
		r, err := call(ctx, types.Fields, in, q)
		switch a.required = int(r.GetRequired()); {
		case r.GetType() != keyType && r.GetType() != pb.KeyType_KEY_TYPE_UNSPECIFIED:
			a.code = "wrong_type"
		case len(r.GetFields()) == 0:
			a.code = "not_found"
		default:
			addFields(&a, keyType, r.GetFields())
		}
		return a, err
	}
	in := &pb.UpdateRequest{Key: []byte(q.key), Type: keyType}
	for _, c := range q.changes() {
		one := &pb.Change{Action: pb.Action(pb.Action_value["ACTION_"+strings.ToUpper(c.action)]), Field: []byte(c.field), Value: []byte(c.value)}
		if c.action == "add" {
			one.Value, one.Number = nil, number(c.value)
		}
		in.Changes = append(in.Changes, one)
	}
	r, err := call(ctx, types.Update, in, q)
	if a.required = int(r.GetRequired()); q.op == "counter add" || q.op == "map add" {
		a.addNumber(r.GetNumber())
	}
	return a, err
}

func (d grpcDriver) increment(ctx context.Context, q *request) (a answer, err error) {
	service := pb.NewIncrementsClient(d.conn)
	var r *pb.UpdateReply
	if q.guarded {
		r, err = call(ctx, service.AddGuarded, &pb.GuardedAddRequest{Key: []byte(q.key), Number: number(q.args[0])}, q)
	} else {
		r, err = call(ctx, service.Hit, &pb.HitRequest{Key: []byte(q.key), Number: number(q.args[0])}, q)
	}
	a = answer{left: time.Duration(r.GetTtl()), required: int(r.GetRequired())}
	a.addNumber(r.GetNumber())
	return a, err
}

func (d grpcDriver) expiry(ctx context.Context, q *request) (a answer, err error) {
	var (
		service = pb.NewExpiryClient(d.conn)
		in      = &pb.SetExpiryRequest{Key: []byte(q.key)}
		r       *pb.ExpiryReply
	)
	if q.guarded {
		in.Database = 1
	}
	switch q.op {
	case "ttl set":
		in.Ttl = uint64(duration(q.args[0]))
	case "ttl until":
		in.Expires = date(q.args[0]).UnixNano()
	}
	if q.op == "ttl get" {
		r, err = call(ctx, service.Get, &pb.GetExpiryRequest{Key: in.Key, Database: in.Database}, q)
	} else {
		r, err = call(ctx, service.Set, in, q)
	}
	a = answer{expires: timeOf(r.GetExpires()), left: time.Duration(r.GetTtl()), required: int(r.GetRequired())}
	if !r.GetExists() {
		if a.code = "not_found"; q.op != "ttl get" {
			a.outcome = "not_written"
		}
	}
	return a, err
}

func (d grpcDriver) guardedKey(ctx context.Context, q *request) (a answer, err error) {
	service, key := pb.NewGuardedClient(d.conn), []byte(q.key)
	var written *pb.GuardedWriteReply
	switch q.op {
	case "get":
		r, err := call(ctx, service.Get, &pb.GuardedGetRequest{Key: key}, q)
		if r.GetVersion() == 0 {
			return answer{code: "not_found"}, err
		}
		a.version = &r.Version
		a.addValue(r.GetData(), timeOf(r.GetExpires()))
		return a, err
	case "put":
		written, err = call(ctx, service.Put, &pb.GuardedPutRequest{Key: key, Value: []byte(q.args[0])}, q)
	case "delete":
		written, err = call(ctx, service.Delete, &pb.GuardedDeleteRequest{Key: key}, q)
	default:
		err = noWay(q.op)
	}
	return answer{version: new(written.GetVersion())}, err
}

// list reads pages until the end, or with a limit until one has keys.
func (d grpcDriver) list(ctx context.Context, q *request) (all []answer, err error) {
	if q.op == "rows" || q.op == "watch" {
		return d.rows(ctx, q)
	}
	if q.op == "collections" {
		return d.collections(ctx, q)
	}
	ordinary := &pb.KeysRequest{Prefix: []byte(q.key), Values: q.op == "entries"}
	guarded := &pb.GuardedKeysRequest{Prefix: ordinary.Prefix, Values: ordinary.Values}
	for options := q; ; options = new(request) { // the messages keep the options of the first page
		var page *pb.KeysReply
		if q.guarded {
			page, err = call(ctx, pb.NewGuardedClient(d.conn).Keys, guarded, options)
		} else {
			page, err = call(ctx, pb.NewListsClient(d.conn).Keys, ordinary, options)
		}
		for i, key := range page.GetKeys() {
			var a answer
			if ordinary.Values {
				a = answerOfContent(page.GetContents()[i])
			}
			a.key = string(key)
			all = append(all, a)
		}
		if q.has("limit") && len(all) > 0 {
			all[len(all)-1].token = string(page.GetCursor())
			return all, nil
		}
		if ordinary.Cursor, guarded.Cursor = page.GetCursor(), page.GetCursor(); len(page.GetCursor()) == 0 {
			return all, err
		}
	}
}

func (d grpcDriver) many(ctx context.Context, q *request) ([]answer, error) {
	parts, in := q.parts(), new(pb.Requests)
	for i, part := range parts {
		one, err := streamed(part)
		if err != nil {
			return nil, err
		}
		one.Id = uint64(i)
		in.Requests = append(in.Requests, one)
	}
	stream, err := pb.NewKVClient(d.conn).Stream(ctx)
	if err != nil {
		return nil, err
	}
	err = errors.Join(stream.Send(in), stream.CloseSend())
	all := make([]answer, len(parts))
	for missing := len(parts); missing > 0 && err == nil; {
		var out *pb.Replies
		out, err = stream.Recv()
		for _, r := range out.GetReplies() {
			a := answerOfWrite(r.GetWritten())
			if r.GetGot() != nil {
				a = answerOfGet(r.GetGot())
			} else if r.GetFailure() != nil {
				a = answerOfFailure(r.GetFailure())
			}
			a.key = parts[r.GetId()].key
			all[r.GetId()] = a
			missing--
		}
	}
	return all, err
}

// streamed returns a get, put or delete for a stream.
func streamed(q *request) (*pb.Request, error) {
	r, key := &pb.Request{RequestId: q.options["request-id"]}, []byte(q.key)
	if q.has("timeout") {
		r.Timeout = uint64(duration(q.options["timeout"]))
	}
	if q.has("idempotency-key") {
		r.Repeat = pb.RepeatKind_REPEAT_KIND_NAMED
	}
	switch q.op {
	case "get":
		r.Op = &pb.Request_Get{Get: &pb.GetRequest{Key: key}}
		return r, setFields(r.GetGet(), q)
	case "delete":
		r.Op = &pb.Request_Delete{Delete: &pb.DeleteRequest{Key: key}}
		return r, setFields(r.GetDelete(), q)
	}
	put := &pb.PutRequest{Key: key, Value: []byte(q.args[0])}
	if r.Op = (&pb.Request_Put{Put: put}); q.has("ttl") || q.has("expires") {
		r.Op = &pb.Request_EndingPut{EndingPut: put}
	}
	return r, setFields(put, q)
}

func answerOfGet(r *pb.GetReply) answer {
	a := answerOfContent(&pb.Content{Values: r.GetValues(), Context: r.GetContext()})
	if a.required = int(r.GetRequired()); len(a.items) == 0 {
		a.code = "not_found"
	}
	return a
}

func answerOfWrite(r *pb.WriteReply) answer {
	return answer{token: tokenOf(r.GetContext()), required: int(r.GetRequired())}
}

func answerOfContent(c *pb.Content) answer {
	a := answer{keyType: enumText(c.GetType().String(), "KEY_TYPE_"), token: tokenOf(c.GetContext()), expires: timeOf(c.GetExpires()), omitted: c.GetOmitted()}
	if c.GetVersion() != 0 {
		a.version = &c.Version
	}
	for _, v := range c.GetValues() {
		a.addValue(v.GetData(), timeOf(v.GetExpires()))
	}
	addFields(&a, c.GetType(), c.GetFields())
	return a
}

func addFields(a *answer, t pb.KeyType, fields []*pb.Field) {
	for _, f := range fields {
		if t == pb.KeyType_KEY_TYPE_SET {
			a.addMember(string(f.GetName()))
		} else {
			a.addField(string(f.GetName()), f.GetValue())
		}
	}
}

func answerOfFailure(f *pb.Failure) answer {
	a := answer{
		code: enumText(f.GetReason().String(), "REASON_"), outcome: enumText(f.GetOutcome().String(), "WRITE_OUTCOME_"),
		message: f.GetMessage(), requestID: f.GetRequestId(), required: int(f.GetRequired()),
	}
	if f.GetReason() == pb.Reason_REASON_CONDITION_FAILED {
		a.version = &f.Version
	}
	return a
}

// enumText returns the name of a value as the HTTP API has it, or nothing if it is unspecified.
func enumText(name, prefix string) string {
	return strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(name, prefix), "UNSPECIFIED"))
}

func tokenOf(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

func timeOf(nanoseconds int64) time.Time {
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds)
}
