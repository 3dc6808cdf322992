package redis

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/redis/onekey"
	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
)

// trial executes one command, script or transaction of a recording with the server's own code, so that a Checker meets the same
// limits as a node. A recording does not show what the keys had before, so they begin as missing.
type trial struct {
	env          onekey.Env
	values       onekey.Values // at most core.MaxTransactionKeys
	largestWrite int           // in database 0: the bytes that MaxValueBytes must allow
}

// newOrdinaryTrial returns a trial for database 0 of a node with the highest MaxValueBytes.
func newOrdinaryTrial() *trial {
	return &trial{env: onekey.Env{Now: now(), MaxBytes: math.MaxInt, Recording: &onekey.Recording{MaxBytes: id.MaxValueBytes}}}
}

// newGuardedTrial returns a trial for the databases 1 to 15.
func newGuardedTrial() *trial {
	return &trial{env: onekey.Env{Now: now(), MaxBytes: core.MaxGuardedBytes, Random: rand.New(rand.NewPCG(0, 0))}}
}

// run executes a command that writes, and returns which kind of limit it exceeds. alone says that it is no part of a script or
// transaction.
func (t *trial) run(spec onekey.Spec, args [][]byte, alone bool) refusal.Reason {
	if !alone || spec.Step == 0 || spec.IsAtomic() {
		return t.runTogether(spec, args)
	}
	// MSET and DEL then change each key on its own, so the limits of a transaction do not apply.
	for part := range slices.Chunk(args[1:], spec.Step) {
		undo := t.env.Recording.Mark()
		if why := t.runTogether(spec, slices.Concat(args[:1], part)); why != refusal.None {
			return why
		}
		undo()
		t.values = nil
	}
	return refusal.None
}

// runTogether executes a command on the values that the earlier ones have left.
func (t *trial) runTogether(spec onekey.Spec, args [][]byte) refusal.Reason {
	cmd, line := spec.Parse(args)
	if line != "" { // Redis refuses wrong arguments too
		return refusal.None
	}
	for _, key := range cmd.Keys() {
		if !t.addKey(key) {
			return refusal.Limit
		}
	}
	reply := t.values.Run(&cmd, t.env)
	if r := t.env.Recording; r != nil && len(r.Steps) > 0 {
		t.largestWrite = max(t.largestWrite, r.Steps[len(r.Steps)-1].Size())
	}
	if reply.Aborts {
		return refusal.Limit
	}
	return reply.Refused
}

// addKey gives a key a value unless it has one. It returns false if there are too many keys.
func (t *trial) addKey(key []byte) bool {
	switch {
	case slices.ContainsFunc(t.values, func(v onekey.Value) bool { return string(v.Key) == string(key) }):
	case len(t.values) == core.MaxTransactionKeys:
		return false
	default:
		t.values = append(t.values, onekey.Value{Key: key})
	}
	return true
}
