package httpjson

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/certs"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/transport/outbox"
	"github.com/dynamo-kv/dynamo/internal/transport/pause"
	"github.com/dynamo-kv/dynamo/internal/transport/wire"
)

// sender sends batches to one address, one at a time, and reuses its connection.
type sender struct {
	t      *Transport
	peer   *outbox.Peer
	client *Client
	rule   certs.Rule
	pauses uint64 // pause count of this process at the latest request
}

// Ready reports whether the sender may send, or must wait after a failure. If nodes have certificates,
// it connects to find out who the peer is.
func (s *sender) Ready() bool {
	return s.peer.Pace.Due() && (!s.rule.NodeCertificates || s.meet())
}

// Broken returns nil, because each request detects a broken connection itself.
func (s *sender) Broken() <-chan struct{} { return nil }

// Answers returns nil, because SendPart waits for the answers.
func (s *sender) Answers() <-chan wire.PartAnswer { return nil }

// Drop closes the connection, which is idle, and forgets who the peer is.
func (s *sender) Drop() {
	s.client.closeIdle()
	s.client.format.Store(0)
	s.client.nodes.Store(nil)
	s.peer.Lost()
}

// Format returns the newest format that the peer reads. If it is not known, Format connects
// to the peer.
func (s *sender) Format() core.Format {
	if !s.meet() {
		return 0
	}
	return core.Format(s.client.format.Load())
}

// Reaches reports whether the peer can be the node with this ID.
func (s *sender) Reaches(to id.Node) bool {
	nodes := s.client.nodes.Load()
	return nodes == nil || nodes.Include(to)
}

// meet connects to the peer if there was no connection before. It reports whether that was possible.
func (s *sender) meet() bool {
	if s.client.format.Load() != 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(s.t.ctx, connectTimeout)
	defer cancel()
	err := s.client.requestHello(ctx, s.peer.Addr())
	if err != nil {
		s.failed(false, err)
	}
	return err == nil
}

// failed records a failure, which delays the next attempt.
func (s *sender) failed(sent bool, err error) {
	attempts := s.peer.Pace.Failed()
	s.t.logger.Debug("sending to peer failed", "addr", s.peer.Addr(), "sent", sent, "attempt", attempts, "error", err)
}

// Send sends a batch and waits for the response. Requests that were certainly not sent are
// returned to their senders.
func (s *sender) Send(now time.Duration, envelopes []core.Envelope) {
	s.refresh()
	enc := s.t.encoders.Get().(*wire.Encoder)
	defer s.t.encoders.Put(enc)
	body, err := enc.EncodeJSON(now, envelopes)
	if err != nil {
		s.t.logger.Error("cannot encode message to peer", "addr", s.peer.Addr(), "error", err)
		s.peer.Fail(envelopes)
		return
	}
	if s.t.mono()-now > pause.Silence {
		// This process was suspended after the deadlines were encoded. The peer would
		// accept expired messages.
		s.peer.Fail(envelopes)
		return
	}
	sent, _, err := s.post(min(TimeFor(len(body)), latest(envelopes)-now), body, func() {
		s.t.count.Sent(len(envelopes), len(body))
	})
	if !sent {
		s.peer.Fail(envelopes)
	}
	if err != nil {
		s.failed(sent, err)
		return
	}
	s.peer.Pace.Succeeded()
}

// refresh closes the connections if this process was suspended, because they may be too
// old.
func (s *sender) refresh() {
	if pauses := s.t.pauses.Now(); pauses != s.pauses {
		s.client.closeIdle()
		s.pauses = pauses
	}
}

// SendPart sends a part of a large message and waits for the response.
func (s *sender) SendPart(p *wire.Part) outbox.Fate {
	s.refresh()
	body, err := wire.EncodePartJSON(p)
	if err != nil {
		s.t.logger.Error("cannot encode message to peer", "addr", s.peer.Addr(), "error", err)
		return outbox.Refused
	}
	sent, raw, err := s.post(TimeFor(len(body)), body, func() { s.t.count.SentPart(p.Last(), len(body)) })
	var reply EnvelopesReply
	if err == nil {
		err = json.Unmarshal(raw, &reply)
	}
	switch {
	case err != nil:
		s.failed(sent, err)
		if sent {
			return outbox.Lost
		}
		return outbox.Unsent
	case reply.Part != PartTaken: // a node that does not understand parts leaves this field empty
		return outbox.Refused
	}
	s.peer.Pace.Succeeded()
	return outbox.Taken
}

// post sends a body. sent reports whether it may have reached the peer, and raw is the
// response. begun is called before the body is sent.
func (s *sender) post(timeout time.Duration, body []byte, begun func()) (sent bool, raw []byte, err error) {
	ctx, cancel := context.WithTimeout(s.t.ctx, timeout)
	defer cancel()
	var left atomic.Bool
	raw, status, err := s.client.post(ctx, s.peer.Addr(), EnvelopesPath, body, maxReplyBytes, func() {
		left.Store(true)
		begun()
	})
	if err == nil {
		err = failure(status, raw)
	}
	return left.Load(), raw, err
}

// latest returns the latest deadline of the envelopes. After it the request is useless.
func latest(envelopes []core.Envelope) time.Duration {
	at := envelopes[0].Deadline
	for i := range envelopes {
		at = max(at, envelopes[i].Deadline)
	}
	return at
}
