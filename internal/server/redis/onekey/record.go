package onekey

import (
	"fmt"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// maxRecordedBytes limits the data of all steps. It leaves a message between nodes 64 KiB for the rest of their encoding.
const maxRecordedBytes = id.MaxValueBytes - 64<<10

// Recording collects the writes of commands for a key of database 0. It has operations and not their results, so that
// increments merge with those of other nodes.
type Recording struct {
	MaxBytes int // of one step
	Steps    []types.Step
	Bytes    int  // of all steps
	Full     bool // a step has exceeded the limits of a transaction, so the others must not be written either
}

// ValueOf returns a key of database 0 in the form that commands work on.
func ValueOf(s *types.Snapshot) core.GuardedValue {
	v := core.GuardedValue{Type: s.Type, Expires: s.Expires}
	switch s.Type {
	case types.Value:
		v.Data = s.Fields[0].Value
	case types.Set, types.Map:
		v.Data = fields(s.Fields).encode()
	case types.None:
	}
	return v
}

// TooManyWrites returns the reply of a command whose recording is full.
func TooManyWrites() Reply {
	return Abort(fmt.Sprintf("ERR a transaction or script in database 0 can have at most %d writes, with less than %d MiB; nothing was written",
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

// add records a command that writes. It returns an error line if the command must not run. args begin after the key.
func (r *Recording) add(name string, args [][]byte, now int64) (line string) {
	stepOf := stepFuncOf(name)
	if stepOf == nil {
		return "ERR " + strings.ToUpper(name) + " is not supported in database 0, because its writes would not merge; use database 1"
	}
	step, writes := stepOf(args, now)
	if !writes {
		return ""
	}
	if step.Kind == types.StepUpdate {
		if err := step.Update.Check(); err != nil {
			return "ERR " + err.Error()
		}
	}
	switch size := step.Size(); {
	case size > r.MaxBytes:
		return fmt.Sprintf("ERR the value has more than %d bytes, the limit of this node (MaxValueBytes)", r.MaxBytes)
	case len(r.Steps) == types.MaxSteps, r.Bytes+size > maxRecordedBytes:
		r.Full = true
		return string(TooManyWrites().Data)
	default:
		r.Steps = append(r.Steps, step)
		r.Bytes += size
	}
	return ""
}
