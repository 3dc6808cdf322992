package onekey

import (
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

// atomicHandler executes a command that needs its keys together. args begin with the first key.
type atomicHandler func(vs Values, args [][]byte, env Env) Reply

// atomicHandlers returns the handlers of all such commands.
func (t Table) atomicHandlers() map[string]atomicHandler {
	return map[string]atomicHandler{
		"rename":      func(vs Values, keys [][]byte, _ Env) Reply { return rename(vs.use(keys[0]), vs.use(keys[1]), false) },
		"renamenx":    func(vs Values, keys [][]byte, _ Env) Reply { return rename(vs.use(keys[0]), vs.use(keys[1]), true) },
		"msetnx":      t.msetnx,
		"sunion":      replyWith(union),
		"sinter":      replyWith(intersection),
		"sdiff":       replyWith(difference),
		"sunionstore": storeResult("sunionstore", union),
		"sinterstore": storeResult("sinterstore", intersection),
		"sdiffstore":  storeResult("sdiffstore", difference),
	}
}

// parseSeveral is Parse for a command with several keys. args begin with the first one.
func (s *Spec) parseSeveral(args [][]byte) (Command, string) {
	var keys [][]byte
	for part := range slices.Chunk(args, s.Step()) {
		keys = append(keys, part[0])
	}
	if Contains(keys, nil) {
		return Command{}, "ERR a key cannot be empty"
	}
	c := Across(keys, func(vs Values, env Env) Reply {
		switch {
		case s.atomic == nil:
			return s.runForEach(vs, args, env)
		case env.Recording != nil:
			env.Effects.Refuse(s.Name, refusal.NeedsGuarded)
			return Error("ERR " + strings.ToUpper(s.Name) + " is not supported in scripts for ordinary keys; " + refusal.UseGuarded)
		}
		return s.atomic(vs, args, env)
	})
	c.ReadOnly = !s.Has(commands.Writes)
	c.HeadOnly = peeks(s.Name) || s.Name == "del" || s.Name == "unlink"
	c.Peeks = peeks(s.Name)
	return c, ""
}

// runForEach executes MGET, MSET, DEL or EXISTS for one key after the other. After an error, no key has changed.
func (s *Spec) runForEach(vs Values, args [][]byte, env Env) (all Reply) {
	undo, size := vs.Mark(env), 0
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

func (t Table) msetnx(vs Values, args [][]byte, env Env) Reply {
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

// rename moves a value. Its time left becomes a new TTL, because the owners of the new key do not know its age.
func rename(from, to *Value, onlyIfMissing bool) Reply {
	switch {
	case !from.isVisible():
		return Error("ERR no such key")
	case onlyIfMissing && to.isVisible():
		return truth(false)
	case from != to:
		to.GuardedValue, from.GuardedValue = from.GuardedValue, clientop.GuardedValue{}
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
