package tcpframes

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func TestConformance(t *testing.T) { transporttest.Run(t, protocol(nil)) }

// All nodes are in other datacentres.
func TestConformanceCompressed(t *testing.T) { transporttest.Run(t, protocol(everyone)) }

func BenchmarkRoundTrip(b *testing.B) { transporttest.RoundTrip(b, protocol(nil)) }

func everyone(string) core.Distance { return core.OtherDatacentre }

func protocol(distanceTo func(addr string) core.Distance) transporttest.Protocol {
	return transporttest.Protocol{Carrier: Carrier(distanceTo), Serve: serve, Inject: inject}
}

func serve(tb testing.TB, t *transport.Transport, ln net.Listener) (stop func()) {
	s := NewServer(t, nil)
	return transporttest.Go(tb, func() error { return s.Serve(ln) }, s.Close)
}

// inject connects as a peer of its own and sends b after the hello.
func inject(tb testing.TB, addr string, b []byte) error {
	tb.Helper()
	conn, err := transport.Dial(tb.Context(), addr)
	if err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		tb.Fatal(err)
	}
	if _, err := io.WriteString(conn, Preface); err != nil {
		return err
	}
	peer := frame.NewConn(conn, maxFrame)
	if _, err := peer.Next(); err != nil { // the hello
		return err
	}
	for _, message := range []string{string(b), ping} {
		copy(peer.Alloc(len(message)), message)
		if err := peer.Send(); err != nil {
			return err
		}
	}
	if _, err := peer.Next(); err != nil { // the connection is still open
		return err
	}
	return nil
}
