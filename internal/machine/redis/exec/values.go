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
type Values struct {
	All []Value

	positions map[string]int // of the first keys in All; nil while there are few
	room      int            // the values may grow by so many bytes before their sizes must be added up again
}

// Value is one of these keys, with the changes so far.
type Value struct {
	clientop.GuardedValue
	Key      []byte
	Used     bool // a command has read or written it
	ReadOnly bool // it is a further key of a script in database 100
	// Wanted says that a command has needed data that the value lacks, and has taken the key for missing. That run must not count.
	Wanted bool
	// LeftWhenRead is the Left that the owners have reported. Left itself is reduced by the time since the read began.
	LeftWhenRead time.Duration
}

// OnKeys returns a command that runs on some keys, which may repeat. With one key or none, it is a command like any other.
func OnKeys(keys [][]byte, run func(*Values, Env) Reply) Command {
	c := Command{If: clientop.IfVersion}
	if keys = Distinct(keys); len(keys) > 0 {
		c.Key, c.Others = keys[0], keys[1:]
	}
	c.Apply = func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		env.Spare = nil // run may write several times, and would read from it too
		switch {
		case env.Values != nil:
			return v, run(env.Values, env)
		case len(keys) != 1:
			return v, run(&Values{}, env)
		}
		only := &Values{All: []Value{{GuardedValue: v, Key: keys[0]}}}
		reply := run(only, env)
		return only.All[0].GuardedValue, reply
	}
	return c
}

// Find returns the value of a key, or nil.
func (vs *Values) Find(key []byte) *Value {
	if len(vs.All) <= fewKeys {
		for i := range vs.All {
			if bytes.Equal(vs.All[i].Key, key) {
				return &vs.All[i]
			}
		}
		return nil
	}
	if vs.positions == nil {
		vs.positions = make(map[string]int, len(vs.All))
	}
	for i := len(vs.positions); i < len(vs.All); i++ {
		vs.positions[string(vs.All[i].Key)] = i
	}
	if i, found := vs.positions[string(key)]; found {
		return &vs.All[i]
	}
	return nil
}

// use is Find for a value on which a reply or a write depends. The key must be one of vs.
func (vs *Values) use(key []byte) *Value {
	v := vs.Find(key)
	v.Used = true
	return v
}

// demand notes that a command needs the data of the value. Without it, the command goes on with a missing key, so that one run finds
// all values that must be fetched.
func (v *Value) demand() {
	if v.Omitted > 0 {
		v.GuardedValue, v.Wanted = clientop.GuardedValue{}, true
	}
}

// Run executes a command whose keys are among vs.
func (vs *Values) Run(c *Command, env Env) Reply {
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
	if !c.HeadOnly && c.If != clientop.Always {
		v.demand()
	}
	env.Values = nil
	after, reply := c.Apply(v.GuardedValue, env)
	if env.Recording == nil && !c.ReadOnly && !env.Work.noteWrite(len(after.Data)) {
		return tooManyCopies()
	}
	before := v.GuardedValue
	NoteRemoval(&before, &after)
	v.GuardedValue = after
	if env.Recording == nil && !vs.mayGrow(len(after.Data)-len(before.Data), &env) {
		v.GuardedValue = before
		return env.TooLargeValues()
	}
	return reply
}

// mayGrow reports whether the values are within their limit, after one has grown by some bytes.
func (vs *Values) mayGrow(bytes int, env *Env) bool {
	if vs.room -= max(0, bytes); bytes <= 0 || vs.room >= 0 {
		return true
	}
	t := vs.Tally()
	vs.room = env.maxValuesBytes() - t.Total()
	return env.Allows(t)
}

// Tally adds up the sizes of the data that the values have.
func (vs *Values) Tally() (t Tally) {
	for i := range vs.All {
		t.Add(len(vs.All[i].Data))
	}
	return t
}

// Mark returns a function that undoes all changes from here on, also recorded writes and published messages. Keys stay used.
func (vs *Values) Mark(env Env) (undo func()) {
	before, undoRecording, undoMessages := slices.Clone(vs.All), env.Recording.Mark(), env.Effects.Mark()
	env.Work.noteMark(len(before))
	return func() {
		undoRecording()
		undoMessages()
		for i := range before {
			vs.All[i].GuardedValue = before[i].GuardedValue
		}
		vs.room = 0
	}
}

// markKeys is Mark for a command that changes only some keys, which may repeat, and publishes nothing.
func (vs *Values) markKeys(keys [][]byte, env Env) (undo func()) {
	before, undoRecording := make([]clientop.GuardedValue, len(keys)), env.Recording.Mark()
	for i, key := range keys {
		before[i] = vs.Find(key).GuardedValue
	}
	return func() {
		undoRecording()
		for i, key := range keys {
			vs.Find(key).GuardedValue = before[i]
		}
		vs.room = 0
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
		vs := &Values{All: []Value{{GuardedValue: v, Key: c.Key}}}
		for i, key := range c.Others {
			vs.All = append(vs.All, Value{GuardedValue: others[i], Key: key, ReadOnly: true})
		}
		reply := vs.Run(c, env)
		return vs.All[0].GuardedValue, reply
	}
	return single
}
