package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

const (
	// maxQueue limits the spans that wait for the exporter. It is enough for about 1,000
	// sampled requests. If the queue is full, spans are dropped; requests never wait.
	maxQueue = 16384

	// exportDelay is the longest time that a span waits before it is exported.
	exportDelay = time.Second

	// exportTimeout limits one export.
	exportTimeout = 5 * time.Second

	// closeTimeout limits the last export, so that a node can stop while the collector is
	// unreachable.
	closeTimeout = time.Second
)

// Options configure a Tracer.
type Options struct {
	Node string // ID of this node
	// Endpoint is the URL of the collector. http means gRPC without TLS, https with TLS.
	Endpoint string
	// SampleRatio is the share of requests without a traceparent that are sampled, from 0 to
	// 1.
	SampleRatio float64
	// Exporter replaces Endpoint if it is not nil.
	Exporter sdk.SpanExporter
	Logger   *slog.Logger
}

// Tracer begins and exports spans. It is safe for concurrent use.
type Tracer struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
	ratio    float64
	exporter *exporter
	clock    func() reading
	readings readings
}

// New returns a tracer. The collector need not be reachable.
func New(o Options) (*Tracer, error) {
	if o.Exporter == nil {
		client, err := otlptracegrpc.New(context.Background(), // New does not connect yet
			otlptracegrpc.WithEndpointURL(o.Endpoint), otlptracegrpc.WithTimeout(exportTimeout))
		if err != nil {
			return nil, fmt.Errorf("create the exporter for %s: %w", o.Endpoint, err)
		}
		o.Exporter = client
	}
	e := newExporter(o.Exporter, o.Logger)
	provider := sdk.NewTracerProvider(
		sdk.WithBatcher(e, sdk.WithMaxQueueSize(maxQueue), sdk.WithBatchTimeout(exportDelay), sdk.WithExportTimeout(exportTimeout)),
		sdk.WithSampler(sdk.AlwaysSample()), // Begin samples
		sdk.WithIDGenerator(ids{}),
		sdk.WithResource(resource.NewSchemaless(
			attribute.String("service.name", "dynamo"), attribute.String("service.instance.id", o.Node))),
	)
	return &Tracer{
		provider: provider, tracer: provider.Tracer("github.com/dynamo-kv/dynamo"), ratio: o.SampleRatio, exporter: e, clock: systemClock(),
	}, nil
}

// Begin begins the span of a client request. Its parent is the W3C traceparent of the request,
// or the span in ctx. The parent determines whether the request is sampled. Without a parent,
// the ratio does. request is nil if it is not sampled. The caller must call end with the
// result.
func (t *Tracer) Begin(ctx context.Context, op clientop.Op, traceparent, requestID string) (request *clientop.Trace, end func(clientop.Result)) {
	if traceparent != "" {
		ctx = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{"traceparent": traceparent})
	}
	sampled := rand.Float64() < t.ratio
	parent := trace.SpanContextFromContext(ctx)
	if parent.IsValid() {
		sampled = parent.IsSampled()
	}
	if !sampled {
		return nil, func(clientop.Result) {}
	}
	now := t.clock()
	start := now.wall
	if parent.IsValid() {
		start = t.readings.of(parent.TraceID(), now).at(now.mono)
	}
	_, span := t.tracer.Start(ctx, "dynamo "+op.String(), trace.WithSpanKind(trace.SpanKindServer), trace.WithTimestamp(start))
	own := span.SpanContext()
	first := t.readings.of(own.TraceID(), now)
	if requestID != "" {
		span.SetAttributes(attribute.String("dynamo.request_id", requestID))
	}
	return &clientop.Trace{ID: own.TraceID(), Span: clientop.SpanID(own.SpanID())}, func(r clientop.Result) {
		span.SetAttributes(resultAttributes(core.SpanResult{
			Code: r.Code, Acknowledged: r.Acknowledged, Required: r.Required, Fallbacks: r.Fallbacks,
		})...)
		if r.Code != contract.CodeOK && r.Code != contract.CodeNotFound {
			span.SetStatus(codes.Error, r.Code.String())
		}
		span.End(trace.WithTimestamp(first.at(t.clock().mono)))
	}
}

// Spans exports spans of the machines. now is the current time of their monotonic clock.
func (t *Tracer) Spans(now time.Duration, spans []core.Span) {
	if len(spans) == 0 {
		return
	}
	r := t.clock()
	for i := range spans {
		t.export(r, now, &spans[i])
	}
}

