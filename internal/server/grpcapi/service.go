package grpcapi

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// Backend executes requests that the service has parsed and checked.
type Backend interface {
	rules.Pipeline
	// Changed returns a channel that is closed when the status may have changed.
	Changed() <-chan struct{}
}

// Options has the options of the service.
type Options struct {
	Backend Backend
	Limits  rules.Limits
	// Budget is the node's memory for requests. It may be nil.
	Budget *rules.Budget
	// Top counts the requests that the service passes to Backend.Enqueue. Backend.Do counts its own. It may be nil.
	Top *top.Recorder
	// Watches runs the watches and the reads that wait.
	Watches *rules.Watches
	// Tracer starts the traces of requests. nil means no traces.
	Tracer rules.Tracer
	// Users says what clients may do. nil means that they may do everything.
	Users *users.Guard
	// Stopping is closed some time before the node closes its connections. From then on
	// streams refuse new requests, so that clients use other nodes. nil means that this is
	// never announced.
	Stopping <-chan struct{}
	// Connections gets the start and end of each request. It may be nil.
	Connections rules.Connections
	// SincePause may be nil.
	SincePause rules.SincePause
	// LatestStandstill may be nil.
	LatestStandstill rules.LatestStandstill
	// Clock returns the time on which the backend compares clientop.Request.BeginBy. nil means that clients do not get it.
	Clock  func() time.Duration
	Logger *slog.Logger
}

// Service serves clients over gRPC and frames. It has the services of dynamo.v1, and is
// safe for concurrent use.
type Service struct {
	dynamov1.UnimplementedKVServer
	dynamov1.UnimplementedListsServer
	dynamov1.UnimplementedTypesServer
	Options
	memory   *rules.Memory // of running requests and unsent replies
	arriving *rules.Memory // of large messages that are being read

	list  rules.Lister
	lists *semaphore.Weighted // limits concurrent calls of list

	overloaded *refusals                // replies to rejected requests
	framed     *frame.Server            // connections that use frames
	open       rules.Sessions[*session] // sessions of these connections
}

// New returns a service.
func New(o Options) *Service {
	s := &Service{Options: o, overloaded: newRefusals(), list: rules.ListKeys, lists: semaphore.NewWeighted(maxLists)}
	s.memory = o.Budget.NewMemory(rules.MaxHeldBytes)
	s.arriving = o.Budget.NewMemory(rules.MaxHeldBytes)
	s.framed = frame.NewServer(s.serveFrames)
	return s
}

// Register adds the service to a gRPC server. The server must use frame.Codec.
func (s *Service) Register(to grpc.ServiceRegistrar) {
	to = checked{to, s}
	dynamov1.RegisterKVServer(to, s)
	dynamov1.RegisterListsServer(to, s)
	dynamov1.RegisterTypesServer(to, s)
	dynamov1.RegisterGuardedServer(to, guardedService{service: s})
	dynamov1.RegisterIncrementsServer(to, incrementsService{service: s})
	dynamov1.RegisterExpiryServer(to, expiryService{service: s})
	dynamov1.RegisterCollectionsServer(to, collectionsService{service: s})
	dynamov1.RegisterRowsServer(to, rowsService{service: s})
}

// ServeFrames serves the connections that ln accepts, until Close or until ln is closed.
// Each connection must begin with frame.ClientPreface.
func (s *Service) ServeFrames(ln net.Listener) error { return s.framed.Serve(ln) }

// Leave tells all clients that use frames that the node is stopping. It does not wait.
func (s *Service) Leave() {
	for _, t := range s.open.Leave() {
		t.announceStop()
	}
}

// Close closes the connections that use frames.
func (s *Service) Close() { s.framed.Close() }

// Get handles a unary call.
func (s *Service) Get(ctx context.Context, m *dynamov1.GetRequest) (*dynamov1.GetReply, error) {
	var q clientop.Request
	return unaryWaiting(ctx, s, &q, m.Wait, s.parseGet(&q, m), func(q *clientop.Request, r clientop.Result) *dynamov1.GetReply {
		got := gotOf(q, r)
		got.Tag = tagFor(m.Wait, &r)
		return got
	})
}

