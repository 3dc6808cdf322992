package schedule

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// spareValues lets the commands that share a write alternate between two buffers. Each change of a hash or set copies all of it, so a pipeline
// would otherwise leave gigabytes of garbage.
type spareValues struct {
	own   []byte // the data of the present value, if one of these commands has made it, and nothing else refers to it
	spare []byte // the same of the previous value
}

// apply applies a job, and sets its reply.
func (s *spareValues) apply(j *Job, before clientop.GuardedValue, env exec.Env) (after clientop.GuardedValue) {
	if j.yieldIfFollowing() {
		return before
	}
	if j.Quick { // a script would write into the buffer from which it reads
		env.Spare = s.spare
	}
	after, j.reply = j.Apply(before, env)
	j.noteRun(j.reply.Kind == exec.KindDiscarded)
	exec.NoteRemoval(&before, &after)
	switch {
	case !j.Quick || j.reply.Kind != exec.KindInteger || !after.Kind().IsCollection() || len(after.Data) == 0:
		// The reply may refer to the data, or the value to the arguments.
		*s = spareValues{}
	case len(before.Data) == 0 || &before.Data[0] != &after.Data[0]:
		s.own, s.spare = after.Data, s.own
	}
	return after
}
