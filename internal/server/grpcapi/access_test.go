package grpcapi

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// withUsers returns a guard with the user ann, who may read and write cart/, and write inbox/.
func withUsers(t *testing.T) *users.Guard {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users.txt")
	hash, err := users.Hash("the secret")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("ann "+hash+" read=cart/ write=cart/,inbox/\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	guard, err := users.Open(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(guard.Close)
	return guard
}

// Each method needs something that package users knows, and each request of a stream is like one of them.
func TestEachMethodHasItsNeed(t *testing.T) {
	for _, d := range []grpc.ServiceDesc{dynamov1.KV_ServiceDesc, dynamov1.Lists_ServiceDesc, dynamov1.Types_ServiceDesc, dynamov1.Guarded_ServiceDesc, dynamov1.Rows_ServiceDesc, dynamov1.Collections_ServiceDesc, dynamov1.Increments_ServiceDesc} {
		var names []string
		for _, m := range d.Methods {
			names = append(names, m.MethodName)
		}
		for _, m := range d.Streams {
			names = append(names, m.StreamName)
		}
		for _, name := range names {
			if _, ok := users.NeedOf("/" + d.ServiceName + "/" + name); !ok {
				t.Errorf("package users does not say what %s of %s needs", name, d.ServiceName)
			}
		}
	}
	ops := new(dynamov1.Request).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	f := &fake{}
	s := New(Options{Backend: f, Limits: testLimits, Users: withUsers(t), Logger: slog.New(slog.DiscardHandler)})
	for i := range ops.Len() {
		m := new(dynamov1.Request)
		one := m.ProtoReflect().Mutable(ops.Get(i)).Message()
		for _, name := range []protoreflect.Name{"key", "collection", "prefix", "write_id"} {
			if field := one.Descriptor().Fields().ByName(name); field != nil {
				one.Set(field, protoreflect.ValueOfBytes([]byte("0123456789abcdef")))
			}
		}
		if update, ok := one.Interface().(*dynamov1.UpdateRequest); ok {
			update.Type, update.Changes = dynamov1.KeyType_KEY_TYPE_SET, []*dynamov1.Change{{Action: dynamov1.Action_ACTION_PUT}}
		}
		if hit, ok := one.Interface().(*dynamov1.HitRequest); ok {
			hit.Window = uint64(time.Minute)
		}
		if row, ok := one.Interface().(*dynamov1.RowRequest); ok {
			row.Op = &dynamov1.RowRequest_Get{Get: &dynamov1.GetRequest{Key: []byte("1")}}
		}
		if field := one.Descriptor().Fields().ByName("overwrite"); field != nil {
			one.Set(field, protoreflect.ValueOfBool(true))
		}
		session := s.newSession(t.Context(), usualMessage, new(nowhere), s.Users.Session(users.Client{}))
		session.accept(t.Context(), m)
		if f.count() != 0 || len(session.finished) != 1 || session.finished[0].failure == nil || session.finished[0].failure.code != contract.CodeUnauthenticated {
			t.Errorf("a stranger may send %s in a stream: %v", ops.Get(i).Name(), session.finished)
		}
	}
}

// dialWithUsers returns a connection to a service with users.
func dialWithUsers(t *testing.T, f *fake) *grpc.ClientConn {
	t.Helper()
	s := New(Options{Backend: f, Limits: testLimits, Users: withUsers(t), Logger: slog.New(slog.DiscardHandler)})
	var config net.ListenConfig
	ln, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer(grpc.ForceServerCodecV2(frame.Codec{}))
	s.Register(g)
	served := make(chan error, 1)
	go func() { served <- g.Serve(ln) }()
	conn, err := grpc.NewClient(ln.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = conn.Close()
		g.Stop()
		if err := <-served; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
			t.Error(err)
		}
	})
	return conn
}

func TestGuardedAdditionNeedsTheRightToRead(t *testing.T) {
	conn := dialWithUsers(t, &fake{result: clientop.Result{Code: contract.CodeOK}})
	ann := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer ann:the secret")
	stream, err := dynamov1.NewKVClient(conn).Stream(ann)
	if err != nil {
		t.Fatal(err)
	}
	for key, allowed := range map[string]bool{"cart/1": true, "inbox/1": false} {
		add := &dynamov1.GuardedAddRequest{Key: []byte(key)}
		if _, err := dynamov1.NewIncrementsClient(conn).AddGuarded(ann, add); (err == nil) != allowed {
			t.Errorf("a call for %s: %v", key, err)
		}
		if err := stream.Send(&dynamov1.Requests{Requests: []*dynamov1.Request{{Op: &dynamov1.Request_GuardedAdd{GuardedAdd: add}}}}); err != nil {
			t.Fatal(err)
		}
		if m, err := stream.Recv(); err != nil || (m.Replies[0].GetFailure() == nil) != allowed {
			t.Errorf("%s in a stream: %v, %v", key, m, err)
		}
	}
}

