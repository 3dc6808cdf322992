package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
)

// trace has what is noted of a traced request. The methods of a request whose names begin with trace do
// nothing without it, and decide nothing with it.
type trace struct {
	own      *core.Trace // of the request at this node
	parent   core.SpanID // span of the caller
	began    time.Duration
	children uint64 // spans below own

	// The wait for this node's own batch.
	local      string // what waits; empty: nothing does
	localSince time.Duration
}

// newTrace returns what to note of a request below parent, nil where it is not traced.
func newTrace(now core.Now, parent *core.Trace) *trace {
	if parent == nil {
		return nil
	}
	return &trace{own: parent.Child(0), parent: parent.Span, began: now.Mono}
}

func (t *trace) child() *core.Trace {
	t.children++
	return t.own.Child(t.children)
}

// traceAsk begins the span of a question to a peer.
func (r *request) traceAsk(p *peer, m core.Message) *core.Trace {
	if r.trace == nil {
		return nil
	}
	p.trace = r.trace.child()
	switch m.(type) {
	case *core.Read:
		p.question = "read"
	case *core.Forward:
		p.question = "forward"
	case *core.Hint:
		p.question = "hint"
	case *core.Apply:
		p.question = "apply"
		if p.repaired {
			p.question = "repair"
		}
	}
	return p.trace
}

// traceReply ends the span of a question that a peer has answered.
func (r *request) traceReply(now core.Now, p *peer, m core.Message, out *core.Out) {
	why := ""
	if refused, ok := m.(*core.Refused); ok && p.trace != nil {
		why = refused.Why.String()
	}
	r.traceAnswered(now, p, why, out)
}

// traceAnswered ends the span of a question, with why it has failed if it has.
func (r *request) traceAnswered(now core.Now, p *peer, why string, out *core.Out) {
	if p.trace == nil {
		return
	}
	out.Spans = append(out.Spans, core.Span{
		Trace: p.trace, Parent: r.trace.own.Span, Kind: core.SpanAsk, Name: p.question, Peer: p.node,
		Partition: r.partition, Begin: p.sent, End: now.Mono, Failed: why,
	})
	p.trace = nil
}

// traceLocal begins the span of this node's own replica, which ends at once or when its batch is durable.
func (r *request) traceLocal(now core.Now, name string, out *core.Out) {
	if r.trace == nil {
		return
	}
	r.trace.local, r.trace.localSince = name, now.Mono
	if r.local == done {
		r.traceEngine(0, "", out) // within this step
	}
}

// traceDurable ends the span of this node's own replica.
func (r *request) traceDurable(now core.Now, out *core.Out) {
	if r.trace != nil && r.trace.local != "" {
		r.traceEngine(now.Mono, "", out)
	}
}

func (r *request) traceEngine(end time.Duration, why string, out *core.Out) {
	t := r.trace
	out.Spans = append(out.Spans, core.Span{
		Trace: t.child(), Parent: t.own.Span, Kind: core.SpanEngine, Name: t.local,
		Partition: r.partition, Begin: t.localSince, End: end, Failed: why,
	})
	t.local = ""
}

// traceAnswer ends the request's own span with its answer. Spans of what is still awaited may end later.
func (r *request) traceAnswer(now core.Now, result core.Result, out *core.Out) {
	t := r.trace
	if t == nil {
		return
	}
	why := ""
	if result.Code != core.CodeOK && result.Code != core.CodeNotFound {
		why = result.Code.String()
	}
	out.Spans = append(out.Spans, core.Span{
		Trace: t.own, Parent: t.parent, Kind: core.SpanCoordinate, Name: r.Op.String(),
		Partition: r.partition, Begin: t.began, End: now.Mono, Failed: why,
		Result: core.SpanResult{
			Code: result.Code, Acknowledged: result.Acknowledged, Required: result.Required, Fallbacks: result.Fallbacks,
		},
	})
}

// traceEnd ends the spans of what is not awaited any more.
func (r *request) traceEnd(now core.Now, out *core.Out) {
	if r.trace == nil {
		return
	}
	for i := range r.peers {
		r.traceAnswered(now, &r.peers[i], "given up", out)
	}
	if r.trace.local != "" {
		r.traceEngine(now.Mono, "given up", out)
	}
}
