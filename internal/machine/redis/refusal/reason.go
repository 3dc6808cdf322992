package refusal

import "github.com/dynamo-kv/dynamo/internal/model/nodestatus"

// Reason says why a command is refused. The zero Reason means that it is not.
type Reason uint8

// The reasons.
const (
	None Reason = iota
	NeedsGuarded
	NeedsConditions
	Flush
	NoCommand
	InTransaction
	InScript
	UndeclaredKey
	LuaLibrary
	Notifications
	TooLarge
	ClusterMode // only dynamo check-redis reports it
	Limit
	Inspection
	reasons
)

// UseGuarded is the advice for what only guarded keys can do.
const UseGuarded = "use a database with guarded keys, such as 1 (SELECT 1, or redis://host:port/1)"

// Loud is the error code for refusals that libraries would otherwise hide. phpredis returns false for the code ERR, and throws an
// exception only for other codes. Laravel ignores that result, so it would report a flushed cache or a queued job.
const Loud = "UNSUPPORTED"

// Info describes a reason to operators.
type Info struct {
	Name   string // for metrics and JSON
	Helps  string // database, setting or nothing
	Advice string // what is wrong, and what to do
}

// Info returns the description of a reason.
func (r Reason) Info() Info {
	const noHelp = "; no database or setting helps"
	return [reasons]Info{
		NeedsGuarded:    {"needs_guarded_keys", "database", "ordinary keys cannot do this; " + UseGuarded},
		NeedsConditions: {"needs_conditions", "setting", "ordinary keys have no conditions or scripts; " + UseGuarded + "; without locks, --redis-conditions local helps too"},
		Flush:           {"flush", "database", "ordinary keys cannot be flushed, and in database 1 only the values that Redis clients have written; keep the cache in a database from 2 to 15, or in a guarded database 0"},
		NoCommand:       {"no_command", "nothing", "the command does not exist here" + noHelp},
		InTransaction:   {"in_transaction", "nothing", "a transaction cannot have this command, or keys of two databases" + noHelp},
		InScript:        {"in_script", "nothing", "a script cannot call this command" + noHelp},
		UndeclaredKey:   {"undeclared_key", "database", "a script for ordinary keys uses a key that is not in KEYS; " + UseGuarded},
		LuaLibrary:      {"lua_library", "nothing", "a script needs a missing part of Lua, such as loadstring" + noHelp},
		Notifications:   {"notifications", "nothing", "there are no keyspace notifications" + noHelp},
		TooLarge:        {"too_large", "setting", "a value, set or hash is too large; store less in one key, or raise --max-value-bytes"},
		ClusterMode:     {"cluster_mode", "nothing", "the client asks for the nodes of a Redis Cluster; turn its cluster mode off, unless it only tests for that mode"},
		Limit:           {"limit", "nothing", "the command exceeds a limit of size, time or number of keys" + noHelp},
		Inspection:      {nodestatus.InspectionReason, "nothing", "the command only inspects a server; use 'dynamo top' or 'dynamo keys --sizes'"},
	}[r]
}

// Kind is what is counted together.
type Kind struct {
	Command string
	Reason  Reason
}