func TestRightsOfCalls(t *testing.T) {
	f := &fake{result: clientop.Result{Code: contract.CodeOK}}
	f.status.Draining = true // so that a watch ends as soon as its rights are checked
	conn := dialWithUsers(t, f)
	kv, lists, typed := dynamov1.NewKVClient(conn), dynamov1.NewListsClient(conn), dynamov1.NewTypesClient(conn)
	calls := map[string]func(ctx context.Context, key string) error{
		"get": func(ctx context.Context, key string) error {
			_, err := kv.Get(ctx, &dynamov1.GetRequest{Key: []byte(key)})
			return err
		},
		"put": func(ctx context.Context, key string) error {
			_, err := kv.Put(ctx, &dynamov1.PutRequest{Key: []byte(key)})
			return err
		},
		"delete": func(ctx context.Context, key string) error {
			_, err := kv.Delete(ctx, &dynamov1.DeleteRequest{Key: []byte(key), Overwrite: true})
			return err
		},
		"keys": func(ctx context.Context, key string) error {
			_, err := lists.Keys(ctx, &dynamov1.KeysRequest{Prefix: []byte(key)})
			return err
		},
		"fields": func(ctx context.Context, key string) error {
			_, err := typed.Fields(ctx, &dynamov1.FieldsRequest{Key: []byte(key)})
			return err
		},
		"update": func(ctx context.Context, key string) error {
			_, err := typed.Update(ctx, &dynamov1.UpdateRequest{Key: []byte(key)})
			return err
		},
		"topology": func(ctx context.Context, _ string) error {
			_, err := kv.Topology(ctx, &dynamov1.TopologyRequest{})
			return err
		},
		"watch": func(ctx context.Context, _ string) error {
			stream, err := kv.Watch(ctx, &dynamov1.TopologyRequest{})
			if err == nil {
				_, err = stream.Recv()
			}
			return err
		},
	}
	for name, call := range calls {
		none := call(t.Context(), "cart/1")
		if status.Code(none) != codes.Unauthenticated {
			t.Errorf("%s without a name: %v", name, none)
		}
		ann := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer ann:the secret")
		if got := status.Code(call(ann, "cart/1")); got == codes.Unauthenticated || got == codes.PermissionDenied {
			t.Errorf("%s by ann: %v", name, got)
		}
		if name == "topology" || name == "watch" {
			continue
		}
		err := call(ann, "user/1")
		details := status.Convert(err).Details()
		if status.Code(err) != codes.PermissionDenied || len(details) != 1 {
			t.Errorf("%s of another prefix: %v, %v", name, err, details)
			continue
		}
		if f, ok := details[0].(*dynamov1.Failure); !ok || f.Reason != dynamov1.Reason_REASON_FORBIDDEN || f.RequestId == "" || !strings.Contains(f.Message, "for user/1") {
			t.Errorf("%s of another prefix: %v", name, details)
		}
	}
	wrong := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer ann:another")
	if err := calls["get"](wrong, "cart/1"); status.Code(err) != codes.Unauthenticated {
		t.Errorf("with a wrong secret: %v", err)
	}
}

// Requests with frames have the rights of the user that a message names, from this message on.
func TestRightsOfFrames(t *testing.T) {
	f := &fake{result: clientop.Result{Code: contract.CodeOK}}
	guard := withUsers(t)
	_, connect := serveFramed(t, f, guard)
	c := connect()
	c.hello()
	ask := func(authorization, key string, want dynamov1.Reason) {
		t.Helper()
		m := &dynamov1.Requests{Authorization: authorization, Requests: []*dynamov1.Request{
			{Id: 1, Op: &dynamov1.Request_Get{Get: &dynamov1.GetRequest{Key: []byte(key)}}},
		}}
		b := encoded(t, m)
		copy(c.Alloc(len(b)), b)
		if err := c.Send(); err != nil {
			t.Fatal(err)
		}
		answer, err := c.Next()
		if err != nil {
			t.Fatal(err)
		}
		var got dynamov1.Replies
		if err := got.UnmarshalVT(answer); err != nil || len(got.Replies) != 1 || got.Replies[0].GetFailure().GetReason() != want {
			t.Errorf("a get of %s with %q: %v, %v; want %v", key, authorization, &got, err, want)
		}
	}
	ask("", "cart/1", dynamov1.Reason_REASON_UNAUTHENTICATED)
	ask("Bearer ann:the secret", "cart/1", dynamov1.Reason_REASON_UNSPECIFIED)
	ask("", "cart/2", dynamov1.Reason_REASON_UNSPECIFIED)
	ask("", "user/1", dynamov1.Reason_REASON_FORBIDDEN)
	ask("Bearer ann:another", "cart/1", dynamov1.Reason_REASON_UNAUTHENTICATED)
	ask("", "cart/1", dynamov1.Reason_REASON_UNAUTHENTICATED)
	if got := guard.Stats().Hashes; got != 2 {
		t.Errorf("%d hashes were computed for six requests", got)
	}
}
