package coordinator

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/quorum"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// trace has the spans of a traced request. It decides nothing, and a nil trace notes nothing.
type trace struct {
	// own is the span of the request at this node, and parent that of its caller.
	own    *clientop.Trace
	parent clientop.SpanID
	// began is the Mono at which own has begun.
	began     time.Duration
	partition ring.Partition
	// children counts the spans below own.
	children uint64

	// engine names the open span of this node's own replica. It is empty if there is none.
	engine string
	// engineBegan is the Mono at which that span has begun.
	engineBegan time.Duration
}

// newTrace returns what to note of a request below parent, nil where it is not traced.
func newTrace(now core.Now, parent *clientop.Trace) *trace {
	if parent == nil {
		return nil
	}
	return &trace{own: parent.Child(0), parent: parent.Span, began: now.Mono}
}

// locate notes the partition of the request.
func (t *trace) locate(p ring.Partition) {
	if t != nil {
		t.partition = p
	}
}

func (t *trace) child() *clientop.Trace {
	t.children++
	return t.own.Child(t.children)
}

// asked begins the span of a question to a peer.
func (t *trace) asked(p *peer, m core.Message) *clientop.Trace {
	if t == nil {
		return nil
	}
	p.span = t.child()
	switch m.(type) {
	case *core.Read:
		p.spanName = "read"
	case *core.Forward:
		p.spanName = "forward"
	case *core.Hint:
		p.spanName = "hint"
	case *core.Apply:
		p.spanName = "apply"
		if p.repaired {
			p.spanName = "repair"
		}
	}
	return p.span
}

// replied ends the span of a question that a peer has answered.
func (t *trace) replied(now core.Now, p *peer, m core.Message, out *core.Out) {
	why := ""
	if refused, ok := m.(*core.Refused); ok && p.span != nil {
		why = refused.Why.String()
	}
	t.answered(now, p, why, out)
}

// answered ends the span of a question, with why it has failed if it has.
func (t *trace) answered(now core.Now, p *peer, why string, out *core.Out) {
	if p.span == nil {
		return
	}
	out.Spans = append(out.Spans, core.Span{
		Trace: p.span, Parent: t.own.Span, Kind: core.SpanAsk, Name: p.spanName, Peer: p.Node,
		Partition: t.partition, Begin: p.sent, End: now.Mono, Failed: why,
	})
	p.span = nil
}

// awaitOwn begins the span of this node's own replica, which ends at once or when its batch is durable.
func (t *trace) awaitOwn(now core.Now, name string, state quorum.State, out *core.Out) {
	if t == nil {
		return
	}
	t.engine, t.engineBegan = name, now.Mono
	if state == quorum.Done {
		t.endEngine(0, "", out) // within this step
	}
}

// durable ends the span of this node's own replica.
func (t *trace) durable(now core.Now, out *core.Out) {
	if t != nil && t.engine != "" {
		t.endEngine(now.Mono, "", out)
	}
}

func (t *trace) endEngine(end time.Duration, why string, out *core.Out) {
	out.Spans = append(out.Spans, core.Span{
		Trace: t.child(), Parent: t.own.Span, Kind: core.SpanEngine, Name: t.engine,
		Partition: t.partition, Begin: t.engineBegan, End: end, Failed: why,
	})
	t.engine = ""
}

// end ends the request's own span with its answer. Spans of what is still awaited may end later.
func (t *trace) end(now core.Now, op clientop.Op, result clientop.Result, out *core.Out) {
	if t == nil {
		return
	}
	why := ""
	if result.Code != contract.CodeOK && result.Code != contract.CodeNotFound {
		why = result.Code.String()
	}
	out.Spans = append(out.Spans, core.Span{
		Trace: t.own, Parent: t.parent, Kind: core.SpanCoordinate, Name: op.String(),
		Partition: t.partition, Begin: t.began, End: now.Mono, Failed: why,
		Result: core.SpanResult{
			Code: result.Code, Acknowledged: result.Acknowledged, Required: result.Required, Fallbacks: result.Fallbacks,
		},
	})
}

// giveUp ends the spans of what is not awaited any more.
func (t *trace) giveUp(now core.Now, peers []peer, out *core.Out) {
	if t == nil {
		return
	}
	for i := range peers {
		t.answered(now, &peers[i], "given up", out)
	}
	if t.engine != "" {
		t.endEngine(now.Mono, "given up", out)
	}
}
