package exec

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// Spec is a command with the code that executes it.
type Spec struct {
	commands.Command

	// A command has one of these.
	writer      *syntax.Writer // of a write that database 100 has too
	run         handler
	atomic      atomicHandler
	subcommands subcommands

	wait waitParser // of a command with the flag Blocks
}

// handler executes a command. args begin after the first key. If the reply is an error, changes of k are dropped.
type handler func(k *key, args [][]byte) Reply

// Table has all commands by their names.
type Table map[string]*Spec

// NewTable returns the table.
func NewTable() Table {
	t := Table{}
	for _, r := range Readers() {
		t[r.Name] = &Spec{run: r.run}
	}
	// A handler replaces the Reader with its name, which would decode all fields.
	for _, handlers := range []map[string]handler{
		stringHandlers(), counterHandlers(), keyHandlers(), hashHandlers(), setHandlers(), sortedSetHandlers(),
		listHandlers(), streamHandlers(), bitmapHandlers(),
	} {
		for name, h := range handlers {
			t[name] = &Spec{run: h}
		}
	}
	for name, h := range t.atomicHandlers() {
		t[name] = &Spec{atomic: h}
	}
	for name, parser := range waitParsers() {
		t[name].wait = parser
	}
	t["xgroup"] = &Spec{subcommands: groupSubcommands()}
	t["xinfo"] = &Spec{subcommands: infoSubcommands()}
	for _, w := range syntax.Writers() {
		t[w.Name] = &Spec{writer: w}
	}
	for _, row := range commands.All() {
		if s := t[row.Name]; s != nil {
			s.Command = row
		}
	}
	return t
}

// Step returns the distance of two keys in the arguments, or 0 if only the first one is a key.
func (s *Spec) Step() int {
	if s.Keys == commands.OneKey || s.Keys == commands.SecondKey {
		return 0
	}
	_, _, step := s.Keys.Positions()
	return step
}

// Parse returns the command for arguments that begin with its name, or an error line. The command keeps the arguments.
func (s *Spec) Parse(args [][]byte) (Command, string) {
	step := s.Step()
	if !syntax.HasArity(args, s.Arity) || step > 0 && (len(args)-1)%step != 0 {
		return Command{}, syntax.WrongArity(s.Name)
	}
	if s.atomic != nil {
		return s.parseSeveral(args)
	}
	if s.subcommands != nil {
		return s.parseSubcommand(args)
	}
	for i := 1 + step; step > 0 && i < len(args); i += step {
		if !bytes.Equal(args[i], args[1]) {
			return s.parseSeveral(args)
		}
	}
	if s.writer != nil {
		return commandFor(args[1], s.writer.Parse(args[2:])), ""
	}
	return s.onKey(args[1], s.run, args[2:]), ""
}

// onKey returns the command that runs a handler on one key.
func (s *Spec) onKey(name []byte, h handler, args [][]byte) Command {
	apply := func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		if why := s.RefusalForOrdinaryKeys(); env.Recording != nil && why != refusal.None {
			env.Effects.Refuse(s.Name, why)
			return v, Refusal(why, "ERR "+strings.ToUpper(s.Name)+" is not supported for ordinary keys, because its writes would not merge; "+refusal.UseGuarded)
		}
		if env.onlyRecord {
			return v, Reply{}
		}
		if s.awaitsUpgrade(&env) {
			return v, s.refuseUntilUpgrade()
		}
		k := key{GuardedValue: Visible(v), Env: env, name: name, command: s.Name}
		if !s.Has(commands.Writes) {
			env.Lookups.add(k.Exists())
		}
		reply := h(&k, args)
		return k.result(v, reply)
	}
	return Command{
		Key: name, Apply: apply, ReadOnly: !s.Has(commands.Writes), If: clientop.IfVersion, Versioned: s.Has(commands.ShowsVersion),
		Names: s.namesIn(args), Peeks: s.Has(commands.Peeks), HeadOnly: s.Has(commands.Peeks), ShowsTTL: s.Has(commands.ShowsTTL),
	}
}

// awaitsUpgrade reports whether the command needs a format that the members have not agreed on.
func (s *Spec) awaitsUpgrade(env *Env) bool {
	return s.Has(commands.NeedsQueues) && env.Agreed < core.FormatQueues
}

func (s *Spec) refuseUntilUpgrade() Reply {
	return Refusal(refusal.Limit, fmt.Sprintf("ERR %s needs message format %d, which the members have not agreed on yet; "+
		"upgrade all nodes, and see 'dynamo status'", strings.ToUpper(s.Name), core.FormatQueues))
}

// RefusalForOrdinaryKeys returns why a script of database 100 cannot call the command, or refusal.None.
func (s *Spec) RefusalForOrdinaryKeys() refusal.Reason {
	if s.Has(commands.Atomic|commands.NeedsQueues) || s.Has(commands.Writes) && s.writer == nil {
		return refusal.NeedsGuarded
	}
	return refusal.None
}

// namesIn returns Command.Names. args begin after the key.
func (s *Spec) namesIn(args [][]byte) types.Names {
	switch {
	case s.Has(commands.ByName):
		return types.NamesOf(args...)
	case s.Has(commands.Peeks):
		return types.NoNames()
	}
	return nil
}
