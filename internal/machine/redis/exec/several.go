package exec

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// atomicHandler executes a command that needs its keys together. args begin after its name.
type atomicHandler func(vs *Values, args [][]byte, env Env) Reply

// atomicHandlers returns the handlers of all such commands.
func (t Table) atomicHandlers() map[string]atomicHandler {
	zunion := sortedOperation{combine: (*combination).union, hasWeights: true}
	zinter := sortedOperation{combine: (*combination).intersection, hasWeights: true}
	zdiff := sortedOperation{combine: (*combination).difference}
	all := map[string]atomicHandler{
		"copy": copyValue,
		"rename": func(vs *Values, keys [][]byte, env Env) Reply {
			return rename(vs.use(keys[0]), vs.use(keys[1]), false, &env)
		},
		"renamenx": func(vs *Values, keys [][]byte, env Env) Reply {
			return rename(vs.use(keys[0]), vs.use(keys[1]), true, &env)
		},
		"msetnx":      t.msetnx,
		"sunion":      replyWith(union),
		"sinter":      replyWith(intersection),
		"sdiff":       replyWith(difference),
		"sunionstore": storeResult("sunionstore", union),
		"sinterstore": storeResult("sinterstore", intersection),
		"sdiffstore":  storeResult("sdiffstore", difference),
		"sintercard":  sintercard,
		"smove":       t.smove,
		"zunion":      zunion.reply,
		"zinter":      zinter.reply,
		"zdiff":       zdiff.reply,
		"zunionstore": zunion.store("zunionstore"),
		"zinterstore": zinter.store("zinterstore"),
		"zdiffstore":  zdiff.store("zdiffstore"),
		"zintercard":  zintercard,
		"zrangestore": zrangestore,
		"xread":       readStreams("xread"),
		"xreadgroup":  readStreams("xreadgroup"),
		"bitop":       bitop,
	}
	maps.Copy(all, popHandlers())
	return all
}

// ErrEmptyKey refuses a key without a name, which Redis accepts.
const ErrEmptyKey = "ERR a key cannot be empty"

// parseSeveral is Parse for a command with several keys.
func (s *Spec) parseSeveral(args [][]byte) (Command, string) {
	if s.Keys.CountAt() > 0 && s.Keys.Count(args) == 0 {
		return Command{}, s.wrongKeyCount(args[s.Keys.CountAt()])
	}
	keys := slices.Collect(s.Keys.In(args))
	args = args[1:]
	if Contains(keys, nil) {
		return Command{}, ErrEmptyKey
	}
	c := OnKeys(keys, func(vs *Values, env Env) Reply {
		switch {
		case s.atomic == nil:
			return s.runForEach(vs, args, env)
		case env.Recording != nil:
			env.Effects.Refuse(s.Name, refusal.NeedsGuarded)
			return Refusal(refusal.NeedsGuarded, "ERR "+strings.ToUpper(s.Name)+" is not supported in scripts for ordinary keys; "+refusal.UseGuarded)
		case s.awaitsUpgrade(&env):
			return s.refuseUntilUpgrade()
		}
		for i, key := range keys {
			vs.Find(key).demand()
			if s.AccessTo(i) == commands.Reads {
				env.Lookups.add(vs.Find(key).isVisible())
			}
		}
		return s.atomic(vs, args, env)
	})
	c.ReadOnly = !s.Has(commands.Writes)
	c.HeadOnly = s.Has(commands.Peeks | commands.Deletes)
	c.Peeks = s.Has(commands.Peeks)
	if s.wait != nil {
		c.Wait = s.wait(args)
	}
	return c, ""
}

// wrongKeyCount returns the error line for a wrong number of keys.
func (s *Spec) wrongKeyCount(arg []byte) string {
	if isPop := s.Has(commands.Writes) && !s.Has(commands.IntoFirst); !isPop {
		return "ERR numkeys must be at least 1, and so many keys must follow it"
	}
	_, line := parseAtLeast(arg, 1, "ERR numkeys should be greater than 0")
	return cmp.Or(line, syntax.ErrSyntax)
}

