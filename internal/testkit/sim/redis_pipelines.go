//go:build !js

package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Some clients send pipelines, which a schedule.Pipeline runs. Their commands only increment and read counters, so each reply has a place in
// the history of its key. redis_order.go judges these places.

const (
	// One in pipelineShare groups of clients comes with pipelines, until a run has had maxPipelineKeys sets of counters.
	pipelineShare   = 2
	maxPipelineKeys = 12

	// pipelineConnections is the most connections that share counters.
	pipelineConnections = 4

	// pipelineRounds is the most pipelines that a connection sends, one after the other.
	pipelineRounds = 4

	// One in dividedShare commands exceeds the limits of a transaction.
	dividedShare = 40

	// A number below counterKinds chooses a command. Those below oneKeyKinds have one key.
	counterKinds, oneKeyKinds = 40, 32

	// In a pipeline with the policy schedule.ByKey, one in otherPolicyShare commands has another policy.
	otherPolicyShare = 12

	// pipelineEndTime limits the time in which the pipelines must end when the cluster has healed.
	pipelineEndTime = 5 * time.Minute
)

// The scripts of pipelines increment two counters. The second script does not declare the second key. The third one raises an error that
// begins with both numbers, and keeps its writes.
const (
	declaredScript   = "return {redis.call('incr', KEYS[1]), redis.call('incr', KEYS[2])}"
	undeclaredScript = "return {redis.call('incr', KEYS[1]), redis.call('incr', ARGV[1])}"
	raisingScript    = "error({err = redis.call('incr', KEYS[1]) .. ' ' .. redis.call('incr', KEYS[2])})"
)

// pipelineKeys are counters that several connections use.
type pipelineKeys struct {
	*redisKey
	connections []*redisConnection
	history     []*counterCall
	// oneWriter says that each counter is incremented by one connection alone. Blocks then conflict only at the keys that they read.
	oneWriter bool
}

// redisConnection is a connection that sends pipelines. It ends with its process.
type redisConnection struct {
	id       clientop.Connection
	keys     *pipelineKeys
	node     *redisNode
	pipeline *schedule.Pipeline
	rounds   int // the pipelines that it has not sent yet
	burst    int // the number of further commands that have burstKey as their only declared key, so that they share a group
	burstKey int
	open     int                 // the commands without a reply, or their parts
	unread   []*pipelinedCommand // they have arrived, and the first one cannot begin yet
}

// pipelinedCommand is a command that has arrived on a connection.
type pipelinedCommand struct {
	scope schedule.Scope
	jobs  []*schedule.Job // that it adds when it begins
	open  int             // the number of its counterCalls that have not ended
}

func (c *redisConnection) isBusy() bool {
	p := c.node.p
	return p.up && p.gen == c.node.gen && c.rounds+c.open > 0
}

// startPipelines opens connections that use new counters.
func (r *redisRun) startPipelines() {
	k := &pipelineKeys{redisKey: &redisKey{
		name: fmt.Sprint("pipeline", len(r.pipelines)), members: pipelineConnections * pick(r.rng, 2, 4, 8), pace: redisPace{timeout: defaultRequest},
	}}
	k.oneWriter = r.rng.IntN(2) == 0
	r.pipelines = append(r.pipelines, k)
	for range 2 + r.rng.IntN(pipelineConnections-1) {
		p := r.w.load.chooseNode(&client{rng: r.rng})
		if !p.up {
			continue
		}
		c := &redisConnection{
			id: clientop.Connection(1 + len(k.connections)), keys: k, node: r.nodeOf(redisServer{p, k.pace}), rounds: 1 + r.rng.IntN(pipelineRounds),
		}
		k.connections = append(k.connections, c)
		r.sendPipeline(c)
	}
}

// sendPipeline sends the next pipeline of a connection after a pause. It arrives in two parts.
func (r *redisRun) sendPipeline(c *redisConnection) {
	parts := [2]int{pick(r.rng, 3, 12, 30), pick(r.rng, 1, 12)}
	pause := drawTime(r.rng, pick(r.rng, redisThinkTime/25, redisThinkTime))
	if c.keys.oneWriter { // so that the first blocks of all connections run at the same time
		parts[0] = 30
		pause = 0
	}
	policy := schedule.InOrder
	if !c.keys.oneWriter {
		policy = pick(r.rng, schedule.InOrder, schedule.ByKey)
	}
	// After a small block has failed, a Pipeline would form no further one in so short a connection.
	var pipeline *schedule.Pipeline
	pipeline = c.node.pipelines.New(func(job *schedule.Job) {
		if pipeline.Finish(job) {
			r.after(c.node, 0, func() { r.runPipeline(c, pipeline) })
		}
	})
	c.pipeline = pipeline
	c.rounds--
	c.open = parts[0] + parts[1]
	arrive := func(commands int) {
		for range commands {
			c.unread = append(c.unread, r.newPipelinedCommand(c, policy))
		}
		r.readCommands(c)
	}
	r.after(c.node, pause, func() {
		arrive(parts[0])
		r.after(c.node, drawTime(r.rng, 4*r.w.plan.Latency), func() { arrive(parts[1]) })
	})
}

