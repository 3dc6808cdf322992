package redis

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
)

// whyRefused returns the reason for a command that some table refuses or lacks, or for an entry of refusedSubcommands.
func (k *catalogue) whyRefused(name string, args [][]byte) refusal.Reason {
	switch cmd := k.find(name); {
	case k.onlyInspects(name, args):
		return refusal.Inspection
	case cmd == nil:
		return refusal.NoCommand
	default:
		return cmd.Reason()
	}
}

// onlyInspects reports whether a refused command only asks about the server. Operators and their tools send such commands, so
// the refusal is no sign of a broken application. name may be an entry of refusedSubcommands.
func (k *catalogue) onlyInspects(name string, args [][]byte) bool {
	name, _, _ = strings.Cut(name, " ")
	hasSubcommand := func(names ...string) bool { return len(args) > 1 && slices.Contains(names, lowerName(args[1])) }
	switch name {
	case "hotkeys", "commandlog", "ft._list": // later releases of Redis have these
		return true
	case "json.get": // Dapr sends it without arguments to find out whether the module exists
		return len(args) == 1
	case "debug":
		return hasSubcommand("object", "sdslen", "digest", "digest-value", "htstats", "help")
	case "module", "function":
		return hasSubcommand("list", "stats", "help")
	case "acl":
		return hasSubcommand("cat", "dryrun", "getuser", "list", "log", "users")
	case "client":
		return hasSubcommand("trackinginfo", "getredir")
	}
	cmd := k.find(name)
	return cmd != nil && cmd.Has(commands.Inspects)
}

// whyNotQueued returns the reason for a command that some table does not allow in a transaction.
func (k *catalogue) whyNotQueued(name string) refusal.Reason {
	if k.find(name).Has(commands.Queues) {
		return refusal.NeedsGuarded
	}
	return refusal.InTransaction
}

// The commands of later releases of Redis, and the prefixes of the commands of common modules.
const (
	laterCommands  = "commandlog delex delifeq digest hgetdel hgetex hotkeys hsetex msetex"
	modulePrefixes = "bf cf cl cms ft json tdigest topk ts"
)

// shownName returns the name under which a command is counted. It is never a text that a client has chosen freely.
func (k *catalogue) shownName(name string) string {
	module, _, hasDot := strings.Cut(name, ".")
	switch {
	case k.find(name) != nil, slices.Contains(strings.Fields(laterCommands), name), slices.Contains(refusedSubcommands(), name):
		return strings.ToUpper(name)
	case hasDot && slices.Contains(strings.Fields(modulePrefixes), module):
		return strings.ToUpper(module) + ".*"
	}
	return refusal.Other
}

// refusedSubcommands has what Redis 7.2 executes, and the handlers of these commands refuse. Subcommands that Redis 7.2 lacks too do
// not count, because libraries try them on each new connection.
func refusedSubcommands() []string {
	return []string{
		"client kill", "client pause", "client unpause", "client unblock", "client tracking", "client trackinginfo", "client caching", "client getredir",
		"config set", "config rewrite", "config resetstat", "script kill", "script debug", "command getkeysandflags",
		"acl cat", "acl deluser", "acl dryrun", "acl genpass", "acl getuser", "acl list", "acl load", "acl log", "acl save", "acl setuser", "acl users",
		"memory doctor", "memory malloc-stats", "memory purge", "memory stats",
	}
}

// refusedSubcommand returns the entry of refusedSubcommands for the arguments of a command, or nothing.
func refusedSubcommand(row *commands.Command, args [][]byte) string {
	if !row.Has(commands.PartlyRefused) || len(args) < 2 {
		return ""
	}
	if name := row.Name + " " + lowerName(args[1]); slices.Contains(refusedSubcommands(), name) {
		return name
	}
	return ""
}

// hasTooLongScript reports whether a command sends a script above the limit.
func hasTooLongScript(row *commands.Command, args [][]byte) bool {
	switch {
	case row.Has(commands.HasSource):
		return len(args) > 1 && len(args[1]) > script.MaxSourceBytes
	case row.Name == "script": // its subcommand LOAD
		return len(args) > 2 && len(args[2]) > script.MaxSourceBytes
	}
	return false
}

func lowerName(arg []byte) string { return strings.ToLower(string(syntax.Shorten(arg))) }

// Refusals returns the counts of the commands that the node has refused as unsupported.
func (s *Server) Refusals() []nodestatus.RedisRefusal {
	s.refusals.mu.Lock()
	defer s.refusals.mu.Unlock()
	return s.refusals.counts.List()
}

// refusalCounts has the refusals of all connections.
type refusalCounts struct {
	mu     sync.Mutex
	counts refusal.Counts
}

// countIfMissing counts a command that no handler of the selected database can execute. Clients that have not said who they are cannot
// raise the alert.
func (c *call) countIfMissing(args [][]byte) {
	switch t := c.session; {
	case t.in.stranger, t.atSentinelPort:
	case c.command == nil, c.command.refused:
		name := lowerName(args[0])
		c.countRefusal(name, t.server.catalogue.whyRefused(name, args))
	case hasTooLongScript(&c.command.Command, args):
		c.countRefusal(c.command.Name, refusal.Limit)
	case c.keys == 0:
		if name := refusedSubcommand(&c.command.Command, args); name != "" {
			c.countRefusal(name, t.server.catalogue.whyRefused(name, args))
		}
	}
}

// unsupported is refuse for a command that Redis would execute.
func (c *call) unsupported(why refusal.Reason, line string) {
	c.countRefusal(c.command.Name, why)
	c.refuse(line)
}

// countIfAtLimit counts a command, script or transaction whose reply says that it has reached a limit.
func (c *call) countIfAtLimit(r exec.Reply) {
	why := r.Refused
	if r.Aborts && bytes.HasPrefix(r.Data, []byte("ERR")) {
		why = refusal.Limit
	}
	reportedItself := c.effects != nil && len(c.effects.Refused) > 0
	if why != refusal.None && !reportedItself {
		c.countRefusal(c.command.Name, why)
	}
}

// countRefusal counts a refusal of the call, or of a command within it.
func (c *call) countRefusal(name string, why refusal.Reason) {
	s := c.session.server
	kind := refusal.Kind{Command: s.catalogue.shownName(name), Reason: why}
	s.refusals.mu.Lock()
	defer s.refusals.mu.Unlock()
	s.refusals.counts.Add(time.Now(), kind, s.reportedNumber(c.database), c.session.conn.RemoteAddr().String())
}
