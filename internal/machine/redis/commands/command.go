package commands

import (
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/core"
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
	Guarded          // database 1
	Caches           // the other guarded databases
	Nowhere
)

// WhereOf returns the kind of a database.
func WhereOf(database kvstore.Database, localConditions bool) Where {
	switch {
	case database >= core.FirstCacheDatabase:
		return Caches
	case !database.IsOrdinary():
		return Guarded
	case localConditions:
		return Conditions
	}
	return Everywhere
}

// Reason returns the reason under which a refusal counts.
func (w Where) Reason() refusal.Reason {
	return [...]refusal.Reason{
		Conditions: refusal.NeedsConditions, Guarded: refusal.NeedsGuarded, Caches: refusal.Flush, Nowhere: refusal.NoCommand,
	}[w]
}

// Advice returns the end of a refusal, which says how to get such a database.
func (w Where) Advice() string {
	return [...]string{
		Conditions: "; " + refusal.UseGuarded + "; for sessions and rate limits, see also the --redis-conditions setting",
		Guarded:    "; " + refusal.UseGuarded,
		Caches:     "; keep the cache in a database from 2 to 15 or in a guarded database 0, or delete the keys that SCAN finds",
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