// readCommands begins the commands that have arrived until one must wait, as the Redis server does.
func (r *redisRun) readCommands(c *redisConnection) {
	for len(c.unread) > 0 && c.pipeline.Begin(c.unread[0].scope) {
		c.pipeline.Add(c.unread[0].jobs...)
		c.unread = c.unread[1:]
	}
	r.runPipeline(c, c.pipeline)
}

// runPipeline starts the next jobs of a connection, as runner.Pipeline does.
func (r *redisRun) runPipeline(c *redisConnection, pipeline *schedule.Pipeline) {
	n := c.node
	for _, job := range pipeline.Next(r.w.mono(n.p), false) {
		if job.Apply == nil { // a block has no command of its own
			r.stats.Blocks++
		}
		r.add(n.redisServer, job)
	}
}

// newPipelinedCommand returns a command that has just arrived in a pipeline with a policy.
func (r *redisRun) newPipelinedCommand(c *redisConnection, policy schedule.Policy) *pipelinedCommand {
	if policy == schedule.ByKey && r.rng.IntN(otherPolicyShare) == 0 {
		policy = pick(r.rng, schedule.InOrder, schedule.Alone)
	}
	command := &pipelinedCommand{scope: schedule.Scope{Policy: policy}}
	if r.rng.IntN(dividedShare) != 0 {
		command.jobs = []*schedule.Job{r.newCounterJob(c, command, r.rng.IntN(counterKinds), nil)}
		return command
	}
	for range pick(r.rng, 2, 10) {
		command.jobs = append(command.jobs, r.newCounterJob(c, command, r.rng.IntN(oneKeyKinds), command))
	}
	c.open += len(command.jobs) - 1
	if policy == schedule.InOrder {
		command.jobs = []*schedule.Job{r.newDividedJob(c, command.jobs)}
	}
	return command
}

// newDividedJob returns the job of a command that finds its values too large for a transaction, and then runs as one part for each key.
func (r *redisRun) newDividedJob(c *redisConnection, parts []*schedule.Job) *schedule.Job {
	whole := &schedule.Job{Database: c.keys.database(), Connection: c.id, Patient: true}
	commands := make([]exec.Command, len(parts))
	for i, part := range parts {
		commands[i] = part.Command
	}
	whole.Command = exec.Transaction(commands, nil)
	whole.Apply = func(v clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		return v, env.TooLargeValues()
	}
	whole.Divide = func() []*schedule.Job {
		r.stats.Divided++
		return parts
	}
	whole.Done = func(result schedule.Result) {
		for _, part := range parts {
			part.Done(result)
		}
	}
	return whole
}

// newCounterJob returns the job of a command that has just arrived, or of one of its parts.
func (r *redisRun) newCounterJob(c *redisConnection, command *pipelinedCommand, kind int, partOf any) *schedule.Job {
	call := &counterCall{connection: c.id, partOf: partOf, began: r.w.now, ended: core.Never, finalFrom: core.Never}
	call.byKey = command.scope.Policy == schedule.ByKey
	c.keys.history = append(c.keys.history, call)
	command.open++
	job := &schedule.Job{Command: r.drawCounterCommand(c, kind, call), Database: c.keys.database(), Connection: c.id, Patient: true, PartOf: partOf}
	duplicates := r.w.net.stats.Duplicated
	job.Done = func(result schedule.Result) {
		r.finishCounterCall(call, job.ReadOnly, &result)
		if call.finalFrom != core.Never && r.w.net.stats.Duplicated > duplicates {
			// As for a guardedCall: a copy of the write, which a real connection never delivers, may begin until its timeout.
			call.finalFrom += c.keys.pace.timeout
		}
		r.w.trace.printf(r.w.now, "a pipeline has %v for %s: %v", result.Code, c.keys.name, call)
		r.endPipelinedJob(c, command)
	}
	return job
}