// Put handles a unary call.
func (s *Service) Put(ctx context.Context, m *dynamov1.PutRequest) (*dynamov1.WriteReply, error) {
	var q clientop.Request
	return unary(ctx, s, &q, s.parsePut(&q, m), writtenOf)
}

// Delete handles a unary call.
func (s *Service) Delete(ctx context.Context, m *dynamov1.DeleteRequest) (*dynamov1.WriteReply, error) {
	var q clientop.Request
	return unary(ctx, s, &q, s.parseDelete(&q, m), writtenOf)
}

// now returns the time that clients get with their replies, or 0.
func (s *Service) now() int64 {
	if s.Clock == nil {
		return 0
	}
	return int64(s.Clock())
}

// unary executes the request of a unary call, and converts its result with reply. refused is the error of its parser, or
// nil.
func unary[R any](ctx context.Context, s *Service, q *clientop.Request, refused error, reply func(*clientop.Request, clientop.Result) *R) (*R, error) {
	return unaryWaiting(ctx, s, q, nil, refused, reply)
}

// unaryWaiting is unary for a read that may wait.
func unaryWaiting[R any](
	ctx context.Context, s *Service, q *clientop.Request, wait *dynamov1.Wait, refused error, reply func(*clientop.Request, clientop.Result) *R,
) (*R, error) {
	defer s.markIdle(s.markBusy(ctx))
	o, traceparent := incoming(ctx)
	ctx, err := withBeginBy(ctx)
	if refused = cmp.Or(refused, err, checkWait(wait)); refused != nil {
		return nil, s.fail(ctx, &o, q, refusal(q.Op, refused))
	}
	if !q.Options.WriteID.IsZero() { // a single call cannot say whether it is the first one
		q.Options.Repeat = clientop.RepeatNamed
	}
	if q.Op.IsWrite() && s.SincePause.Time() < clientop.BacklogTime {
		awaitCancellation(ctx)
	}
	s.startTrace(ctx, &o, q, traceparent)
	r, err := s.execute(ctx, q, wait)
	if err != nil {
		f := refusal(q.Op, err)
		o.endTrace(clientop.NotExecuted(f.code))
		return nil, s.fail(ctx, &o, q, f)
	}
	r = rules.AsValue(q, r)
	o.endTrace(r)
	if r.Code != contract.CodeOK && r.Code != contract.CodeNotFound {
		return nil, s.fail(ctx, &o, q, s.failedAtKey(q, r))
	}
	if !q.Op.IsWrite() {
		if most := maxReply(ctx); replySize(q, &r) > most {
			return nil, s.fail(ctx, &o, q, tooLarge(q.Op, most))
		}
	}
	s.logDone(ctx, &o, q, r)
	return reply(q, r), nil
}

// fail logs a failure and returns it as the error of a unary call.
func (s *Service) fail(ctx context.Context, o *requestInfo, q *clientop.Request, f *failure) error {
	f.RequestId = o.name()
	s.logFailure(ctx, o, q, f)
	return f.status()
}

// callTimeout returns the timeout of a unary call.
func (s *Service) callTimeout(ctx context.Context, q *clientop.Request) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return s.defaultTimeout(q)
	}
	margin := maxMargin
	if (q.Op == clientop.OpGet || q.Op == clientop.OpUpdate) && q.HasContext {
		margin = maxSeenMargin
	}
	left := time.Until(deadline)
	return min(left-min(margin, left/10), rules.MaxTimeout)
}

// overloaded returns the result of a request that is refused because of overload.
func overloaded() clientop.Result {
	return clientop.NotExecuted(contract.CodeOverloaded)
}

// sizeOf returns the memory of a request, in bytes.
func sizeOf(q *clientop.Request) int64 {
	return int64(q.Key.Len() + q.Size() + q.Context.Len()*entryBytes)
}
