package httpjson

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/protojson"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
	"github.com/dynamo-kv/dynamo/internal/transport"
)

func TestMain(m *testing.M) {
	// Before a server closes a connection, it waits half a second, so that its last
	// response arrives.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

func TestConformance(t *testing.T) {
	transporttest.Run(t, func(testing.TB) transporttest.Network { return &loopback{} })
}

func BenchmarkRoundTrip(b *testing.B) { transporttest.RoundTrip(b, &loopback{}) }

// loopback creates transports that listen on the loopback interface.
type loopback struct{ transporttest.Names }

// served is a transport with its HTTP server. Its Close stops both.
type served struct {
	*Transport
	server *http.Server
	ended  chan error
}

func (s *served) Close() error {
	err := s.server.Close()
	if ended := <-s.ended; !errors.Is(ended, http.ErrServerClosed) {
		err = errors.Join(err, ended)
	}
	s.ended <- http.ErrServerClosed // for the next call
	return errors.Join(err, s.Transport.Close())
}

// serve makes t listen on addr. watch gets all requests and may be nil.
func serve(tb testing.TB, t *Transport, addr string, watch func(*http.Request)) (*served, string) {
	tb.Helper()
	ln := transporttest.Listen(tb, addr)
	mux := http.NewServeMux()
	for path, h := range t.Routes() {
		mux.Handle(path, h)
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if watch != nil {
			watch(r)
		}
		mux.ServeHTTP(w, r)
	})
	s := &served{
		Transport: t, ended: make(chan error, 1),
		server: &http.Server{Handler: handler, ConnContext: t.ConnContext, ReadHeaderTimeout: time.Minute},
	}
	go func() { s.ended <- s.server.Serve(ln) }()
	return s, ln.Addr().String()
}

func (l *loopback) Start(tb testing.TB, addr string, h transport.Handler, mono func() time.Duration) (transport.Transport, string) {
	tb.Helper()
	t, err := New(Options{Self: "n1", Handler: h, Mono: mono, Dial: l.Dial})
	if err != nil {
		tb.Fatal(err)
	}
	return serve(tb, t, addr, nil)
}

// Inject connects as a peer of its own and sends b. It converts b to JSON if it is a valid
// batch.
func (*loopback) Inject(tb testing.TB, addr string, b []byte) error {
	tb.Helper()
	batch := new(dynamov1.Batch)
	if err := batch.UnmarshalVT(b); err == nil {
		if b, err = (protojson.MarshalOptions{UseEnumNumbers: true}).Marshal(batch); err != nil {
			tb.Fatal(err)
		}
	}
	client := NewClient(nil)
	defer client.Close()
	raw, status, err := client.post(tb.Context(), addr, EnvelopesPath, b, maxReplyBytes, func() {})
	if err != nil {
		return err
	}
	return failure(status, raw)
}
