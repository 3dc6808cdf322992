package sim

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// tracer can hash every step and its effects, so that two runs of a seed can be compared exactly.
// It can also write the steps as text.
type tracer struct {
	steps  uint64
	hashes bool // see Plan.Hashed
	hash   uint64
	out    *bufio.Writer // nil: no text is written
	from   time.Duration // see Plan.TraceFrom
}

func newTracer(plan *Plan, w io.Writer) *tracer {
	t := &tracer{hashes: plan.Hashed, from: plan.TraceFrom}
	if w != nil {
		t.out = bufio.NewWriterSize(w, 1<<20)
	}
	return t
}

// writes reports whether the events of a time are written as text.
func (t *tracer) writes(at time.Duration) bool { return t.out != nil && at >= t.from }

// step records that a loop gives an input to its machine.
func (t *tracer) step(at time.Duration, p *process, l *loop, in input) {
	t.steps++
	if t.hashes {
		t.add([]any{at, p.index, l.index, reflect.TypeOf(in).String(), in})
	}
	switch {
	case !t.writes(at):
	case l.index == controlLoop:
		t.printf(at, "%v control %s", p.id, inputText(in))
	default:
		t.printf(at, "%v shard %d %s", p.id, l.index, inputText(in))
	}
}

// lost records that the network loses a message.
func (t *tracer) lost(at time.Duration, e *core.Envelope) {
	if t.writes(at) {
		t.printf(at, "  lost: %s", envelopeText(e))
	}
}

func (t *tracer) number(n uint64) { t.hash = mix(t.hash ^ n) }

// add adds a value to the hash, with all that it points to.
func (t *tracer) add(v any) {
	if t.hashes {
		t.walk(reflect.ValueOf(v))
	}
}

func (t *tracer) walk(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		t.number(xxhash.Sum64String(strconv.FormatBool(v.Bool())))
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		t.number(uint64(v.Int()))
	case reflect.Float32, reflect.Float64:
		t.number(math.Float64bits(v.Float()))
	case reflect.String:
		t.number(xxhash.Sum64String(v.String()))
	case reflect.Struct:
		for i := range v.NumField() { //nolint:modernize // Fields would also look up the name and type of each field
			t.walk(v.Field(i))
		}
	case reflect.Slice, reflect.Array:
		if v.Len() > 0 && v.Kind() == reflect.Slice && v.Index(0).Kind() == reflect.Uint8 {
			t.number(xxhash.Sum64(v.Bytes()))
			return
		}
		t.number(uint64(v.Len()))
		for i := range v.Len() {
			t.walk(v.Index(i))
		}
	case reflect.Pointer, reflect.Interface:
		if v.Type() == reflect.TypeFor[*ring.Layout]() && !v.IsNil() { // it is large, and has a digest
			t.number(v.Interface().(*ring.Layout).Name().Digest)
		} else if v.Type() == reflect.TypeFor[*decision.Guard]() {
			t.number(v.Interface().(*decision.Guard).NameOrZero().Digest)
		} else if !v.IsNil() && v.Type() != reflect.TypeFor[clientop.ResultReceiver]() && v.Type() != reflect.TypeFor[clientop.Origin]() {
			t.walk(v.Elem())
		}
	case reflect.Func: // of a prefetch
	default:
		t.number(v.Uint()) // it panics for a map, whose order would differ between runs
	}
}

// printf writes a line of text.
func (t *tracer) printf(at time.Duration, format string, args ...any) {
	if !t.writes(at) {
		return
	}
	_, _ = fmt.Fprintf(t.out, "%12.6f ", at.Seconds()) // flush returns the error
	_, _ = fmt.Fprintf(t.out, format, args...)
	_ = t.out.WriteByte('\n')
}

// flush writes the buffered text.
func (t *tracer) flush() error {
	if t.out == nil {
		return nil
	}
	return t.out.Flush()
}

// inputText describes an input in one line.
func inputText(in input) string {
	switch in := in.(type) {
	case *clientop.Request:
		if in.Guarded != nil {
			return fmt.Sprintf("Submit %v %d/%s req %d %+v", in.Op, in.Guarded.Database, in.Key, uint64(in.Req), shortened(&in.Guarded.Write))
		}
		return fmt.Sprintf("Submit %v %s req %d context %v overwrite %v R=%d W=%d id %v blocking %v",
			in.Op, in.Key, uint64(in.Req), in.Context, in.Options.Overwrite, in.Options.R, in.Options.W, in.Options.WriteID, in.Options.Repair == clientop.RepairBlocking)
	case *core.Envelope:
		return "Deliver " + envelopeText(in)
	case sendFailed:
		return "SendFailed " + envelopeText(in.Envelope)
	case *core.View:
		return fmt.Sprintf("SetView %v %v %+v guard %v disk %d", in.Stamp(), in.Budget, in.Space, in.Guard.NameOrZero(), in.Acceptor)
	}
	return fmt.Sprintf("%s %+v", reflect.TypeOf(in).Name(), in)
}

// envelopeText describes a message in one line, with those of its fields that are set.
func envelopeText(e *core.Envelope) string {
	var b strings.Builder
	m := reflect.ValueOf(e.Msg).Elem()
	fmt.Fprintf(&b, "%s %v→%v req %v p%d %v", m.Type().Name(), e.From, cmp.Or(string(e.To), "@"+e.Addr), e.Req, e.Partition, e.Stamp)
	for field, v := range m.Fields() {
		if !v.IsZero() {
			fmt.Fprintf(&b, " %s=%+v", field.Name, shortened(v.Interface()))
		}
	}
	return b.String()
}

// tracedBytes is how much of a guarded value the text shows.
const tracedBytes = 64

// shortened returns what the text shows of a field of a message. Of data and hashes it shows only the length.
func shortened(field any) any {
	switch v := field.(type) {
	case version.Siblings:
		return v.Clock
	case clientop.Result:
		return fmt.Sprint(v.Code, v.Outcome, v.Context)
	case core.GossipState:
		return gossipText(&v)
	case clientop.Page:
		return fmt.Sprintf("(%d), done %v", len(v.Items), v.Done)
	case []byte, []clientop.Item, []core.TreeHash, []core.KeyHash, []core.AcceptedState:
		return fmt.Sprintf("(%d)", reflect.ValueOf(v).Len())
	case clientop.GuardedValue:
		v.Data = v.Data[:min(len(v.Data), tracedBytes)]
		return v
	case *clientop.GuardedWrite:
		short := *v
		short.Value.Data = v.Value.Data[:min(len(v.Value.Data), tracedBytes)]
		return short
	case *types.Update:
		return v.Type
	case clientop.ListOptions: // without the address of Rows, which differs between runs
		rows := v.Rows
		v.Rows = nil
		return fmt.Sprintf("%+v, rows %+v", v, rows)
	}
	return field
}

func gossipText(s *core.GossipState) string {
	var b strings.Builder
	for i := range s.Members {
		m := &s.Members[i]
		fmt.Fprintf(&b, " %s#%d.%d", m.ID, m.Incarnation, m.Heartbeat)
	}
	for i := range s.Digest.Chunk {
		fmt.Fprintf(&b, " %v", s.Digest.Chunk[i].Heartbeats)
	}
	if len(s.Digest.Versions)+len(s.Wants) > 0 {
		fmt.Fprintf(&b, " %d versions, %d wanted", len(s.Digest.Versions), len(s.Wants))
	}
	return b.String()
}