// endPipelinedJob notes that a command or one of its parts has its result.
func (r *redisRun) endPipelinedJob(c *redisConnection, command *pipelinedCommand) {
	command.open--
	if command.open == 0 {
		c.pipeline.End(command.scope)
	}
	if command.open == 0 && len(c.unread) > 0 {
		r.after(c.node, 0, func() { r.readCommands(c) })
	}
	c.open--
	if c.open == 0 && c.rounds > 0 {
		r.sendPipeline(c)
	}
}

// drawCounterCommand returns a command, script or transaction, and notes its keys in call.
func (r *redisRun) drawCounterCommand(c *redisConnection, kind int, call *counterCall) exec.Command {
	k := c.keys.redisKey
	members := r.rng.Perm(k.members)
	if increments := kind < 13 || kind >= 35; increments && c.keys.oneWriter {
		members = slices.DeleteFunc(members, func(member int) bool { return member%pipelineConnections != int(c.id)-1 })
	}
	if c.burst > 0 && call.partOf == nil {
		c.burst--
		kind = pick(r.rng, 0, counterKinds-1) // an increment, or a script with an undeclared key
		members = slices.Insert(slices.DeleteFunc(members, func(member int) bool { return member == c.burstKey }), 0, c.burstKey)
	} else if kind == counterKinds-1 && !c.keys.oneWriter {
		c.burst, c.burstKey = pick(r.rng, 0, 2, 6), members[0]
	}
	first, second := members[0], members[1]
	x, y := k.member(first), k.member(second)
	parse := func(name string, keys ...[]byte) exec.Command {
		parsed, _ := r.commands[name].Parse(append([][]byte{[]byte(name)}, keys...))
		return parsed
	}
	both := []counterUse{{member: first, increments: true}, {member: second, increments: true}}
	switch {
	case kind < 13:
		call.uses = both[:1]
		return parse("incr", x)
	case kind < oneKeyKinds:
		call.uses = []counterUse{{member: first}}
		return parse("get", x)
	case kind < 35:
		call.uses = []counterUse{{member: first}, {member: second}}
		return parse("mget", x, y)
	case kind < 37:
		call.uses = []counterUse{both[0], {member: second}}
		return exec.Transaction([]exec.Command{parse("incr", x), parse("get", y)}, nil)
	case kind < 38:
		call.uses = both
		call.raises = true
		return r.script(k, raisingScript, [][]byte{x, y}, nil)
	case kind < 39, c.keys.oneWriter: // an undeclared key would end its block early
		call.uses = both
		return r.script(k, declaredScript, [][]byte{x, y}, nil)
	}
	call.uses = both
	call.uses[1].undeclared = true
	return r.script(k, undeclaredScript, [][]byte{x}, [][]byte{y})
}

// finishCounterCall records the result of a call when its node has it.
func (r *redisRun) finishCounterCall(call *counterCall, readOnly bool, result *schedule.Result) {
	switch {
	case result.Code != contract.CodeOK && result.Outcome == clientop.Unknown && !readOnly:
		r.stats.PipelinedUnknown++
		if result.Code != contract.CodeStopped { // its write may still begin
			call.finalFrom = r.w.now
		}
	case result.Code != contract.CodeOK, result.Reply.Aborts: // scripts have a limit in real time
		call.outcome = redisFailed
	default:
		r.stats.Pipelined++
		if call.byKey {
			r.stats.Unordered++
		}
		replies := showReplies(result.Reply, len(call.uses) > 1)
		if call.raises {
			replies = strings.SplitN(string(result.Reply.Data), " ", len(call.uses)+1)[:len(call.uses)]
		}
		call.noteReplies(r.w.now, replies)
	}
}

// checkPipelines reads and deletes some counters, and judges their history. It reports whether they were available.
func (r *redisRun) checkPipelines(k *pipelineKeys) bool {
	w := r.w
	end := w.now + pipelineEndTime
	for _, c := range k.connections {
		for c.isBusy() && !w.aborted && w.now < end {
			w.runUntil(w.now + 50*time.Millisecond)
		}
		if c.isBusy() && !w.aborted {
			w.fail("availability", "a pipeline for %s does not end after all faults have ended", k.name)
			return false
		}
	}
	final, ok := r.takeCounters(k.redisKey, 0)
	if ok && k.retiredAt == 0 { // otherwise an accepted loss has ended the history
		if err := judgeCounters(k.history, final); err != nil {
			w.fail("pipeline", "%s: %v", k.name, err)
		}
	}
	return ok
}
