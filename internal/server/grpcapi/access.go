package grpcapi

import (
	"context"
	"net"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// metaAuthorization is the metadata that says who the client of a call is.
const metaAuthorization = "authorization"

// checked registers services whose methods limit the memory of their requests, and check what the client may do.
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
			return handle(impl, ctx, func(message any) error {
				if err := g.service.readRequest(ctx, message, decode); err != nil {
					return err
				}
				return g.service.admit(ctx, path, message)
			}, outer)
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
			return handle(impl, stream)
		}
	}
	g.ServiceRegistrar.RegisterService(&all, impl)
}

// admit returns the error of a call that its client may not make.
func (s *Service) admit(ctx context.Context, path string, message any) error {
	if s.Users == nil {
		return nil
	}
	err := s.check(ctx, s.sessionOf(ctx), path, keysIn(message))
	if err == nil {
		return nil
	}
	op := opOf(message)
	if path == dynamov1.Collections_Delete_FullMethodName { // a count has the same message
		op = core.OpDelete
	}
	return s.turnAway(ctx, op, refusal(op, err))
}

// turnAway returns the error of a call that does not reach its method.
func (s *Service) turnAway(ctx context.Context, op core.Op, f *failure) error {
	s.markIdle(s.markBusy(ctx)) // marks the connection as one of a client
	o, _ := incoming(ctx)
	return s.fail(ctx, &o, &core.Request{Op: op}, f)
}

// check returns a *rules.Refused if a client may not make a call with this path.
func (s *Service) check(ctx context.Context, of *users.Session, path, keys string) error {
	if of == nil {
		return nil
	}
	need, ok := users.NeedOf(path)
	if !ok {
		return &rules.Refused{Code: core.CodeForbidden, Message: "nobody may call " + path}
	}
	return rules.CheckAccess(ctx, of, need, keys)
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

// opOf returns the operation of a request, for its failure.
func opOf(message any) core.Op {
	switch m := message.(type) {
	case *dynamov1.RowRequest:
		return opOfRow(m)
	case *dynamov1.RangeRequest:
		return core.OpRange
	case *dynamov1.WatchRequest:
		return core.OpWatch
	case *dynamov1.KeysRequest:
		return core.OpList
	case *dynamov1.GuardedKeysRequest:
		return core.OpGuardedList
	case *dynamov1.GuardedGetRequest:
		return core.OpGuardedGet
	case *dynamov1.PutRequest:
		return core.OpPut
	case *dynamov1.DeleteRequest:
		return core.OpDelete
	case *dynamov1.UpdateRequest, *dynamov1.SetExpiryRequest:
		return core.OpUpdate
	case *dynamov1.GuardedPutRequest, *dynamov1.GuardedDeleteRequest:
		return core.OpGuardedWrite
	}
	return core.OpGet
}

// opOfRow is opOf for a row. A request that was refused before it was decoded may be a write, so it counts as one.
func opOfRow(m *dynamov1.RowRequest) core.Op {
	switch m.GetOp().(type) {
	case *dynamov1.RowRequest_Get, *dynamov1.RowRequest_Fields, *dynamov1.RowRequest_GetExpiry:
		return core.OpGet
	case *dynamov1.RowRequest_Delete:
		return core.OpDelete
	case *dynamov1.RowRequest_Update, *dynamov1.RowRequest_SetExpiry:
		return core.OpUpdate
	}
	return core.OpPut
}

// pathOf returns the single call that needs the same as a request in a stream.
func pathOf(op core.Op) string {
	switch op {
	case core.OpGet: // also Types.Fields and Expiry.Get, which need the same
		return dynamov1.KV_Get_FullMethodName
	case core.OpPut:
		return dynamov1.KV_Put_FullMethodName
	case core.OpDelete:
		return dynamov1.KV_Delete_FullMethodName
	case core.OpList: // also Collections.List, which needs the same
		return dynamov1.Lists_Keys_FullMethodName
	case core.OpUpdate: // also Expiry.Set, which needs the same
		return dynamov1.Types_Update_FullMethodName
	case core.OpRange, core.OpWatch:
		return dynamov1.Rows_Range_FullMethodName
	case core.OpGuardedGet:
		return dynamov1.Guarded_Get_FullMethodName
	case core.OpGuardedWrite: // also Guarded.Delete, which needs the same
		return dynamov1.Guarded_Put_FullMethodName
	case core.OpGuardedList:
		return dynamov1.Guarded_Keys_FullMethodName
	default:
		return ""
	}
}
