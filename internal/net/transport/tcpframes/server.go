package tcpframes

import (
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
)

// silentFor is the silence after which an incoming connection is closed. The other side would have
// sent two pings in this time.
const silentFor = transport.Silence + transport.PingAfter

// delayAcksFor is the time after which delayAcks is called again. Linux returns to its default when an acknowledgement
// has waited for 40 ms.
const delayAcksFor = 10 * time.Millisecond

// NewServer returns a server that passes the messages of peers to t. Each connection must begin
// with Preface.
func NewServer(t *transport.Transport) *frame.Server {
	unpackers := &sync.Pool{New: func() any { return newUnpacker() }}
	return frame.NewServer(func(conn net.Conn) {
		to, err := t.Accept(certs.StateOf(conn), conn.RemoteAddr().String())
		if err != nil {
			return
		}
		in := incoming{to: to, conn: frame.NewConn(conn, maxFrame), unpackers: unpackers, delayAcks: delayAcks(conn)}
		to.Close(in.serve())
	})
}

// incoming is a connection from a peer.
type incoming struct {
	to        *transport.Inbound
	conn      *frame.Conn
	unpackers *sync.Pool // of *unpacker
	unpacker  *unpacker  // of the compressed stream; nil if there is none
	local     expander   // of the messages from a peer in this datacentre
	delayAcks func()     // see delayAcks
	delayedAt time.Time  // of the latest call of delayAcks
}

// serve delivers the messages of the connection, and returns why it has ended.
func (in *incoming) serve() error {
	err := in.handshake()
	for err == nil {
		if err = in.next(); err != nil || !in.conn.More() {
			in.to.Process()
		}
	}
	return err
}

// handshake reads the preface, which the listener has checked, and sends the hello.
func (in *incoming) handshake() error {
	if _, err := io.ReadFull(in.conn.Conn, make([]byte, len(Preface))); err != nil {
		return err
	}
	return in.send(in.to.Hello())
}

// next receives the next message.
func (in *incoming) next() error {
	now := time.Now()
	if now.Sub(in.delayedAt) >= delayAcksFor {
		in.delayAcks()
		in.delayedAt = now
	}
	b, err := in.conn.NextWithin(now, silentFor, transport.PingAfter/2)
	if err != nil {
		return err
	}
	if err := in.to.CheckAge(); err != nil {
		return err
	}
	return in.take(b)
}

// take processes a message: envelopes, a part, or a ping.
func (in *incoming) take(b []byte) error {
	if string(b) == ping {
		in.endStream()
		in.local.ping()
		return in.send(b)
	}
	size := len(b)
	b, err := in.unpack(b)
	if err != nil {
		in.to.Undecodable(size, err)
		return err
	}
	answer, err := in.to.Receive(b, size)
	if err != nil || answer == nil {
		return err
	}
	return in.send(answer)
}

// unpack decompresses a message if it is compressed.
func (in *incoming) unpack(b []byte) ([]byte, error) {
	if len(b) == 0 || b[0] != streamBegins && b[0] != streamGoesOn {
		return in.local.unpack(b)
	}
	if in.unpacker == nil {
		in.unpacker = in.unpackers.Get().(*unpacker)
	}
	return in.unpacker.unpack(b)
}

// endStream releases the memory of the compressed stream, if there is one.
func (in *incoming) endStream() {
	if in.unpacker != nil {
		in.unpacker.reset()
		in.unpackers.Put(in.unpacker)
		in.unpacker = nil
	}
}

// send sends a message to the peer, which must read it in time.
func (in *incoming) send(message []byte) error {
	if err := in.conn.SetWriteDeadline(time.Now().Add(silentFor)); err != nil {
		return err
	}
	copy(in.conn.Alloc(len(message)), message)
	if err := in.conn.Send(); err != nil {
		return fmt.Errorf("answer a peer: %w", err)
	}
	return nil
}
