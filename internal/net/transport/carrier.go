package transport

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// ErrFinished means that a peer has accepted a message and wants no more over this connection.
// That is no failure, so the next connection may follow at once.
var ErrFinished = errors.New("the peer has closed the connection")

// OlderReleaseError means that a peer runs a release before 0.10. It gets no messages, because it could misread them.
type OlderReleaseError struct {
	// Format is the newest format that the peer reads. It is 0 if the peer has answered like release 0.1, which may also
	// mean that it is some other HTTP server.
	Format core.Format
}

func (e *OlderReleaseError) Error() string {
	return fmt.Sprintf("the peer reads message format %d, and at least %d is needed", e.Format, core.FormatOldest)
}

// Carrier is a protocol that carries messages over a connection.
type Carrier struct {
	// Handshake waits for the peer's hello on a new connection to addr. nodes says who the peer
	// can be. It returns the link and the newest format that the peer reads. The transport closes
	// conn if the handshake fails or takes too long.
	Handshake func(conn net.Conn, addr string, nodes certs.Nodes) (Link, core.Format, error)

	// CheckAddr refuses an address before the transport connects to it. It may be nil.
	CheckAddr func(addr string) error

	// PartBytes is the size of a part of a large message.
	PartBytes int
}

// Link is a connection to a peer that has sent its hello. One goroutine at a time sends, and another
// one receives. After any error the transport closes the link.
type Link interface {
	// Send encodes and sends m, which is valid until it returns. It must call m.Begin before any of
	// m can reach the peer. If it has not, the requests in m are returned to their senders.
	Send(m *Message) error
	// Receive waits for the next answer to a part, or for the end of the connection. A peer answers
	// each part once.
	Receive() (wire.PartAnswer, error)
	// Close closes the connection and ends running calls. It is called once, on any goroutine.
	Close() error
}

// Prompt is implemented by a Link that can usually send without blocking.
type Prompt interface {
	// Reserve reports whether a message can be sent now. If so, the caller must call SendAtOnce.
	Reserve() bool
	// SendAtOnce is like Send, but it never blocks, and m may have no envelopes. It reports whether
	// the whole message was sent. If not, the caller must call Finish, even after Close.
	SendAtOnce(m *Message) bool
	// Finish sends the rest of a message, if there is one.
	Finish() error
}

// Message is what a link sends: a batch of envelopes, or a part of a large one.
type Message struct {
	Now       time.Duration   // Mono when the message was formed
	Envelopes []core.Envelope // empty for a part
	Part      *wire.Part      // nil for a batch

	peer  *peer
	begun bool // it may have reached the peer
}

// Encode encodes m into memory from alloc.
func (m *Message) Encode(alloc func(size int) []byte) []byte {
	if m.Part != nil {
		return wire.EncodePart(m.Part, alloc)
	}
	enc := m.peer.t.encoders.Get().(*wire.Encoder)
	defer m.peer.t.encoders.Put(enc)
	return enc.Encode(m.Now, m.Envelopes, alloc)
}

// EncodeJSON encodes m as JSON. If it returns false, m must not be sent.
func (m *Message) EncodeJSON() (body []byte, ok bool) {
	t := m.peer.t
	var err error
	if m.Part != nil {
		body, err = wire.EncodePartJSON(m.Part)
	} else {
		enc := t.encoders.Get().(*wire.Encoder)
		defer t.encoders.Put(enc)
		body, err = enc.EncodeJSON(m.Now, m.Envelopes)
	}
	if err != nil {
		t.options.Logger.Error("cannot encode message to peer", "addr", m.peer.addr, "error", err)
		return nil, false
	}
	// If this process was suspended after the deadlines were encoded, the peer would accept
	// expired messages.
	return body, t.options.Mono()-m.Now <= Silence
}

// Begin counts m as sent. bytes is its size on the link. A large envelope counts with its last part.
func (m *Message) Begin(bytes int) {
	envelopes := len(m.Envelopes)
	if m.Part != nil && m.Part.Last() {
		envelopes = 1
	}
	m.begun = true
	m.peer.t.count.sent.add(envelopes, bytes)
}
