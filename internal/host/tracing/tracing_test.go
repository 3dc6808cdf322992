package tracing

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

const (
	traceID = "0af7651916cd43dd8448eb211c80319c"
	// The last byte is 01 if the request is sampled.
	sampledParent   = "00-" + traceID + "-b7ad6b7169203331-01"
	unsampledParent = "00-" + traceID + "-b7ad6b7169203331-00"
)

// newTracer returns a tracer with this sample ratio, and a function that closes it and returns
// its spans.
func newTracer(t *testing.T, ratio float64) (*Tracer, func() tracetest.SpanStubs) {
	t.Helper()
	exporter := &keepingExporter{InMemoryExporter: tracetest.NewInMemoryExporter()}
	tracer, err := New(Options{Node: "n1", SampleRatio: ratio, Exporter: exporter, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return tracer, func() tracetest.SpanStubs {
		tracer.Close()
		return exporter.GetSpans()
	}
}

// keepingExporter keeps its spans after Shutdown.
type keepingExporter struct{ *tracetest.InMemoryExporter }

func (keepingExporter) Shutdown(context.Context) error { return nil }

// TestSpansOfMachines checks the spans of a request with a traceparent. They must be one trace,
// and the spans of the machines must keep their IDs.
func TestSpansOfMachines(t *testing.T) {
	tracer, end := newTracer(t, 0)
	began := time.Date(2026, 11, 26, 10, 0, 0, 0, time.UTC)
	tracer.clock = func() reading { return reading{wall: began.Add(3 * time.Second)} }
	request, done := tracer.Begin(t.Context(), clientop.OpPut, sampledParent, "r7")
	if request == nil {
		t.Fatal("the request is not traced, but its parent is sampled")
	}
	own := request.Child(0)
	ask := own.Child(1)
	tracer.Spans(3*time.Second, []core.Span{
		{
			Trace: own, Parent: request.Span, Kind: core.SpanCoordinate, Name: "put", Partition: 5, Begin: time.Second, End: 2 * time.Second,
			Result: core.SpanResult{Code: contract.CodeOK, Acknowledged: 2, Required: 2},
		},
		{Trace: ask, Parent: own.Span, Kind: core.SpanAsk, Name: "apply", Peer: "n2", Begin: time.Second, End: 3 * time.Second, Failed: "given up"},
		{Trace: ask.Child(0), Parent: ask.Span, Kind: core.SpanServe, Name: "apply", Peer: "n1", Begin: time.Second, End: time.Second},
		{Trace: ask.Child(1), Parent: ask.Span, Kind: core.SpanEngine, Name: "write", Begin: time.Second, End: time.Second},
	})
	done(clientop.Result{Code: contract.CodeTimeout, Acknowledged: 1, Required: 2})
	spans := map[string]tracetest.SpanStub{}
	for _, s := range end() {
		spans[s.Name] = s
		if s.SpanContext.TraceID().String() != traceID {
			t.Errorf("%s is in the trace %s", s.Name, s.SpanContext.TraceID())
		}
	}
	incoming, coordinate, asked := spans["dynamo put"], spans["coordinate put"], spans["ask apply"]
	if incoming.Parent.SpanID().String() != "b7ad6b7169203331" || incoming.Status.Code != codes.Error || incoming.SpanKind != trace.SpanKindServer {
		t.Errorf("the span of the request: %+v", incoming)
	}
	if coordinate.Parent.SpanID() != incoming.SpanContext.SpanID() || coordinate.SpanContext.SpanID() != trace.SpanID(own.Span) ||
		!coordinate.StartTime.Equal(began.Add(time.Second)) || !coordinate.EndTime.Equal(began.Add(2*time.Second)) || coordinate.Status.Code == codes.Error {
		t.Errorf("the span of the coordinator: %+v", coordinate)
	}
	if asked.Parent.SpanID() != trace.SpanID(own.Span) || asked.Status.Description != "given up" || asked.SpanKind != trace.SpanKindClient {
		t.Errorf("the span of the call to a peer: %+v", asked)
	}
	for _, name := range []string{"serve apply", "engine write"} {
		if spans[name].Parent.SpanID() != trace.SpanID(ask.Span) {
			t.Errorf("%s: %+v", name, spans[name])
		}
	}
	attributes := map[string]string{}
	for _, a := range append(incoming.Attributes, asked.Attributes...) {
		attributes[string(a.Key)] = a.Value.String()
	}
	for key, want := range map[string]string{
		"dynamo.request_id": "r7", "dynamo.code": "timeout", "dynamo.acknowledged": "1", "dynamo.peer": "n2", "dynamo.partition": "0",
	} {
		if attributes[key] != want {
			t.Errorf("%s is %q; want %q", key, attributes[key], want)
		}
	}
}

// TestClockIsSet sets the wall clock during a request. Its spans must be consistent, and those of
// the next request must have the new time.
func TestClockIsSet(t *testing.T) {
	tracer, end := newTracer(t, 1)
	now := reading{wall: time.Date(2026, 11, 26, 10, 0, 0, 0, time.UTC)}
	tracer.clock = func() reading { return now }
	pass := func(d time.Duration) { now.wall, now.mono = now.wall.Add(d), now.mono+d }
	const uptime = 7 * time.Hour // of the node
	mono := func() time.Duration { return now.mono + uptime }
	began := now.wall
	run := func(op clientop.Op, set time.Duration) {
		request, done := tracer.Begin(t.Context(), op, "", "")
		s := core.Span{Trace: request.Child(0), Parent: request.Span, Kind: core.SpanCoordinate, Name: op.String(), Begin: mono()}
		pass(time.Second)
		now.wall = now.wall.Add(set)
		pass(time.Second)
		s.End = mono()
		tracer.Spans(mono(), []core.Span{s})
		pass(time.Second)
		done(clientop.Result{Code: contract.CodeOK})
	}
	run(clientop.OpPut, -time.Hour)
	run(clientop.OpGet, 24*time.Hour)
	second := began.Add(3*time.Second - time.Hour)
	want := map[string][2]time.Time{
		"dynamo put":     {began, began.Add(3 * time.Second)},
		"coordinate put": {began, began.Add(2 * time.Second)},
		"dynamo get":     {second, second.Add(3 * time.Second)},
		"coordinate get": {second, second.Add(2 * time.Second)},
	}
	for _, s := range end() {
		if w := want[s.Name]; !s.StartTime.Equal(w[0]) || !s.EndTime.Equal(w[1]) {
			t.Errorf("%s lasts from %v to %v, want %v to %v", s.Name, s.StartTime, s.EndTime, w[0], w[1])
		}
		delete(want, s.Name)
	}
	if len(want) > 0 {
		t.Errorf("missing spans: %v", want)
	}
}

// TestReadings checks that a trace keeps its reading for readingAge, and that the number of
// readings is limited.
func TestReadings(t *testing.T) {
	var r readings
	at := func(mono time.Duration) reading { return reading{mono: mono} }
	name := func(n int) trace.TraceID { return trace.TraceID{1, byte(n), byte(n >> 8), byte(n >> 16)} }
	r.of(name(0), at(1))
	if got := r.of(name(0), at(readingAge)); got != at(1) {
		t.Errorf("at readingAge the reading is %v, want the first one", got)
	}
	if got := r.of(name(0), at(readingAge+1)); got != at(readingAge+1) {
		t.Errorf("after readingAge the reading is %v, want a new one", got)
	}
	for n := range 5 * maxReadings {
		r.of(name(n), at(readingAge+2))
		if kept := len(r.recent) + len(r.older); kept > 2*maxReadings {
			t.Fatalf("%d readings are stored", kept)
		}
	}
	last := name(5*maxReadings - 1)
	if got := r.of(last, at(readingAge+3)); got != at(readingAge+2) {
		t.Errorf("the reading of the latest trace is %v, want its first one", got)
	}
}

func TestSampling(t *testing.T) {
	var sampled int
	half, end := newTracer(t, 0.5)
	for range 1000 {
		if request, done := half.Begin(t.Context(), clientop.OpGet, "", ""); request != nil {
			sampled++
			done(clientop.Result{Code: contract.CodeOK})
		}
	}
	if n := len(end()); n != sampled || n < 300 || n > 700 { // a correct tracer fails once in 10^36 runs
		t.Errorf("%d spans of %d sampled requests, want about 500", n, sampled)
	}
	for name, c := range map[string]struct {
		ratio       float64
		traceparent string
		traced      bool
	}{
		"ratio 0":                     {0, "", false},
		"ratio 1":                     {1, "", true},
		"sampled parent":              {0, sampledParent, true},
		"unsampled parent":            {1, unsampledParent, false},
		"invalid parent with ratio 1": {1, "00-xyz-01", true},
		"invalid parent with ratio 0": {0, "00-xyz-01", false},
	} {
		tracer, end := newTracer(t, c.ratio)
		request, done := tracer.Begin(t.Context(), clientop.OpGet, c.traceparent, "")
		done(clientop.Result{Code: contract.CodeNotFound})
		if spans := end(); (request != nil) != c.traced || len(spans) > 0 != c.traced {
			t.Errorf("%s: request %+v, %d spans", name, request, len(spans))
		}
	}
}

// TestParentInContext checks that the parent of a request is the span in its context.
func TestParentInContext(t *testing.T) {
	tracer, end := newTracer(t, 0)
	parent := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1}, SpanID: trace.SpanID{2}, TraceFlags: trace.FlagsSampled})
	request, done := tracer.Begin(trace.ContextWithSpanContext(t.Context(), parent), clientop.OpGet, "", "")
	done(clientop.Result{Code: contract.CodeOK})
	spans := end()
	if request == nil || request.ID != parent.TraceID() || len(spans) != 1 || spans[0].Parent.SpanID() != parent.SpanID() {
		t.Errorf("request %+v, spans %+v", request, spans)
	}
}

