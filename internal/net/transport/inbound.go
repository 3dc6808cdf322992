package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// Inbound receives the messages of one connection from a peer. Only one goroutine at a time may use it.
type Inbound struct {
	t       *Transport
	from    string // address of the peer, for the log
	pauses  uint64 // pause count of this process at the start of the connection
	decoder wire.Decoder
	large   *assembler
}

// Accept returns the receiver for a connection with this TLS state, or an error if nodes may not use
// it. The caller must send Hello, and call Close at the end.
func (t *Transport) Accept(state *tls.ConnectionState, from string) (*Inbound, error) {
	senders, err := t.options.Rule.Nodes(state)
	if err != nil {
		if t.logs.refusedPeer.Due() {
			t.options.Logger.Warn("connection from a peer refused", "from", from, "error", err)
		}
		return nil, err
	}
	return &Inbound{t: t, from: from, pauses: t.pauses.Now(), decoder: wire.Decoder{Senders: senders}, large: newAssembler(t.memory)}, nil
}

// Hello returns the first message to the peer.
func (in *Inbound) Hello() []byte { return wire.EncodeHello(in.t.options.Self) }

// CheckAge must be called after a message has arrived. It returns an error if this process was
// suspended since the start of the connection, because the message may then be too old.
func (in *Inbound) CheckAge() error {
	if in.t.pauses.Now() != in.pauses {
		return fmt.Errorf("node %s was suspended for more than %s; connect again", in.t.options.Self, Silence)
	}
	return nil
}

// Receive delivers the envelopes of a message and does not keep its memory. size is that of the
// message on the link, where it may be compressed. If the message is a part, Receive returns the
// answer to the sender. The caller must call Process after the messages that have arrived together.
func (in *Inbound) Receive(message []byte, size int) (answer []byte, err error) {
	t := in.t
	now := t.options.Mono()
	r, err := in.decoder.Decode(now, message, t.options.Handler.Deliver)
	if r.Part != nil {
		var a wire.PartAnswer
		r, a, err = t.receivePart(now, &in.decoder, in.large, r.Part)
		answer = wire.EncodeAnswer(a)
	}
	t.count.countReceived(r, size, err)
	return answer, err
}

// Undecodable counts a message of this size that the carrier could not pass to Receive.
func (in *Inbound) Undecodable(size int, err error) {
	in.t.count.countReceived(wire.Result{}, size, err)
}

// Process has the handler process the delivered envelopes.
func (in *Inbound) Process() { in.t.options.Handler.Process() }

// Close drops the incomplete messages. err says why the connection ends. It is logged if the peer
// has sent a malformed message.
func (in *Inbound) Close(err error) {
	in.large.close()
	if (errors.Is(err, wire.ErrInvalid) || errors.Is(err, frame.ErrTooLarge)) && in.t.logs.malformed.Due() {
		in.t.options.Logger.Warn("malformed message from peer; connection closed", "from", in.from, "error", err)
	}
}

// ReceiveJSON delivers and processes a message in JSON, which must be from one of the senders. from
// is the address of the peer. The answer is nil unless the message is a part.
func (t *Transport) ReceiveJSON(message []byte, senders certs.Nodes, from string) (r wire.Result, answer *wire.PartAnswer, err error) {
	defer t.options.Handler.Process()
	d, now := wire.Decoder{Senders: senders}, t.options.Mono()
	if r, err = d.DecodeJSON(now, message, t.options.Handler.Deliver); r.Part != nil {
		answer = new(wire.PartAnswer)
		r, *answer, err = t.receivePart(now, &d, t.large, r.Part)
	}
	t.count.countReceived(r, len(message), err)
	if err != nil && t.logs.malformed.Due() {
		t.options.Logger.Warn("malformed batch from peer", "from", from, "error", err)
	}
	return r, answer, err
}

// receivePart adds a part to its message, and delivers that if it is complete.
func (t *Transport) receivePart(now time.Duration, d *wire.Decoder, large *assembler, p *wire.Part) (wire.Result, wire.PartAnswer, error) {
	r, refused, err := large.receive(now, d, p, t.options.Handler.Deliver)
	if refused != nil && t.logs.refusedPart.Due() {
		t.options.Logger.Warn("large message refused", "peer", p.From, "error", refused)
	}
	return r, wire.PartAnswer{Message: p.Message, Refused: refused != nil}, err
}
