package sim

import (
	"encoding/binary"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// spanChecker checks the spans and messages of traced requests.
type spanChecker struct{ *facts }

func (c spanChecker) observe(e event) {
	switch e := e.(type) {
	case sent:
		c.checkTrace(e.by, e.envelope)
	case traced:
		c.checkSpans(e.by, e.spans)
	}
}

// checkSpans checks that spans belong to the trace of a client, have a parent, and do not end
// before they begin.
func (c spanChecker) checkSpans(p *process, spans []core.Span) {
	now := c.mono(p)
	for i := range spans {
		s := &spans[i]
		c.report.Stats.Spans++
		switch {
		case s.Kind == 0 || s.Name == "":
			c.fail("span", "%v: a span without a kind or name: %+v", p.id, *s)
		case s.Trace == nil || !c.isClientTrace(s.Trace) || s.Parent == clientop.SpanID{} || s.Parent == s.Trace.Span:
			c.fail("span", "%v: a %s span without a valid trace or parent: %+v", p.id, s.Name, *s)
		case s.Begin > now || s.End > now || s.End != 0 && s.End < s.Begin:
			c.fail("span", "%v: a %s span from %v to %v at %v", p.id, s.Name, s.Begin, s.End, now)
		}
	}
}

// checkTrace checks that a message has a trace only if it is a request on behalf of a traced
// client.
func (c spanChecker) checkTrace(p *process, e *core.Envelope) {
	if e.Trace != nil && (e.Reply || !c.isClientTrace(e.Trace)) {
		c.fail("span", "%v sends %T in the trace %x, reply %v", p.id, e.Msg, e.Trace.ID, e.Reply)
	}
}

// isClientTrace reports whether a client has begun this trace.
func (c spanChecker) isClientTrace(t *clientop.Trace) bool {
	n := int64(binary.BigEndian.Uint64(t.ID[8:])) - 1
	return n >= 0 && n < int64(len(c.attempts)) && n%traceEvery == 0 && t.Span != clientop.SpanID{}
}

// traceEvery is the number of attempts of which one is traced.
const traceEvery = 16

// traceOf returns the trace of attempt n, or nil if it is not traced. It uses no random
// numbers, so that traces do not change a run.
func traceOf(n int) *clientop.Trace {
	if n%traceEvery != 0 {
		return nil
	}
	t := &clientop.Trace{Span: clientop.SpanID{7: 1}}
	binary.BigEndian.PutUint64(t.ID[8:], uint64(n)+1)
	return t
}