func TestRandomIDsAreDistinct(t *testing.T) {
	seen := map[trace.SpanID]bool{}
	for range 1000 {
		_, id := ids{}.NewIDs(t.Context())
		if seen[id] || !id.IsValid() {
			t.Fatalf("the ID %s is invalid or a duplicate", id)
		}
		seen[id] = true
	}
}

// failingExporter fails until it is repaired.
type failingExporter struct{ repaired bool }

func (b *failingExporter) ExportSpans(context.Context, []sdk.ReadOnlySpan) error {
	if b.repaired {
		return nil
	}
	return errors.New("connection refused")
}

func (*failingExporter) Shutdown(context.Context) error { return nil }

// TestFailedExportsAreLoggedOnce checks the log messages for failed exports and for the next
// success.
func TestFailedExportsAreLoggedOnce(t *testing.T) {
	var out bytes.Buffer
	b := &failingExporter{}
	e := newExporter(b, slog.New(slog.NewTextHandler(&out, nil)))
	export := func() string {
		out.Reset()
		if err := e.ExportSpans(t.Context(), nil); err != nil {
			t.Errorf("ExportSpans returns %v, want no error", err)
		}
		return out.String()
	}
	if log := export(); !strings.Contains(log, "connection refused") {
		t.Errorf("the log of the first failure is %q", log)
	}
	if log := export(); log != "" {
		t.Errorf("the log of the second failure is %q", log)
	}
	b.repaired = true
	if log := export(); !strings.Contains(log, "again") {
		t.Errorf("the log of the first success is %q", log)
	}
}

// TestUnreachableCollector checks that a tracer starts and stops without its collector.
func TestUnreachableCollector(t *testing.T) {
	tracer, err := New(Options{Node: "n1", Endpoint: "http://127.0.0.1:1", SampleRatio: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if request, done := tracer.Begin(t.Context(), clientop.OpGet, "", ""); request == nil {
		t.Error("the request is not traced")
	} else {
		done(clientop.Result{Code: contract.CodeOK})
	}
	tracer.Close()
}
