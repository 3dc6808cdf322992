package commands

import (
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Command describes a command.
type Command struct {
	Name   string // in lower case
	Arity  int    // the number of arguments with the name; if it is negative, the least number
	Keys   Keys
	Flags  Flags
	Where  Where
	About  string // what it does, for COMMAND DOCS
	WhyNot string // why the databases outside of Where lack it
}

// Group has commands that the manual lists together.
type Group struct {
	Name     string
	Topic    string // under which the help of redis-cli has them
	Commands []Command
}

// All returns all commands, including those that no database has.
func All() (all []Command) {
	for _, g := range Groups() {
		all = append(all, g.Commands...)
	}
	return append(all, missing()...)
}

// Where says which databases have a command. Each has all commands of the lower values.
type Where uint8

// The kinds of databases.
const (
	Everywhere Where = iota
	Conditions       // ordinary keys with --redis-conditions local
	Guarded
	Nowhere
)

// WhereOf returns the kind of a database.
func WhereOf(database kvstore.Database, localConditions bool) Where {
	switch {
	case !database.IsOrdinary():
		return Guarded
	case localConditions:
		return Conditions
	}
	return Everywhere
}

// Reason returns the reason under which a refusal of the command counts.
func (c *Command) Reason() refusal.Reason {
	if c.Where == Guarded && c.Has(NeverFails) {
		return refusal.Flush
	}
	return [...]refusal.Reason{Conditions: refusal.NeedsConditions, Guarded: refusal.NeedsGuarded, Nowhere: refusal.NoCommand}[c.Where]
}

// Advice returns the end of a refusal, which says how to get such a database.
func (w Where) Advice() string {
	return [...]string{
		Conditions: "; " + refusal.UseGuarded + "; for sessions and rate limits, see also the --redis-conditions setting",
		Guarded:    "; " + refusal.UseGuarded,
		Nowhere:    "",
	}[w]
}

// Refusal returns the error line of a database that lacks the command.
func (c *Command) Refusal() string {
	code := "ERR"
	if c.Has(NeverFails) {
		code = refusal.Loud
	}
	return code + " " + strings.ToUpper(c.Name) + " is not supported: " + c.WhyNot + c.Where.Advice()
}
