package grpcapi

import (
	"cmp"
	"context"
	"net"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// metaAuthorization is the metadata that says who the client of a call is.
const metaAuthorization = "authorization"

// checked registers services whose methods limit the memory of their requests and replies, and check what the client may do.
type checked struct {
	grpc.ServiceRegistrar
	service *Service
}

// RegisterService implements grpc.ServiceRegistrar.
func (g checked) RegisterService(d *grpc.ServiceDesc, impl any) {
	all := *d
	all.Methods, all.Streams = slices.Clone(d.Methods), slices.Clone(d.Streams)
	for i := range all.Methods {
		m := &all.Methods[i]
		handle, path := m.Handler, "/"+d.ServiceName+"/"+m.MethodName
		m.Handler = func(impl any, ctx context.Context, decode func(any) error, outer grpc.UnaryServerInterceptor) (any, error) {
			var request any
			reply, err := handle(impl, g.service.withSender(ctx, false), func(message any) error {
				request = message
				if err := g.service.readRequest(ctx, message, decode); err != nil {
					return err
				}
				return g.service.admit(ctx, path, message)
			}, outer)
			if err != nil {
				return nil, err
			}
			return g.service.limitReply(ctx, request, reply)
		}
	}
	for i := range all.Streams {
		m := &all.Streams[i]
		handle, path := m.Handler, "/"+d.ServiceName+"/"+m.StreamName
		m.Handler = func(impl any, stream grpc.ServerStream) error {
			if err := g.service.admit(stream.Context(), path, nil); err != nil {
				return err
			}
			if !m.ClientStreams {
				stream = singleRequest{stream, g.service}
			}
			return handle(impl, streamWithSender{stream, g.service.withSender(stream.Context(), true)})
		}
	}
	g.ServiceRegistrar.RegisterService(&all, impl)
}

// admit returns the error of a call that its client may not make.
func (s *Service) admit(ctx context.Context, path string, message any) error {
	if s.Users == nil {
		return nil
	}
	err := checkCall(ctx, s.sessionOf(ctx), path, usedKeys{databaseIn(message), keysIn(message)})
	if err == nil {
		return nil
	}
	op := opOf(ctx, message)
	return s.turnAway(ctx, op, refusal(op, err))
}

// turnAway returns the error of a call that does not reach its method.
func (s *Service) turnAway(ctx context.Context, op clientop.Op, f *failure) error {
	s.markIdle(s.markBusy(ctx)) // marks the connection as one of a client
	o, _ := incoming(ctx)
	return s.fail(ctx, &o, &clientop.Request{Op: op}, f)
}

// usedKeys names the keys for which a request needs rights.
type usedKeys struct {
	database kvstore.Database
	name     string // a key, a collection or a prefix
}

func keysOf(q *clientop.Request) usedKeys { return usedKeys{q.Database(), string(q.Key.Name())} }

// checkCall returns a *rules.Refused if a client may not make a call with this path.
func checkCall(ctx context.Context, of *users.Session, path string, keys usedKeys) error {
	need, ok := users.NeedOf(path)
	if !ok {
		return &rules.Refused{Code: contract.CodeForbidden, Message: "nobody may call " + path}
	}
	return rules.CheckAccess(ctx, of, need.In(keys.database), keys.name)
}

// check returns a *rules.Refused if a client lacks the right for an operation.
func check(ctx context.Context, of *users.Session, op clientop.Op, keys usedKeys) error {
	return rules.CheckAccess(ctx, of, users.NeedOfOp(op).In(keys.database), keys.name)
}

// checkRequest is check for a request of a stream.
func checkRequest(ctx context.Context, of *users.Session, q *clientop.Request) error {
	if q.Increment != nil && q.Op.IsGuarded() { // it needs more rights than its base operation
		return checkCall(ctx, of, dynamov1.Increments_AddGuarded_FullMethodName, keysOf(q))
	}
	return check(ctx, of, q.Op, keysOf(q))
}

// sessionOf returns a session for the client of a call.
func (s *Service) sessionOf(ctx context.Context) *users.Session {
	var c users.Client
	if values := metadata.ValueFromIncomingContext(ctx, metaAuthorization); len(values) > 0 {
		c.Authorization = values[0]
	}
	if p, ok := peer.FromContext(ctx); ok {
		c.Addr = p.Addr.String()
	}
	if conn := connOf(ctx); conn != nil {
		c.Certificate = users.NameOf(conn)
	}
	return s.Users.Session(c)
}

// sessionOn returns a session for the client of a connection with frames.
func (s *Service) sessionOn(c net.Conn) *users.Session {
	return s.Users.Session(users.Client{Certificate: users.NameOf(c), Addr: c.RemoteAddr().String()})
}

// keysIn returns the key or the collection of a request, or the prefix of the keys that it lists.
func keysIn(message any) string {
	switch m := message.(type) {
	case interface{ GetCollection() []byte }:
		return string(m.GetCollection())
	case interface{ GetKey() []byte }:
		return string(m.GetKey())
	case interface{ GetPrefix() []byte }:
		return string(m.GetPrefix())
	}
	return ""
}

// databaseIn returns the database of a request. The result for an invalid number does not matter, because the method refuses it.
func databaseIn(message any) (database kvstore.Database) {
	switch m := message.(type) {
	case *dynamov1.GetExpiryRequest:
		database, _ = parseAnyDatabase(m.Database)
	case *dynamov1.SetExpiryRequest:
		database, _ = parseAnyDatabase(m.Database)
	case interface{ GetDatabase() uint32 }:
		database, _ = parseDatabase(m.GetDatabase())
	}
	return database
}

// opOf returns the operation of a call, for its failure. The message need not be decoded.
func opOf(ctx context.Context, message any) clientop.Op {
	if row, ok := message.(*dynamov1.RowRequest); ok {
		return opOfRow(row)
	}
	path, _ := grpc.Method(ctx)
	need, _ := users.NeedOf(path)
	return cmp.Or(need.Op.Base(), clientop.OpGet)
}

// opOfRow is opOf for a row. A request that was refused before it was decoded may be a write, so it counts as one.
func opOfRow(m *dynamov1.RowRequest) clientop.Op {
	switch m.GetOp().(type) {
	case *dynamov1.RowRequest_Get, *dynamov1.RowRequest_Fields, *dynamov1.RowRequest_GetExpiry:
		return clientop.OpGet
	case *dynamov1.RowRequest_Delete:
		return clientop.OpDelete
	case *dynamov1.RowRequest_Update, *dynamov1.RowRequest_SetExpiry, *dynamov1.RowRequest_Hit:
		return clientop.OpUpdate
	}
	return clientop.OpPut
}
