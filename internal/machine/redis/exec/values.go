package exec

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// Values has the keys of a transaction or script while it runs.
type Values []Value

// Value is one of these keys, with the changes so far.
type Value struct {
	clientop.GuardedValue
	Key      []byte
	Used     bool // a command has read or written it
	ReadOnly bool // it is a further key of a script in database 100
	// LeftWhenRead is the Left that the owners have reported. Left itself is reduced by the time since the read began.
	LeftWhenRead time.Duration
}

// OnKeys returns a command that runs on some keys, which may repeat. With one key or none, it is a command like any other.
func OnKeys(keys [][]byte, run func(Values, Env) Reply) Command {
	c := Command{If: clientop.IfVersion}
	if keys = Distinct(keys); len(keys) > 0 {
		c.Key, c.Others = keys[0], keys[1:]
	}
	c.Apply = func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		env.Spare = nil // run may write several times, and would read from it too
		if len(keys) != 1 || env.Values != nil {
			return v, run(env.Values, env)
		}
		only := Values{{GuardedValue: v, Key: keys[0]}}
		reply := run(only, env)
		return only[0].GuardedValue, reply
	}
	return c
}

// Distinct returns keys without repetitions and empty names. It stops when it has more than a transaction can use.
func Distinct(keys [][]byte) (distinct [][]byte) {
	if len(keys) == 1 && len(keys[0]) > 0 {
		return keys
	}
	for _, key := range keys {
		if len(distinct) <= clientop.MaxTransactionKeys && len(key) > 0 && !Contains(distinct, key) {
			distinct = append(distinct, key)
		}
	}
	return distinct
}

// Contains reports whether a key is among some keys.
func Contains(keys [][]byte, key []byte) bool {
	return slices.ContainsFunc(keys, func(other []byte) bool { return bytes.Equal(other, key) })
}

// Find returns the value of a key, which must be one of vs.
func (vs Values) Find(key []byte) *Value {
	return &vs[slices.IndexFunc(vs, hasKey(key))]
}

func hasKey(key []byte) func(Value) bool {
	return func(v Value) bool { return bytes.Equal(v.Key, key) }
}

// use is Find for a value on which a reply or a write depends.
func (vs Values) use(key []byte) *Value {
	v := vs.Find(key)
	v.Used = true
	return v
}

// Run executes a command whose keys are among vs.
func (vs Values) Run(c *Command, env Env) Reply {
	if env.Seed != 0 {
		// How many numbers a command draws can depend on its value. That must not change the numbers of later commands in the next run.
		env.setSeed(env.Random.Uint64())
	}
	if c.Key == nil || len(c.Others) > 0 || c.Branches { // a script may use any of the keys
		env.Values = vs
		_, reply := c.Apply(clientop.GuardedValue{}, env)
		return reply
	}
	v := vs.use(c.Key)
	if v.ReadOnly && !c.ReadOnly {
		env.Effects.Refuse("eval", refusal.NeedsGuarded)
		return Refusal(refusal.NeedsGuarded, "ERR a script for ordinary keys can write only KEYS[1], and read its other keys; "+refusal.UseGuarded)
	}
	env.Values = nil
	after, reply := c.Apply(v.GuardedValue, env)
	if env.Recording == nil && !c.ReadOnly && !env.Work.noteWrite(len(after.Data)) {
		return tooManyCopies()
	}
	before := v.GuardedValue
	NoteRemoval(&before, &after)
	v.GuardedValue = after
	if env.Recording == nil && len(after.Data) > len(before.Data) && !env.Allows(vs.Tally()) {
		v.GuardedValue = before
		return env.TooLargeValues()
	}
	return reply
}

// Tally adds up the sizes of all values.
func (vs Values) Tally() (t Tally) {
	for i := range vs {
		t.Add(vs[i].Size())
	}
	return t
}

// Mark returns a function that undoes all changes from here on, also recorded writes and published messages. Keys stay used.
func (vs Values) Mark(env Env) (undo func()) {
	before, undoRecording, undoMessages := slices.Clone(vs), env.Recording.Mark(), env.Effects.Mark()
	return func() {
		undoRecording()
		undoMessages()
		for i := range vs {
			vs[i].GuardedValue = before[i].GuardedValue
		}
	}
}

// TooManyKeys returns the error line for more keys than clientop.MaxTransactionKeys.
func TooManyKeys() string {
	return fmt.Sprintf("ERR a transaction or script can use at most %d keys; send fewer keys at a time", clientop.MaxTransactionKeys)
}

// WithOthers returns c as a command for its first key alone. It finds these values in its other keys, and cannot write them.
func (c *Command) WithOthers(others []clientop.GuardedValue) Command {
	single := *c
	single.Others = nil
	single.Apply = func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		vs := Values{{GuardedValue: v, Key: c.Key}}
		for i, key := range c.Others {
			vs = append(vs, Value{GuardedValue: others[i], Key: key, ReadOnly: true})
		}
		reply := vs.Run(c, env)
		return vs[0].GuardedValue, reply
	}
	return single
}
