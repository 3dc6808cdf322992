package httpapi

import (
	"bytes"
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// instant is a backend that returns its result at once.
type instant struct{ result clientop.Result }

func (b instant) Do(context.Context, *clientop.Request, time.Duration) clientop.Result {
	return b.result
}

func (instant) Status() telemetry.ClusterStatus { return telemetry.ClusterStatus{} }

func (instant) Refuses(clientop.Connection, clientop.Op, kvstore.Key, time.Duration) contract.Code {
	return contract.CodeOK
}

// sink is a response that drops the body.
type sink struct {
	header http.Header
	status int
}

func (s *sink) Header() http.Header         { return s.header }
func (s *sink) WriteHeader(status int)      { s.status = status }
func (s *sink) Write(b []byte) (int, error) { return len(b), nil }

// served returns a function that handles a request with a value of 100 bytes, without
// net/http and without a node.
func served(tb testing.TB, op clientop.Op) (once func()) {
	tb.Helper()
	value := make([]byte, 100)
	set := siblings(string(value))
	method, target, result := http.MethodGet, "/v1/kv/key-1234", found(set)
	if op == clientop.OpPut {
		method, target = http.MethodPut, target+"?overwrite"
		result = clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Context: set.Clock, Acknowledged: 2, Required: 2}
	}
	s := newServer(instant{result}).Server // the checker would be measured too
	body := bytes.NewReader(value)
	r, err := http.NewRequestWithContext(context.Background(), method, "http://node"+target, body)
	if err != nil {
		tb.Fatal(err)
	}
	w := &sink{}
	return func() {
		body.Reset(value)
		w.header = make(http.Header)
		s.ServeHTTP(w, r)
		if w.status >= http.StatusBadRequest {
			tb.Fatalf("the status is %d", w.status)
		}
	}
}

// TestAllocations limits the allocations for a request. One is the header map of the test,
// and three are its growth: the response to a get has nine headers, and the smallest Go map
// has space for eight.
func TestAllocations(t *testing.T) {
	for op, most := range map[clientop.Op]float64{clientop.OpGet: 12, clientop.OpPut: 12} {
		if n := testing.AllocsPerRun(100, served(t, op)); n > most {
			t.Errorf("a %s allocates %v times; want at most %v", op, n, most)
		}
	}
}

// BenchmarkServeHTTP measures what this package adds to a request with a value of 100
// bytes.
func BenchmarkServeHTTP(b *testing.B) {
	for _, op := range []clientop.Op{clientop.OpGet, clientop.OpPut} {
		b.Run(op.String(), func(b *testing.B) {
			once := served(b, op)
			b.ReportAllocs()
			for b.Loop() {
				once()
			}
		})
	}
}
