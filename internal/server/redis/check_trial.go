package redis

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/schedule"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// trial executes one command, script or transaction of a recording with the server's own code, so that a Checker meets the same
// limits as a node. A recording does not show what the keys had before, so they begin as missing.
type trial struct {
	env       exec.Env
	values    exec.Values // at most clientop.MaxTransactionKeys
	names     int         // the bytes of their keys in a receipt
	written   exec.KeySet
	published int // bytes of all messages
}

// newOrdinaryTrial returns a trial for the ordinary keys of a node with the highest MaxValueBytes.
func newOrdinaryTrial() *trial {
	return &trial{env: exec.Env{Now: now(), MaxBytes: math.MaxInt, Recording: &exec.Recording{MaxBytes: id.MaxValueBytes}}}
}

// newGuardedTrial returns a trial for guarded keys.
func newGuardedTrial() *trial {
	return &trial{env: exec.Env{Now: now(), MaxBytes: clientop.MaxGuardedBytes, Agreed: core.FormatQueues, Random: rand.New(rand.NewPCG(0, 0))}}
}

// largestString returns the size of the largest string that the commands have left. MaxValueBytes does not limit guarded collections.
func (t *trial) largestString() (size int) {
	for i := range t.values.All {
		if t.values.All[i].Kind() == kinds.String {
			size = max(size, len(t.values.All[i].Data))
		}
	}
	return size
}

// run executes a command, and returns which kind of limit it exceeds. spec is nil unless package exec has the command.
func (t *trial) run(c *seenCommand, spec *exec.Spec) refusal.Reason {
	writes := spec != nil && spec.Has(commands.Writes)
	switch {
	case c.row.Has(commands.Publishes):
		m := core.Publication{Channel: c.Args[1], Data: c.Args[2]}
		t.published += m.Size()
		if exec.IsTooLargeTotal(t.published) {
			return refusal.Limit
		}
	case c.isAlone() && spec != nil && spec.Step() > 0 && !spec.Has(commands.Atomic):
		// MSET and its like are then divided if necessary, so the limits of a transaction do not apply.
		if writes {
			return t.runForEachKey(spec, c.Database, c.Args)
		}
	case writes:
		return t.runTogether(spec, c.Database, c.Args)
	case !t.addKeys(c.keys):
		return refusal.Limit
	}
	return refusal.None
}

func (t *trial) runForEachKey(spec *exec.Spec, database kvstore.DatabaseNumber, args [][]byte) refusal.Reason {
	for part := range slices.Chunk(args[1:], spec.Step()) {
		undo := t.env.Recording.Mark()
		if why := t.runTogether(spec, database, slices.Concat(args[:1], part)); why != refusal.None {
			return why
		}
		undo()
		t.values, t.written, t.names = exec.Values{}, exec.KeySet{}, 0
	}
	return refusal.None
}

// runTogether executes a command on the values that the earlier ones have left.
func (t *trial) runTogether(spec *exec.Spec, database kvstore.DatabaseNumber, args [][]byte) refusal.Reason {
	cmd, line := spec.ParseIn(database, args)
	if line != "" || len(cmd.Key) == 0 { // Redis refuses wrong arguments too, and exceedsLimit finds an empty key
		return refusal.None
	}
	for _, key := range cmd.Keys() {
		if len(t.written.Keys) <= clientop.MaxWrittenKeys {
			t.written.Add(key)
		}
	}
	if !t.addKeys(cmd.Keys()) {
		return refusal.Limit
	}
	reply := t.values.Run(&cmd, t.env)
	if reply.Aborts {
		return refusal.Limit
	}
	return reply.Refused
}

// addKeys gives a value to each key that has none. It returns false if one transaction cannot have all keys.
func (t *trial) addKeys(keys [][]byte) bool {
	for _, key := range keys {
		if len(key) > 0 && len(t.values.All) <= clientop.MaxTransactionKeys && !t.values.UseOrAdd(key, &t.env) { // an empty key is a placeholder of a script
			t.names += clientop.ReceiptOverhead + len(key)
		}
	}
	if t.env.Recording != nil {
		return len(t.values.All) <= clientop.LargeTransactionKeys
	}
	return schedule.CheckKeyCount(len(t.values.All), t.names) == "" && len(t.written.Keys) <= clientop.MaxWrittenKeys
}