// export exports a span. The monotonic clock of the machines was at now when r was read.
func (t *Tracer) export(r reading, now time.Duration, s *core.Span) {
	first := t.readings.of(s.Trace.ID, r)
	timestamp := func(mono time.Duration) trace.SpanEventOption {
		return trace.WithTimestamp(first.at(r.mono - (now - mono)))
	}
	ctx := trace.ContextWithRemoteSpanContext(context.Background(), trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: s.Trace.ID, SpanID: trace.SpanID(s.Parent), TraceFlags: trace.FlagsSampled, Remote: true,
	}))
	name, kind := describe(s)
	_, span := t.tracer.Start(context.WithValue(ctx, spanIDKey{}, trace.SpanID(s.Trace.Span)), name,
		trace.WithSpanKind(kind), timestamp(s.Begin))
	span.SetAttributes(attribute.Int("dynamo.partition", int(s.Partition)))
	if s.Peer != "" {
		span.SetAttributes(attribute.String("dynamo.peer", string(s.Peer)))
	}
	if s.Kind == core.SpanCoordinate {
		span.SetAttributes(resultAttributes(s.Result)...)
	}
	if s.Failed != "" {
		span.SetStatus(codes.Error, s.Failed)
	}
	span.End(timestamp(s.End))
}

// describe returns the OpenTelemetry name and kind of a span.
func describe(s *core.Span) (string, trace.SpanKind) {
	switch s.Kind {
	case core.SpanCoordinate:
		return "coordinate " + s.Name, trace.SpanKindInternal
	case core.SpanAsk:
		return "ask " + s.Name, trace.SpanKindClient
	case core.SpanServe:
		return "serve " + s.Name, trace.SpanKindServer
	case core.SpanEngine:
		return "engine " + s.Name, trace.SpanKindInternal
	}
	return s.Name, trace.SpanKindInternal
}

func resultAttributes(r core.SpanResult) []attribute.KeyValue {
	return []attribute.KeyValue{
		attribute.String("dynamo.code", r.Code.String()),
		attribute.Int("dynamo.acknowledged", r.Acknowledged),
		attribute.Int("dynamo.required", r.Required),
		attribute.Int("dynamo.fallbacks", r.Fallbacks),
	}
}

// Close exports the remaining spans, for at most closeTimeout, and stops the tracer.
func (t *Tracer) Close() {
	timer := time.AfterFunc(closeTimeout, t.exporter.cancel)
	defer timer.Stop()
	if err := t.provider.Shutdown(context.Background()); err != nil { // it returns after the last export
		t.exporter.logger.Warn("cannot stop tracing cleanly", "error", err)
	}
}

// exporter logs failures to the logger of the node, and only the first of successive ones.
// OpenTelemetry would report each one to a handler that the whole process shares.
type exporter struct {
	sdk.SpanExporter
	logger *slog.Logger
	failed bool // the last export failed; only one export runs at a time

	cancelled context.Context    //nolint:containedctx // ends the current export and all further ones
	cancel    context.CancelFunc // of cancelled
}

func newExporter(to sdk.SpanExporter, logger *slog.Logger) *exporter {
	cancelled, cancel := context.WithCancel(context.Background())
	return &exporter{SpanExporter: to, logger: logger, cancelled: cancelled, cancel: cancel}
}

// ExportSpans exports spans. If that fails, it drops them and returns no error.
func (e *exporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.cancelled, cancel)() //nolint:contextcheck // both contexts end the export
	err := e.SpanExporter.ExportSpans(ctx, spans)
	switch failed := err != nil; {
	case failed == e.failed:
	case failed:
		e.logger.Warn("cannot export spans; they are dropped", "error", err)
	default:
		e.logger.Info("spans are exported again")
	}
	e.failed = err != nil
	return nil
}

// spanIDKey is the key of the context value with the ID for the next span.
type spanIDKey struct{}

// ids generates random IDs. Spans of the machines keep the IDs that they have.
type ids struct{}

func (ids) NewIDs(ctx context.Context) (trace.TraceID, trace.SpanID) {
	var id trace.TraceID
	for !id.IsValid() {
		fill(id[:8])
		fill(id[8:])
	}
	return id, ids{}.NewSpanID(ctx, id)
}

func (ids) NewSpanID(ctx context.Context, _ trace.TraceID) trace.SpanID {
	if id, ok := ctx.Value(spanIDKey{}).(trace.SpanID); ok {
		return id
	}
	var id trace.SpanID
	for !id.IsValid() {
		fill(id[:])
	}
	return id
}

// fill fills up to 8 bytes with random data.
func fill(b []byte) {
	v := rand.Uint64()
	for i := range b {
		b[i] = byte(v >> (8 * i))
	}
}
