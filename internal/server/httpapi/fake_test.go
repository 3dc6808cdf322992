package httpapi

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// fake is a backend that returns a fixed result and records requests.
type fake struct {
	result  clientop.Result
	status  telemetry.ClusterStatus
	mu      sync.Mutex
	asked   *clientop.Request // the latest request
	timeout time.Duration
	refuses contract.Code // the result of Refuses; 0 means CodeOK
}

func (f *fake) Refuses(clientop.Connection, clientop.Op, kvstore.Key, time.Duration) contract.Code {
	return cmp.Or(f.refuses, contract.CodeOK)
}

func (f *fake) Do(_ context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked, f.timeout = q, timeout
	return f.result
}

func (f *fake) Status() telemetry.ClusterStatus { return f.status }

// goroutineStarter is a rules.Starter that calls a backend with a goroutine for each request.
type goroutineStarter struct{ backend rules.Backend }

func (s goroutineStarter) Start(ctx context.Context, q *clientop.Request, timeout time.Duration, ready func()) func() clientop.Result {
	result := make(chan clientop.Result, 1)
	go func() {
		result <- s.backend.Do(ctx, q, timeout)
		ready()
	}()
	return func() clientop.Result { return <-result }
}

func (goroutineStarter) Process() {}

var testLimits = rules.Limits{Replicas: func() int { return 3 }, Partitions: func() int { return 16 }, MaxValueBytes: 1 << 10, Timeout: 2 * time.Second}

// noMetrics is a handler of /metrics.
var noMetrics = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "text/plain") })

func newServer(b rules.Backend) *checkedServer {
	return newChecked(Options{Backend: b, Limits: testLimits, IdleTimeout: time.Hour, Logger: slog.New(slog.DiscardHandler)})
}

// call sends one request to a server with the backend f.
func call(t *testing.T, f *fake, method, target, body string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	return callBackend(t, f, method, target, body, headers...)
}

func callBackend(t *testing.T, b rules.Backend, method, target, body string, headers ...string) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	if r.Header.Get(HeaderRequestID) == "" {
		r.Header.Set(HeaderRequestID, "r1")
	}
	w := httptest.NewRecorder()
	newServer(b).ServeHTTP(w, r)
	return w
}

func wantStatus(t *testing.T, w *httptest.ResponseRecorder, status int) {
	t.Helper()
	if w.Code != status {
		t.Fatalf("status %d, want %d (%s): %s", w.Code, status, http.StatusText(status), w.Body)
	}
}

// dot returns the dot of an actor with this counter.
func dot(counter uint64) version.Dot {
	return version.Dot{Actor: actorOf("n1"), Counter: counter}
}

func actorOf(n id.Node) version.Actor {
	return version.Actor{Node: n, Epoch: version.Epoch{Start: 7, Seq: 1}}
}

// siblings returns a set of values that were written without a context.
func siblings(values ...string) version.Siblings {
	var s version.Siblings
	for i, v := range values {
		s, _ = s.Put(version.Clock{}, actorOf("n1"), version.Write{
			Timestamp: time.Date(2026, 11, 24, 10, 0, i, 5000000, time.UTC).UnixNano(),
			Data:      []byte(v),
			Tombstone: v == tombstone,
		})
	}
	return s
}

// tombstone is a value that siblings turns into a tombstone.
const tombstone = "\x00tombstone"

// found returns the result of a read that has found s.
func found(s version.Siblings) clientop.Result {
	return clientop.Result{Code: contract.CodeOK, Set: s, Context: s.Clock, Acknowledged: 2, Required: 2}
}
