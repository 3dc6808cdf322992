package tcpframes

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
	"github.com/dynamo-kv/dynamo/internal/testkit/memconn"
)

// relay sends a document of about 1 KiB to b, and returns its size on the link when it has arrived.
func (a *testNode) relay(t *testing.T, b *testNode, r *relays) uint64 {
	t.Helper()
	before := a.Stats().Sent.Bytes
	e, _ := r.next(a.mono())
	if !a.Send("b:1", e) {
		t.Fatal("a message is refused")
	}
	<-b.delivered
	return a.Stats().Sent.Bytes - before
}

// Messages are compressed from the ping after the peer has come to another datacentre, until the one after it has
// returned. Connections that break do no harm.
func TestPeerMovesToAnotherDatacentre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memconn.New()
		var moved atomic.Bool
		a := startIn(t, n, "a", func(addr string) core.Distance {
			if addr == "b:1" && moved.Load() {
				return core.OtherDatacentre
			}
			return core.OtherZone
		})
		b, r := start(t, n, "b"), newRelays()
		for range 3 {
			for _, remote := range []bool{false, true} {
				moved.Store(remote)
				time.Sleep(transport.PingAfter + time.Second)
				a.relay(t, b, r)
				if size := a.relay(t, b, r); (size < 700) != remote {
					t.Errorf("a message has %d bytes on the link; the peer is in another datacentre: %v", size, remote)
				}
			}
			a.Redial("b:1")
		}
		a.relay(t, b, r)
		n.Split([]string{"a"}, []string{"b"})
		a.ask(t, 1) // is lost
		time.Sleep(transport.PingAfter + transport.PingTimeout + time.Second)
		n.Heal()
		a.relay(t, b, r)
		if s := b.Stats(); s.Invalid != 0 {
			t.Errorf("%d malformed messages arrive", s.Invalid)
		}
	})
}

// Both sides keep the same dictionary while the sender does not use it.
func TestMessagesWithinAZoneAreNotCompressed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memconn.New()
		var distance atomic.Value
		a := startIn(t, n, "a", func(string) core.Distance { return distance.Load().(core.Distance) })
		b, r := start(t, n, "b"), newRelays()
		for _, d := range []core.Distance{core.SameZone, core.OtherZone, core.SameZone} {
			distance.Store(d)
			time.Sleep(transport.PingAfter + time.Second)
			size := uint64(0)
			for range 50 {
				size = a.relay(t, b, r)
			}
			if (size > 900) != (d == core.SameZone) {
				t.Errorf("a message has %d bytes on the link; the peer is in the same zone: %v", size, d == core.SameZone)
			}
		}
	})
}

// A damaged stream ends its connection, with a log line.
func TestDamagedStreamEndsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memconn.New()
		var log bytes.Buffer
		b := startWith(t, n, "b", protocol(nil), transport.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		conn, err := n.Dialer("a")(t.Context(), "b:1")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		peer, p := dialAsPeer(t, conn), beginStream()
		var enc wire.Encoder
		e, _ := newRelays().next(0)
		for i := range 2 {
			b := pack(t, p, enc.Encode(0, []core.Envelope{*e}, func(size int) []byte { return make([]byte, size) }))
			b[len(b)-1] += byte(i)
			copy(peer.Alloc(len(b)), b)
			if err := peer.Send(); err != nil {
				t.Fatal(err)
			}
		}
		<-b.delivered
		if _, err := peer.Next(); err == nil {
			t.Error("the connection goes on")
		}
		synctest.Wait()
		if s := b.Stats(); s.Invalid != 1 || s.Received.Envelopes != 1 {
			t.Errorf("the stats are %+v", s)
		}
		if want := "the compressed stream is damaged"; !strings.Contains(log.String(), want) {
			t.Errorf("the log does not say %q:\n%s", want, log.String())
		}
	})
}

// dialAsPeer sends the preface over a connection and reads the hello.
func dialAsPeer(t *testing.T, conn net.Conn) *frame.Conn {
	t.Helper()
	if _, err := io.WriteString(conn, Preface); err != nil {
		t.Fatal(err)
	}
	peer := frame.NewConn(conn, maxFrame)
	if _, err := peer.Next(); err != nil {
		t.Fatal(err)
	}
	return peer
}

// If compression fails, the message goes uncompressed.
func TestCompressionFails(t *testing.T) {
	near, far := net.Pipe()
	defer func() { _, _ = near.Close(), far.Close() }()
	l := &link{conn: frame.NewConn(near, maxFrame), packer: beginStream()}
	if err := l.packer.encoder.Close(); err != nil {
		t.Fatal(err)
	}
	const message = "a message"
	b := l.alloc(len(message))
	copy(b, message)
	l.pack(b, 1)
	go func() { _ = l.conn.Send() }()
	got, err := frame.NewConn(far, maxFrame).Next()
	if err != nil || string(got) != message || l.packer != nil {
		t.Errorf("%q arrives: %v", got, err)
	}
}
