package transport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// Handler receives the envelopes of a transport. Its methods must not block. Several
// goroutines may call them at the same time.
type Handler interface {
	// Deliver gets a received envelope. The envelope belongs to the handler.
	Deliver(e *core.Envelope)
	// Process must be called after one or more calls of Deliver, because the handler may only have queued the
	// envelopes. Those that have arrived together should share a call.
	Process()
	// SendFailed gets back a request that Send has accepted and that was certainly not
	// sent. It is not called for replies, within Send, or after Close has returned.
	SendFailed(e *core.Envelope)
}

// Options has the options of a Transport.
type Options struct {
	Self    id.Node              // ID of this node, for the hello
	Handler Handler              // gets the received envelopes
	Mono    func() time.Duration // the clock of deadlines
	Carrier Carrier              // the protocol for sending
	Logger  *slog.Logger         // may be nil

	// Dial connects to a host and port, with TLS if that is configured. nil means TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// DialAt is like Dial, but connects to at, an IP address and port that the node at addr has announced. nil means Dial(at).
	DialAt func(ctx context.Context, addr, at string) (net.Conn, error)

	// ConnectFailed is called when an attempt to connect to addr has failed without a timeout, usually because no process
	// listens there. It must not block, and may be nil.
	ConnectFailed func(addr string)

	// OlderRelease is called when an attempt to connect to addr has ended with an OlderReleaseError. It must not block, and may be nil.
	OlderRelease func(addr string, format core.Format)

	// QueueBytes lowers the limits of each peer's queue for a node with little memory. It applies to the small envelopes and to
	// the large ones separately. 0 keeps the limits.
	QueueBytes int64

	// Rule says which connections are allowed, after Dial and in Accept.
	Rule certs.Rule
}

// Transport sends envelopes to other nodes with one carrier, and receives them from the servers of
// all carriers. It is safe for concurrent use.
type Transport struct {
	options  Options
	count    counters
	pauses   *Pauses
	encoders sync.Pool                 // of *wire.Encoder; concurrent senders need several
	memory   *memory                   // of all incomplete messages from peers
	renewed  atomic.Pointer[time.Time] // of the latest Renew; nil if there was none
	large    *assembler                // for ReceiveJSON, whose parts may come over different connections

	// Peers decide how often these happen, so their log lines are limited.
	logs struct{ tooLarge, wrongNode, refusedPeer, refusedPart, malformed LogLimiter }

	ctx     context.Context // of all goroutines; ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu     sync.RWMutex // Send only needs a read lock, even while it adds to a queue
	closed bool
	peers  map[string]*peer // by address
	routes map[string]route // by address; see Announce
}

// New returns a transport that can send. It receives through the servers of the carriers.
func New(o Options) (*Transport, error) {
	if _, err := id.ParseNode(string(o.Self)); err != nil {
		return nil, err
	}
	if o.Handler == nil || o.Mono == nil || o.Carrier.Handshake == nil {
		return nil, errors.New("transport: Handler, Mono and Carrier must be set")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Dial == nil {
		o.Dial = Dial
	}
	if o.DialAt == nil {
		o.DialAt = func(ctx context.Context, _, at string) (net.Conn, error) { return o.Dial(ctx, at) }
	}
	t := &Transport{
		options: o, pauses: NewPauses(o.Mono), memory: newMemory(), peers: map[string]*peer{}, routes: map[string]route{},
		encoders: sync.Pool{New: func() any { return new(wire.Encoder) }},
	}
	t.large = newAssembler(t.memory)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.running.Go(func() { t.pauses.watch(t.ctx) })
	return t, nil
}

// Self returns the ID of this node.
func (t *Transport) Self() id.Node { return t.options.Self }

// Pauses returns how often this process was suspended for longer than Silence.
func (t *Transport) Pauses() uint64 { return t.pauses.Now() }

// Close closes the connections to peers and waits until all goroutines have ended. Requests that
// are still in a queue come back through SendFailed. The servers must be closed first, because
// they own the connections from peers. Close is idempotent.
func (t *Transport) Close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.cancel()
	t.running.Wait()
	t.large.close()
}
