package framed

import (
	"io"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/dynamo-kv/dynamo/internal/frame"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
	"github.com/dynamo-kv/dynamo/internal/transport"
	"github.com/dynamo-kv/dynamo/internal/transport/socket"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestConformance(t *testing.T) {
	transporttest.Run(t, func(testing.TB) transporttest.Network { return &loopback{} })
}

// All nodes are in other datacentres.
func TestConformanceCompressed(t *testing.T) {
	transporttest.Run(t, func(testing.TB) transporttest.Network { return &loopback{isRemote: everyone} })
}

func everyone(string) bool { return true }

func BenchmarkRoundTrip(b *testing.B) { transporttest.RoundTrip(b, &loopback{}) }

// loopback creates transports that listen on the loopback interface.
type loopback struct {
	transporttest.Names
	isRemote func(addr string) bool
}

func (l *loopback) Start(tb testing.TB, addr string, h transport.Handler, mono func() time.Duration) (transport.Transport, string) {
	tb.Helper()
	t, err := New(Options{Self: "n1", Handler: h, Mono: mono, Dial: l.Dial, IsRemote: l.isRemote})
	if err != nil {
		tb.Fatal(err)
	}
	return t, serve(tb, t, addr)
}

// serve makes t listen on addr. Its Close ends that.
func serve(tb testing.TB, t *Transport, addr string) string {
	tb.Helper()
	ln := transporttest.Listen(tb, addr)
	t.running.Go(func() {
		if err := t.Serve(ln); err != nil {
			tb.Errorf("serving: %v", err)
		}
	})
	return ln.Addr().String()
}

// Inject connects as a peer of its own and sends b after the hello.
func (*loopback) Inject(tb testing.TB, addr string, b []byte) error {
	tb.Helper()
	conn, err := socket.Dial(tb.Context(), addr)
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
