package node

import "github.com/dynamo-kv/dynamo/internal/model/core"

// traceServed adds two spans to the trace of a peer's request: one for the answer, and one for the
// storage engine, which reads or waits for the batch.
func traceServed(now core.Now, e *core.Envelope, answer core.Message, batch uint64, out *core.Out) {
	if e.Trace == nil {
		return
	}
	serve := core.Span{
		Trace: e.Trace.Child(0), Parent: e.Trace.Span, Kind: core.SpanServe, Name: "apply",
		Peer: e.From, Partition: e.Partition, Begin: now.Mono,
	}
	engine := core.Span{
		Parent: serve.Trace.Span, Kind: core.SpanEngine, Name: "write",
		Partition: e.Partition, Begin: now.Mono,
	}
	engine.Trace = serve.Trace.Child(0)
	switch e.Msg.(type) {
	case *core.Read:
		serve.Name, engine.Name = "read", "read"
	case *core.Hint:
		serve.Name = "hint"
	case *core.Forward:
		serve.Name = "forward" // a refused one; the coordinator traces the others
	}
	if r, ok := answer.(*core.Refused); ok {
		serve.Failed = r.Why.String()
		out.Spans = append(out.Spans, serve)
		return
	}
	if batch != 0 {
		out.SpansHeld = append(out.SpansHeld, serve, engine)
	} else {
		out.Spans = append(out.Spans, serve, engine)
	}
}