// splitCounted returns the keys and the options of arguments that begin with the number of keys. parseSeveral has checked it.
func splitCounted(args [][]byte) (keys, options [][]byte) {
	n, _ := types.Number(args[0])
	return args[1 : 1+n], args[1+n:]
}

// view returns a key for a command that only reads it.
func (vs *Values) view(name []byte) *key {
	return &key{GuardedValue: Visible(vs.use(name).GuardedValue)}
}

// replace gives a key the value that write leaves in a missing key, whatever type and TTL it had. After an error, it is unchanged.
func (vs *Values) replace(name []byte, command string, env Env, write func(*key) Reply) Reply {
	store := Command{Key: name, Apply: func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		k := key{Env: env, command: command}
		reply := write(&k)
		return k.result(v, reply)
	}}
	return vs.Run(&store, env)
}

// change runs a handler on one of the keys, as a step of a command.
func (vs *Values) change(name []byte, command string, env Env, h handler, args ...[]byte) Reply {
	c := changeOf(name, command, h, args)
	return vs.Run(&c, env)
}

// changeOf returns a command that runs a handler on a guarded key.
func changeOf(name []byte, command string, h handler, args [][]byte) Command {
	apply := func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		k := key{GuardedValue: Visible(v), Env: env, name: name, command: command}
		reply := h(&k, args)
		return k.result(v, reply)
	}
	return Command{Key: name, Apply: apply, If: clientop.IfVersion}
}

// run executes a command for one key as a step of another command. Its number of arguments must be right.
func (t Table) run(vs *Values, env Env, name string, args ...[]byte) Reply {
	c, _ := t[name].Parse(append([][]byte{[]byte(name)}, args...))
	return vs.Run(&c, env)
}

// runForEach executes MGET, MSET, DEL or EXISTS for one key after the other. After an error, no key has changed.
func (s *Spec) runForEach(vs *Values, args [][]byte, env Env) (all Reply) {
	undo, size := func() {}, 0
	if s.Has(commands.Writes) {
		undo = vs.markKeys(firstOfEach(args, s.Step()), env)
	}
	for part := range slices.Chunk(args, s.Step()) {
		c, _ := s.Parse(append([][]byte{[]byte(s.Name)}, part...)) // it has one key and the right number of arguments
		r := vs.Run(&c, env)
		if size += r.Size(); size > MaxReplyBytes {
			r = TooLargeReply()
		}
		if r.Kind == KindError {
			undo()
			return r
		}
		all = Reply{Kind: r.Kind, Data: r.Data, Number: all.Number + r.Number, Items: append(all.Items, r.Items...)}
	}
	return all
}

// firstOfEach returns the first of every n arguments.
func firstOfEach(args [][]byte, n int) (first [][]byte) {
	for part := range slices.Chunk(args, n) {
		first = append(first, part[0])
	}
	return first
}

func (t Table) msetnx(vs *Values, args [][]byte, env Env) Reply {
	for pair := range slices.Chunk(args, 2) {
		if vs.use(pair[0]).isVisible() {
			return truth(false)
		}
	}
	if r := t["mset"].runForEach(vs, args, env); r.Kind == KindError {
		return r
	}
	return truth(true)
}

// rename moves a value.
func rename(from, to *Value, onlyIfMissing bool, env *Env) Reply {
	switch {
	case !from.isVisible():
		return Error(errNoKey)
	case onlyIfMissing && to.isVisible():
		return truth(false)
	case from != to:
		to.GuardedValue, from.GuardedValue = from.forOtherKey(env), clientop.GuardedValue{Removed: removedNow}
	}
	if onlyIfMissing {
		return truth(true)
	}
	return ok()
}

// forOtherKey returns the value for a new key. Its time left becomes a new TTL, because the owners of that key do not know its age.
func (v *Value) forOtherKey(env *Env) clientop.GuardedValue {
	moved := v.GuardedValue
	moved.Version = 0
	moved.FromRedis = env.marksValues()
	if moved.TTL == 0 && moved.Left != 0 { // no earlier command of this run has set a TTL
		moved.TTL = v.LeftWhenRead
	}
	return moved
}

func (v *Value) isVisible() bool { return v.Exists() && v.Expires != syntax.Past }
