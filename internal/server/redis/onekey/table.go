package onekey

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/server/redis/syntax"
)

// Access says what a command does with its key.
type Access uint8

// The kinds of access, which can be combined.
const (
	Reads Access = 1 << iota // it shows the value
	Writes
)

// Spec describes a command.
type Spec struct {
	Name   string // in lower case
	Arity  int    // see syntax.HasArity
	Access Access
	Step   int // the distance of two keys in the arguments; 0: only the first one is a key
	run    handler
}

// handler executes a command. args begin after the first key. If the reply is an error, changes of k are dropped.
type handler func(k *key, args [][]byte) Reply

// Table has all commands by their names.
type Table map[string]Spec

// NewTable returns the table.
func NewTable() Table {
	t := Table{}
	for _, s := range slices.Concat(stringCommands(), counterCommands(), keyCommands(), hashCommands(), setCommands(), sortedSetCommands()) {
		t[s.Name] = s
	}
	for _, r := range Readers() {
		t[r.Name] = r.spec()
	}
	for _, s := range atomicCommands() {
		t[s.Name] = s
	}
	return t
}

// Parse returns the command for arguments that begin with its name, or an error line. The command keeps the arguments.
func (s Spec) Parse(args [][]byte) (Command, string) {
	if !syntax.HasArity(args, s.Arity) || s.Step > 0 && (len(args)-1)%s.Step != 0 {
		return Command{}, syntax.WrongArity(s.Name)
	}
	if s.IsAtomic() {
		return s.parseSeveral(args[1:])
	}
	for i := 1 + s.Step; s.Step > 0 && i < len(args); i += s.Step {
		if !bytes.Equal(args[i], args[1]) {
			return s.parseSeveral(args[1:])
		}
	}
	apply := func(v core.GuardedValue, env Env) (core.GuardedValue, Reply) {
		if env.Recording != nil && s.Access&Writes != 0 {
			if line := env.Recording.add(s.Name, args[2:], env.Now); line != "" {
				env.Effects.Refuse(s.Name, cmp.Or(s.RefusalInDatabase0(), refusal.Limit))
				return v, Error(line)
			}
		}
		if env.onlyRecord {
			return v, Reply{}
		}
		k := key{GuardedValue: Visible(v), Env: env, command: s.Name}
		r := s.run(&k, args[2:])
		switch {
		case r.Kind == KindError, !k.Exists() && v.Expires == syntax.Past:
			return v, r
		case len(k.Data) > max(env.MaxBytes, len(v.Data)): // a value above a lowered limit may shrink
			return v, k.tooLarge()
		}
		return k.GuardedValue, r
	}
	return Command{
		Key: args[1], Apply: apply, ReadOnly: s.Access&Writes == 0, If: condition(s.Name, args[2:]), Versioned: s.Name == versionCommand,
		Names: namesOf(s.Name, args[2:]),
	}, ""
}

// RefusalInDatabase0 returns why a script of database 0 cannot call the command, or refusal.None.
func (s Spec) RefusalInDatabase0() refusal.Reason {
	if s.Access&Writes != 0 && stepFuncOf(s.Name) == nil {
		return refusal.NeedsGuarded
	}
	return refusal.None
}

// namesOf returns Command.Names. args begin after the key.
func namesOf(name string, args [][]byte) types.Names {
	switch name {
	case "hget", "hmget", "hexists", "hstrlen", "sismember", "smismember":
		return types.NamesOf(args...)
	case "hset", "hmset", "hsetnx", "hdel", "hincrby", "sadd", "srem",
		"expire", "pexpire", "expireat", "pexpireat", "persist", "ttl", "pttl", "expiretime", "pexpiretime", "exists", "type":
		return types.NoNames()
	}
	return nil
}

// condition returns Command.If. args begin after the key.
func condition(name string, args [][]byte) core.Condition {
	switch name {
	case "setex", "psetex", "mset":
		return core.Always
	case "setnx":
		return core.IfMissing
	case "set":
		has := func(option string) bool {
			return slices.ContainsFunc(args[1:], func(arg []byte) bool { return syntax.Is(arg, option) })
		}
		switch {
		case has("nx"):
			return core.IfMissing
		case has("get"), has("keepttl"):
		case has("xx"):
			return core.IfExists
		default:
			return core.Always
		}
	}
	return core.IfVersion
}
