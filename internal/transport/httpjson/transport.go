package httpjson

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/certs"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/transport"
	"github.com/dynamo-kv/dynamo/internal/transport/assembly"
	"github.com/dynamo-kv/dynamo/internal/transport/outbox"
	"github.com/dynamo-kv/dynamo/internal/transport/pause"
	"github.com/dynamo-kv/dynamo/internal/transport/wire"
)

// Options has the options of a Transport.
type Options struct {
	Self    id.Node              // ID of this node, for the hello
	Handler transport.Handler    // gets the received envelopes
	Mono    func() time.Duration // the clock of deadlines
	Logger  *slog.Logger         // may be nil

	// Parts limits the memory for large incoming messages. nil means a limit of its own.
	Parts *assembly.Memory

	// Dial connects to a host and port, with TLS if that is configured. nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// Rule says which connections are allowed after Dial. Guard does that for those from peers.
	Rule certs.Rule
}

// Transport sends to peers, and receives from them through Routes. It is safe for
// concurrent use.
type Transport struct {
	*outbox.Table // queues for the peers

	self      id.Node
	handler   transport.Handler
	mono      func() time.Duration
	logger    *slog.Logger
	bodies    Bodies
	fail      Failer
	count     transport.Counters
	pauses    *pause.Counter
	encoders  sync.Pool // of *wire.Encoder; concurrent senders need several
	large     *assembly.Assembler
	malformed transport.LogLimiter // limits the log lines about malformed messages
	refused   transport.LogLimiter // limits the log lines about refused large messages

	ctx       context.Context // of all goroutines; ends with Close
	cancel    context.CancelFunc
	running   sync.WaitGroup // the goroutine of pauses
	closeOnce sync.Once

	mu      sync.RWMutex
	closed  bool
	inbound sync.WaitGroup // batches that are being received; Add needs mu
}

var _ transport.Transport = (*Transport)(nil)

// New returns a transport that can send. It receives through the handlers in Routes.
func New(o Options) (*Transport, error) {
	if _, err := id.ParseNode(string(o.Self)); err != nil {
		return nil, err
	}
	if o.Handler == nil || o.Mono == nil {
		return nil, errors.New("httpjson: Handler and Mono must be set")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Parts == nil {
		o.Parts = assembly.NewMemory()
	}
	ctx, cancel := context.WithCancel(context.Background())
	t := &Transport{
		self: o.Self, handler: o.Handler, mono: o.Mono, logger: o.Logger,
		bodies:   NewBodies(pause.Silence),
		fail:     FailAs(func(message string) any { return EnvelopesReply{Error: message} }, o.Logger),
		large:    assembly.NewAssembler(o.Parts),
		pauses:   pause.New(o.Mono),
		encoders: sync.Pool{New: func() any { return new(wire.Encoder) }},
		ctx:      ctx, cancel: cancel,
	}
	t.Table = outbox.NewTable(ctx, outbox.Options{
		Handler: o.Handler, Mono: o.Mono, Count: &t.count, Logger: o.Logger, PartBytes: partBytes,
		Sender: func(p *outbox.Peer) outbox.Sender {
			return &sender{t: t, peer: p, client: newClient(ctx, o.Dial, o.Rule), rule: o.Rule, pauses: t.pauses.Now()}
		},
	})
	t.running.Go(func() { t.pauses.Watch(ctx) })
	return t, nil
}

// beginBatch counts a batch that is about to be received. It returns false if the transport is
// closed. If it returns true, the caller must call inbound.Done.
func (t *Transport) beginBatch() bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.closed {
		return false
	}
	t.inbound.Add(1)
	return true
}

// Stats returns the counts of the transport.
func (t *Transport) Stats() transport.Stats { return t.count.Stats() }

// Close closes all connections to peers, returns unsent requests to their senders, and
// waits until all goroutines have ended and no batch is being received. The HTTP server
// owns the connections from peers.
func (t *Transport) Close() error {
	t.closeOnce.Do(func() {
		t.mu.Lock()
		t.closed = true
		t.mu.Unlock()
		t.cancel()
		t.Table.Close()
		t.running.Wait()
		t.inbound.Wait()
		t.large.Close()
	})
	return nil
}

// connected is the context key for the pause count at the start of a connection.
type connected struct{}

// ConnContext stores the pause count of this process in the context of a new connection.
// The HTTP server must call it for each connection. The transport refuses requests over a
// connection that is older than the latest pause.
func (t *Transport) ConnContext(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, connected{}, t.pauses.Now())
}
