package httpjson

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/dynamo-kv/dynamo/internal/net/transport"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
	"github.com/dynamo-kv/dynamo/internal/testkit/transporttest"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func TestConformance(t *testing.T) { transporttest.Run(t, posts(nil)) }

func BenchmarkRoundTrip(b *testing.B) { transporttest.RoundTrip(b, posts(nil)) }

// posts returns the protocol. created gets each server before its first request, and may be nil.
func posts(created func(*Server)) transporttest.Protocol {
	serve := func(tb testing.TB, t *transport.Transport, ln net.Listener) (stop func()) {
		s, mux := NewServer(t, slog.New(slog.DiscardHandler)), http.NewServeMux()
		if created != nil {
			created(s)
		}
		for path, h := range s.Routes() {
			mux.Handle(path, h)
		}
		server := &http.Server{Handler: mux, ConnContext: s.ConnContext, ReadHeaderTimeout: time.Minute}
		return transporttest.Go(tb, func() error { return server.Serve(ln) }, func() {
			_ = server.Close()
			s.Close()
		})
	}
	return transporttest.Protocol{Carrier: Carrier(), Serve: serve, Inject: inject}
}

// inject connects as a peer of its own and sends b. It converts b to JSON if it is a valid
// batch.
func inject(tb testing.TB, addr string, b []byte) error {
	tb.Helper()
	batch := new(peerpb.Batch)
	if err := batch.UnmarshalVT(b); err == nil {
		if b, err = (protojson.MarshalOptions{UseEnumNumbers: true}).Marshal(batch); err != nil {
			tb.Fatal(err)
		}
	}
	_, err := checkReply(request(tb, http.MethodPost, addr, b))
	return err
}

// request sends a body to EnvelopesPath and returns the response.
func request(tb testing.TB, method, addr string, body []byte) (status int, reply []byte) {
	tb.Helper()
	client := &http.Client{Transport: new(http.Transport)}
	defer client.CloseIdleConnections()
	req, err := http.NewRequestWithContext(tb.Context(), method, "http://"+addr+EnvelopesPath, bytes.NewReader(body))
	if err != nil {
		tb.Fatal(err)
	}
	res, err := client.Do(req)
	if err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	if reply, err = io.ReadAll(res.Body); err != nil {
		tb.Fatal(err)
	}
	return res.StatusCode, reply
}
