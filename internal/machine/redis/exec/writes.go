package exec

import (
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// commandFor returns the command that executes a write on a key, and in database 100 records its step.
func commandFor(name []byte, w syntax.Write) Command {
	apply := func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		e, line := w.Resolve(env.Now)
		if env.Recording != nil && line == "" {
			if refused := env.Recording.add(w, e, env.Now); refused.Kind == KindError {
				env.Effects.Refuse(w.Name, refused.Refused)
				return v, refused
			}
		}
		if env.onlyRecord {
			return v, Reply{}
		}
		k := key{GuardedValue: Visible(v), Env: env, command: w.Name}
		if w.ShowsString() {
			env.Lookups.add(k.Exists())
		}
		reply := k.write(w, e, line)
		return k.result(v, reply)
	}
	c := Command{Key: name, Apply: apply, If: conditionOf(w), HeadOnly: w.Kind == syntax.DeleteEach}
	c.KeepsData = w.Kind == syntax.Expire || w.Kind == syntax.Persist
	if changesCollection(w) || c.KeepsData {
		c.Names = types.NoNames()
	}
	return c
}

func changesCollection(w syntax.Write) bool {
	typ := w.Kind.Type()
	return typ == types.Set || typ == types.Map
}

// conditionOf returns Command.If.
func conditionOf(w syntax.Write) clientop.Condition {
	switch {
	case w.NX:
		return clientop.IfMissing
	case w.Get, w.KeepTTL:
		return clientop.IfVersion
	case w.XX:
		return clientop.IfExists
	case w.Kind == syntax.Store, w.Kind == syntax.StoreEach:
		return clientop.Always
	}
	return clientop.IfVersion
}

// write executes a write. e and line are the results of its Resolve.
func (k *key) write(w syntax.Write, e syntax.Expiry, line string) Reply {
	c := collection{key: k}
	if changesCollection(w) {
		// For a set or hash, a wrong type is reported before a wrong argument.
		var wrongType string
		if c, wrongType = k.open(kinds.OfOrdinary(w.Kind.Type())); wrongType != "" {
			return Error(wrongType)
		}
	}
	if line != "" && !w.DefersError() {
		return wrongArgument(line)
	}
	switch w.Kind {
	case syntax.Store, syntax.StoreEach:
		return k.store(w.Value(), w.SetOptions, e)
	case syntax.StoreIfMissing:
		return truth(k.store(w.Value(), w.SetOptions, e).Kind != KindNull)
	case syntax.DeleteEach:
		return k.delete()
	case syntax.GetAndDelete:
		return k.getAndDelete()
	case syntax.GetAndExpire:
		return k.getAndExpire(e, line)
	case syntax.Expire:
		return k.expire(e, w.Unit, w.Only)
	case syntax.Persist:
		return k.persist()
	case syntax.Add:
		return k.add(w.Number)
	case syntax.PutMembers:
		return sadd(c, w.Operands)
	case syntax.RemoveMembers, syntax.RemoveFields:
		return removeFields(c, w.Operands)
	case syntax.PutFields:
		return hset(c, w.Operands)
	case syntax.PutFieldsOK:
		return hmset(c, w.Operands)
	case syntax.PutFieldIfMissing:
		return hsetnx(c, w.Operands)
	case syntax.AddToField:
		return hincrby(c, w.Operands[0], w.Number)
	}
	panic("exec: " + w.Name + " has an unknown kind")
}

// wrongArgument returns the reply for an error line of Resolve.
func wrongArgument(line string) Reply {
	if syntax.ExceedsLimit(line) {
		return Refusal(refusal.Limit, line)
	}
	return Error(line)
}
