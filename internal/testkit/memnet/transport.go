package memnet

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/transport"
	"github.com/dynamo-kv/dynamo/internal/transport/assembly"
	"github.com/dynamo-kv/dynamo/internal/transport/outbox"
	"github.com/dynamo-kv/dynamo/internal/transport/wire"
)

// partBytes is the size of a part of a large message.
const partBytes = 256 << 10

var _ transport.Transport = (*Transport)(nil)

// Transport is the transport of one node in a Network.
type Transport struct {
	*outbox.Table // queues for the peers

	network *Network
	addr    string
	handler transport.Handler
	mono    func() time.Duration
	count   transport.Counters
	large   *assembly.Assembler
	cancel  context.CancelFunc // ends the goroutines of the peers

	mu      sync.Mutex
	closed  bool
	inbound sync.WaitGroup // messages that are being received; Add needs mu
}

func newTransport(n *Network, addr string, h transport.Handler, mono func() time.Duration) *Transport {
	ctx, cancel := context.WithCancel(context.Background())
	t := &Transport{network: n, addr: addr, handler: h, mono: mono, cancel: cancel, large: assembly.NewAssembler(assembly.NewMemory())}
	t.Table = outbox.NewTable(ctx, outbox.Options{
		Handler: h, Mono: mono, Count: &t.count, Logger: slog.New(slog.DiscardHandler), PartBytes: partBytes,
		Sender: func(p *outbox.Peer) outbox.Sender {
			return &sender{t: t, peer: p}
		},
	})
	return t
}

// Reach does nothing, because there are no delays after failures.
func (t *Transport) Reach(string) {}

// sender sends to one address. Its only state of a connection is the resolved address.
type sender struct {
	t    *Transport
	peer *outbox.Peer
	to   string // resolved address; empty if it must be resolved again
	enc  wire.Encoder
}

// Ready resolves the address and returns true.
func (s *sender) Ready() bool {
	if s.to == "" {
		s.to = s.t.network.resolve(s.peer.Addr())
	}
	return true
}

// Reaches returns true, because there are no certificates.
func (s *sender) Reaches(id.Node) bool { return true }

// Broken returns nil, because there are no connections.
func (s *sender) Broken() <-chan struct{} { return nil }

// Drop makes the next Ready resolve the address again.
func (s *sender) Drop() {
	s.to = ""
	s.peer.Lost()
}

// Format returns the newest format, which all nodes in the network read.
func (s *sender) Format() core.Format { return core.FormatNewest }

// Answers returns nil, because SendPart returns the answers.
func (s *sender) Answers() <-chan wire.PartAnswer { return nil }

// SendPart sends a part, which counts as one envelope for losses.
func (s *sender) SendPart(p *wire.Part) outbox.Fate {
	to, _, f := s.t.network.route(link{from: s.t.addr, to: s.to}, make([]core.Envelope, 1))
	switch f {
	case refused:
		return outbox.Unsent
	case lost:
		s.t.count.SentPart(p.Last(), 0)
		return outbox.Lost
	case arrives:
	}
	defer to.inbound.Done()
	b := wire.EncodePart(p, func(size int) []byte { return make([]byte, size) })
	s.t.count.SentPart(p.Last(), len(b))
	if err := to.receive(b); err != nil {
		return outbox.Refused
	}
	return outbox.Taken
}

// Send sends a message. Faults may drop it or a part of its envelopes.
func (s *sender) Send(now time.Duration, envelopes []core.Envelope) {
	to, left, f := s.t.network.route(link{from: s.t.addr, to: s.to}, envelopes)
	switch f {
	case refused:
		s.Drop()
		s.peer.Fail(left)
	case lost:
		s.t.count.Sent(len(envelopes), 0)
	case arrives:
		defer to.inbound.Done()
		b := s.enc.Encode(now, left, func(size int) []byte { return make([]byte, size) })
		s.t.count.Sent(len(envelopes), len(b))
		_ = to.receive(b) // receive counts the error, and the sender would not get it
	}
}

// enter counts a message that is about to be received. It returns false if the transport is
// closed. If it returns true, the caller must call inbound.Done.
func (t *Transport) enter() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.inbound.Add(1)
	return true
}

// receive delivers a message or processes a part. The caller has called enter.
func (t *Transport) receive(b []byte) error {
	defer t.handler.Process()
	var d wire.Decoder
	now := t.mono()
	r, err := d.Decode(now, b, t.handler.Deliver)
	var refused error
	if r.Part != nil {
		r, refused, err = t.large.Receive(now, &d, r.Part, t.handler.Deliver)
	}
	t.count.Received(r.Delivered, r.Unknown, len(b), err)
	return errors.Join(refused, err)
}

// Stats returns the counts of the transport.
func (t *Transport) Stats() transport.Stats { return t.count.Stats() }

// Close removes the transport from the network and ends its goroutines.
func (t *Transport) Close() error {
	t.mu.Lock()
	first := !t.closed
	t.closed = true
	t.mu.Unlock()
	if first {
		t.cancel()
		t.network.leave(t)
	}
	t.inbound.Wait()
	t.Table.Close()
	t.large.Close()
	return nil
}
