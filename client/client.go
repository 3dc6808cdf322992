package client

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/dynamo-kv/dynamo/internal/calls"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
)

// Client reads and writes the keys of a cluster. It is safe for concurrent use.
type Client struct {
	cfg        Config
	calls      *calls.Store
	seeds      []string // the addresses given to New
	logger     *slog.Logger
	given      []*node // the nodes at these addresses
	created    time.Time
	dial       []grpc.DialOption
	topology   atomic.Pointer[topology]
	learned    chan struct{} // closed when the first useful topology arrives
	first      string        // the address that has sent the first topology; only follow uses it
	doubts     chan struct{} // capacity 1; signals that a request has timed out
	requests   sync.Pool     // of *request
	budget     budget
	waitBudget budget // of watches and reads that wait
	detours    detours

	ctx     context.Context // of all goroutines; ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
	once    sync.Once // closes learned

	mu      sync.Mutex // guards the fields below
	nodes   map[string]*node
	causes  map[string]string // why each address given to New has last sent no topology
	refusal error             // of a node that does not know the user; nil if there was none
	closed  bool
}

// MarshalJSON returns an error, because a Client is only a handle.
func (*Client) MarshalJSON() ([]byte, error) {
	return nil, errors.New("it is a handle, and has no data; encode its addresses")
}

// New returns a client of the cluster that the nodes at addrs belong to. It asks them for
// the cluster's topology, and returns when one has answered or when ctx ends. If ctx has
// no deadline, New waits for 15 seconds at most. After that
// the client finds the nodes itself, and ctx has no effect. The client also sends requests
// to addrs if it cannot reach the addresses that the nodes advertise. New copies cfg. A nil
// cfg means [DefaultConfig].
//
// The error wraps ErrInvalidConfig and lists every fault, or it wraps ErrTimeout and says
// for each address why it has not answered. It wraps ErrUnauthenticated if a node does not know the user.
func New(ctx context.Context, addrs []string, cfg *Config) (*Client, error) {
	if cfg == nil {
		cfg = DefaultConfig()
	}
	if err := cfg.check(cfg.checkAddrs(addrs)); err != nil {
		return nil, err
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, newTimeout)
		defer cancel()
	}
	c := &Client{
		cfg: *cfg, seeds: slices.Clone(addrs), logger: cfg.Logger, created: time.Now(),
		learned: make(chan struct{}), doubts: make(chan struct{}, 1), nodes: map[string]*node{}, causes: map[string]string{},
		requests: sync.Pool{New: func() any { return newRequest() }},
	}
	if c.logger == nil {
		c.logger = slog.New(slog.DiscardHandler)
	}
	c.calls = calls.New(sender{c}, cfg.Timeout, cfg.AttemptTimeout)
	c.dial = dialOptions(cfg)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	for _, addr := range c.seeds {
		c.given = append(c.given, c.newNode(addr))
	}
	c.running.Go(c.follow)
	c.running.Go(c.detectSilence)
	select {
	case <-c.learned:
		if c.topology.Load() != nil {
			return c, nil
		}
		c.Close()
		return nil, &Error{Op: "connect", Kind: ErrUnauthenticated, Detail: c.refusal.Error()}
	case <-ctx.Done():
		c.Close()
		kind := ErrTimeout
		if errors.Is(ctx.Err(), context.Canceled) {
			kind = context.Canceled
		}
		return nil, &Error{Op: "connect", Kind: kind, Detail: "no node has sent the topology: " + c.listCauses(), Cause: ctx.Err()}
	}
}

// listCauses returns why each address given to New has sent no topology, a line for each. The client must be closed.
func (c *Client) listCauses() string {
	lines := make([]string, len(c.seeds))
	for i, addr := range c.seeds {
		lines[i] = addr + ": " + cmp.Or(c.causes[addr], "no answer yet")
	}
	return strings.Join(lines, "\n")
}

// Close ends the client and waits until its goroutines and connections have ended. Running
// requests fail with ErrClosed, and their outcome is unknown. Close is idempotent.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.running.Wait()
}

// connect returns a gRPC connection to addr. It connects when the first stream starts.
func (c *Client) connect(addr string) (*grpc.ClientConn, error) {
	if err := c.cfg.checkPath(addr); err != nil {
		return nil, err
	}
	target := url.URL{Scheme: "passthrough", Path: "/" + addr} // the dialer resolves it
	return grpc.NewClient(target.String(), c.dial...)
}

// dialOptions returns the gRPC options of all connections.
func dialOptions(cfg *Config) []grpc.DialOption {
	secure := insecure.NewCredentials()
	if cfg.TLS != nil {
		secure = credentials.NewTLS(cfg.TLS) // NewTLS copies it
	}
	return []grpc.DialOption{
		grpc.WithTransportCredentials(secure),
		grpc.WithPerRPCCredentials(authorization(cfg.credentials().Authorization())),
		grpc.WithDefaultCallOptions(
			grpc.ForceCodecV2(frame.Codec{}),
			grpc.MaxCallRecvMsgSize(maxReplyBytes),
		),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingTimeout, PermitWithoutStream: true}),
		grpc.WithReadBufferSize(ioBuffer),
		grpc.WithWriteBufferSize(ioBuffer),
		grpc.WithInitialWindowSize(window),
		grpc.WithInitialConnWindowSize(window),
		// The client itself decides when to connect again and which requests to repeat.
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
		grpc.WithNoProxy(),
		grpc.WithContextDialer(dialerOf(cfg)),
	}
}

// authorization says who the client is, in the metadata of each call. It is empty if the client does not say it.
type authorization string

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (a authorization) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if a == "" {
		return nil, nil
	}
	return map[string]string{"authorization": string(a)}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. Config.checkPath has decided it.
func (a authorization) RequireTransportSecurity() bool { return false }

// dialerOf returns the function that connects to nodes: Config.Dial, or TCP.
func dialerOf(cfg *Config) func(ctx context.Context, addr string) (net.Conn, error) {
	if cfg.Dial != nil {
		return cfg.Dial
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", addr)
	}
}
