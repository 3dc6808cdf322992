package onekey

import (
	"bytes"
	"slices"
	"strings"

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

	// A command has one of these, unless it IsAtomic.
	writer *syntax.Writer // of a write that database 0 has too
	run    handler
}

// row is the Spec of a command that only guarded keys have.
type row struct {
	name   string
	arity  int
	access Access
	step   int
	run    handler
}

// handler executes a command. args begin after the first key. If the reply is an error, changes of k are dropped.
type handler func(k *key, args [][]byte) Reply

// Table has all commands by their names.
type Table map[string]Spec

// NewTable returns the table.
func NewTable() Table {
	t := Table{}
	for _, r := range slices.Concat(
		stringCommands(), counterCommands(), keyCommands(), hashCommands(), setCommands(), sortedSetCommands(), atomicCommands(),
	) {
		t[r.name] = Spec{Name: r.name, Arity: r.arity, Access: r.access, Step: r.step, run: r.run}
	}
	for _, r := range Readers() {
		t[r.Name] = r.spec()
	}
	for _, w := range syntax.Writers() {
		t[w.Name] = specOf(w)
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
	if s.writer != nil {
		return commandFor(args[1], s.writer.Parse(args[2:])), ""
	}
	apply := func(v core.GuardedValue, env Env) (core.GuardedValue, Reply) {
		if why := s.RefusalInDatabase0(); env.Recording != nil && why != refusal.None {
			env.Effects.Refuse(s.Name, why)
			return v, Error("ERR " + strings.ToUpper(s.Name) + " is not supported in database 0, because its writes would not merge; use database 1")
		}
		if env.onlyRecord {
			return v, Reply{}
		}
		k := key{GuardedValue: Visible(v), Env: env, command: s.Name}
		reply := s.run(&k, args[2:])
		return k.result(v, reply)
	}
	return Command{
		Key: args[1], Apply: apply, ReadOnly: s.Access&Writes == 0, If: core.IfVersion, Versioned: s.Name == versionCommand,
		Names: namesOf(s.Name, args[2:]), Peeks: peeks(s.Name), ShowsTTL: s.Name == "ttl" || s.Name == "pttl",
	}, ""
}

// RefusalInDatabase0 returns why a script of database 0 cannot call the command, or refusal.None.
func (s Spec) RefusalInDatabase0() refusal.Reason {
	if s.Access&Writes != 0 && s.writer == nil {
		return refusal.NeedsGuarded
	}
	return refusal.None
}

// namesOf returns Command.Names. args begin after the key.
func namesOf(name string, args [][]byte) types.Names {
	switch name {
	case "hget", "hmget", "hexists", "hstrlen", "sismember", "smismember":
		return types.NamesOf(args...)
	}
	if peeks(name) {
		return types.NoNames()
	}
	return nil
}

// peeks returns Command.Peeks.
func peeks(name string) bool {
	switch name {
	case "ttl", "pttl", "expiretime", "pexpiretime", "exists", "type":
		return true
	}
	return false
}
