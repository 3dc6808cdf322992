package redis

import (
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// Clients of a standalone Redis know only one temporary refusal, LOADING. Workers of job queues exit after the others. So in guarded
// databases, a temporary refusal gets that code if it has written nothing.

// hasTemporaryCode reports whether one of this server's error lines says that the command may succeed later.
func hasTemporaryCode(line string) bool {
	code, _, _ := strings.Cut(line, " ")
	return code == "TRYAGAIN" || code == "CLUSTERDOWN" || code == "LOADING"
}

// fail makes an error the reply. The first one counts.
func (c *call) fail(line string) { c.setFailure(line, hasTemporaryCode(line)) }

func (c *call) setFailure(line string, isTemporary bool) {
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	if c.failure == "" {
		c.failure, c.isTemporary = line, isTemporary && !c.database.IsOrdinary()
	}
}

// failIfTemporary fails the call if a reply is a temporary refusal of this server, and not an error of a script.
func (c *call) failIfTemporary(r exec.Reply) {
	if r.Aborts && hasTemporaryCode(string(r.Data)) {
		c.fail(string(r.Data))
	}
}

// failRequest makes the failure of a request the reply.
func (c *call) failRequest(op clientop.Op, r *clientop.Result) {
	c.failJob(op, &schedule.Result{Result: *r})
}

// failJob is failRequest for a job.
func (c *call) failJob(op clientop.Op, r *schedule.Result) {
	line := failureOfJob(op, r)
	mayHaveWritten := op.IsWrite() && r.Outcome == clientop.Unknown
	if c.keys > 1 && op.IsWrite() && !c.atomic {
		line += "; the other keys of the command may have been written"
		mayHaveWritten = true
	}
	if r.Code == contract.CodeSetTooLarge {
		c.countRefusal(c.command.Name, refusal.TooLarge)
	}
	isTemporary := hasTemporaryCode(line) || r.Code == contract.CodeTimeout && r.Delay != schedule.Reruns
	c.failWith(r.Code, isTemporary && !mayHaveWritten, line)
}

// failWith is failRequest with a given error line.
func (c *call) failWith(code contract.Code, isTemporary bool, line string) {
	c.noteFailure(code)
	c.setFailure(line, isTemporary)
	if code.Info().HTTPStatus >= 500 { // others are faults of the client
		c.session.mu.Lock()
		c.failed = true
		c.session.mu.Unlock()
	}
}

// useLoading gives the code LOADING to the temporary refusals among the replies to a whole pipeline, unless one of its commands may have
// written. After that code, clients such as redis-py send the whole pipeline again.
func useLoading(pipeline []*call) {
	mayHaveWritten := func(c *call) bool { return c.writes && c.policy != schedule.NoKeys && !c.isTemporary }
	if !slices.ContainsFunc(pipeline, func(c *call) bool { return c.isTemporary }) || slices.ContainsFunc(pipeline, mayHaveWritten) {
		return
	}
	for _, c := range pipeline {
		if c.isTemporary {
			_, cause, _ := strings.Cut(c.failure, " ")
			c.failure = "LOADING " + cause
		}
	}
}
