package onekey

import (
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

// atomicCommands returns the commands that need their keys together, also outside of a transaction.
func atomicCommands() []row {
	return []row{
		{"rename", 3, Reads | Writes, 1, nil},
		{"renamenx", 3, Reads | Writes, 1, nil},
		{"msetnx", -3, Writes, 2, nil},
	}
}

// IsAtomic reports whether the command needs its keys together. Only guarded keys have such commands.
func (s Spec) IsAtomic() bool { return s.run == nil && s.writer == nil }

// parseSeveral is Parse for a command with several keys. args begin with the first one.
func (s Spec) parseSeveral(args [][]byte) (Command, string) {
	var keys [][]byte
	for part := range slices.Chunk(args, s.Step) {
		keys = append(keys, part[0])
	}
	if Contains(keys, nil) {
		return Command{}, "ERR a key cannot be empty"
	}
	c := Across(keys, func(vs Values, env Env) Reply {
		switch {
		case !s.IsAtomic():
			return s.runForEach(vs, args, env)
		case env.Recording != nil:
			env.Effects.Refuse(s.Name, refusal.NeedsGuarded)
			return Error("ERR " + strings.ToUpper(s.Name) + " is not supported in scripts of database 0; use database 1")
		case s.Name == "msetnx":
			return msetnx(vs, args, env)
		}
		return rename(vs.use(args[0]), vs.use(args[1]), s.Name == "renamenx")
	})
	c.ReadOnly = s.Access&Writes == 0
	return c, ""
}

// runForEach executes MGET, MSET, DEL or EXISTS for one key after the other. After an error, no key has changed.
func (s Spec) runForEach(vs Values, args [][]byte, env Env) (all Reply) {
	undo, size := vs.Mark(env), 0
	for part := range slices.Chunk(args, s.Step) {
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

func msetnx(vs Values, args [][]byte, env Env) Reply {
	for pair := range slices.Chunk(args, 2) {
		if vs.use(pair[0]).isVisible() {
			return truth(false)
		}
	}
	if r := specOf(syntax.MSet()).runForEach(vs, args, env); r.Kind == KindError {
		return r
	}
	return truth(true)
}

// rename moves a value. Its time left becomes a new TTL, because the owners of the new key do not know its age.
func rename(from, to *Value, onlyIfMissing bool) Reply {
	switch {
	case !from.isVisible():
		return Error("ERR no such key")
	case onlyIfMissing && to.isVisible():
		return truth(false)
	case from != to:
		to.GuardedValue, from.GuardedValue = from.GuardedValue, core.GuardedValue{}
		to.Version = 0
		if to.TTL == 0 && to.Left != 0 { // no earlier command of this run has set a TTL
			to.TTL = from.LeftWhenRead
		}
	}
	if onlyIfMissing {
		return truth(true)
	}
	return ok()
}

func (v *Value) isVisible() bool { return v.Exists() && v.Expires != syntax.Past }
