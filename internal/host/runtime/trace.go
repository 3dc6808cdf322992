package runtime

import (
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Tracer receives the spans of traced requests. The loops call Spans, so it must not block. now
// is the current time on the clock of the spans (Mono). Spans must not keep the slice.
type Tracer interface {
	Spans(now time.Duration, spans []core.Span)
}

// heldSpan is a span that ends when its batch is durable.
type heldSpan struct {
	batch uint64
	span  core.Span
}

// trace passes on the spans of a drain after its effects were carried out.
func (l *loop) trace(out *core.Out) {
	tracer := l.runtime.tracer
	if len(out.Spans)+len(out.SpansHeld) == 0 || tracer == nil {
		return
	}
	now := l.runtime.clock.lap()
	for i := range out.Spans {
		if s := &out.Spans[i]; s.End == 0 {
			s.End = now
		}
	}
	tracer.Spans(now, out.Spans)
	for i := range out.SpansHeld {
		l.heldSpans = append(l.heldSpans, heldSpan{batch: l.committed, span: out.SpansHeld[i]})
	}
}

// releaseSpans ends the held spans whose batch is durable.
func (l *loop) releaseSpans() {
	if len(l.heldSpans) == 0 {
		return
	}
	now := l.runtime.clock.lap()
	n := 0
	for n < len(l.heldSpans) && l.heldSpans[n].batch <= l.synced {
		s := &l.heldSpans[n].span
		s.End = now
		l.runtime.tracer.Spans(now, []core.Span{*s})
		n++
	}
	l.heldSpans = slices.Delete(l.heldSpans, 0, n)
}
