package exec

import (
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// maxRecordedBytes limits the data of all steps. It leaves a message between nodes 64 KiB for the rest of their encoding.
const maxRecordedBytes = id.MaxValueBytes - 64<<10

// Recording collects the writes of commands for a key of database 100. It has operations and not their results, so that
// increments merge with those of other nodes.
type Recording struct {
	MaxBytes int // of one step
	Steps    []types.Step
	Bytes    int  // of all steps
	Full     bool // a step has exceeded the limits of a transaction, so the others must not be written either
}

// ValueOf returns a key of database 100 in the form that commands work on.
func ValueOf(s *types.Snapshot) clientop.GuardedValue {
	v := clientop.GuardedValue{Type: s.Type, Expires: s.Expires}
	switch s.Type {
	case types.Value:
		v.Data = s.Fields[0].Value
	case types.Set, types.Map:
		v.Data = kinds.EncodeFields(s.Fields)
	case types.None:
	}
	return v
}

// TooManyWrites returns the reply of a command whose recording is full.
func TooManyWrites() Reply {
	return Abort(fmt.Sprintf("ERR a transaction or script for ordinary keys can have at most %d writes, with less than %d MiB; nothing was written",
		types.MaxSteps, id.MaxValueBytes>>20))
}

// Mark returns a function that drops all steps that are recorded from here on. r may be nil.
func (r *Recording) Mark() (undo func()) {
	if r == nil {
		return func() {}
	}
	before := *r
	return func() { r.Steps, r.Bytes = before.Steps, before.Bytes }
}

// add records a write with valid arguments and its expiry. It returns an error if the write must not run, and otherwise null.
func (r *Recording) add(w syntax.Write, e syntax.Expiry, now int64) Reply {
	if w.Kind == syntax.GetAndExpire && !e.Given { // GETEX without options only reads
		return Reply{}
	}
	step := stepOf(w, e, now)
	if step.Kind == types.StepUpdate {
		if err := step.Update.Check(); err != nil {
			return Refusal(refusal.TooLarge, "ERR "+err.Error())
		}
	}
	switch size := step.Size(); {
	case size > r.MaxBytes:
		return Refusal(refusal.TooLarge, fmt.Sprintf("ERR the value has more than %d bytes, the limit of this node (MaxValueBytes)", r.MaxBytes))
	case len(r.Steps) == types.MaxSteps, r.Bytes+size > maxRecordedBytes:
		r.Full = true
		return Refusal(refusal.Limit, string(TooManyWrites().Data))
	default:
		r.Steps = append(r.Steps, step)
		r.Bytes += size
	}
	return Reply{}
}
