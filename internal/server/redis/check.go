package redis

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/redis/monitor"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// maxSeenTransactions limits the transactions that a Checker follows at a time. Clients that disconnect leave theirs open.
const maxSeenTransactions = 10_000

// Target is a kind of database, and what it would refuse of an application's commands.
type Target struct {
	Database        kvstore.DatabaseNumber `json:"database"`         // as clients select it; 0 stands for 0 and 2 to 15
	LocalConditions bool                   `json:"local_conditions"` // always false; release 0.9 has also judged --redis-conditions
	Refused         []Finding              `json:"refused"`          // in the order of their first lines
}

// stored returns the stored database of the target in a new cluster.
func (t *Target) stored() kvstore.Database { return decision.Guarded.Stored(t.Database) }

// Finding counts the commands that a Target would refuse for one reason.
type Finding struct {
	Command   string `json:"command"`
	Reason    string `json:"reason"`
	Advice    string `json:"advice"`
	Count     int    `json:"count"`
	FirstLine int    `json:"first_line"`
}

// Usage is what an application does with one database of its Redis.
type Usage struct {
	Database        kvstore.DatabaseNumber `json:"redis_database"`
	Commands        int                    `json:"commands"`
	LargestArgument int                    `json:"largest_argument_bytes"`
	LargestWrite    int                    `json:"largest_write_bytes"` // what MaxValueBytes must allow
	UnseenScripts   int                    `json:"unseen_scripts"`      // calls of EVALSHA whose source is not in the input
	Targets         []Target               `json:"targets"`
}

// Checker finds out what a node would refuse of the commands that a Redis has executed. It uses the tables and the commands of the server.
type Checker struct {
	catalogue      catalogue
	scripts        *script.Engine
	usages         map[kvstore.DatabaseNumber]*Usage
	transactions   map[string]*seenTransaction // by client
	scriptDatabase kvstore.DatabaseNumber      // of the latest command that is not part of a script

	// Redis shows the commands of a script or transaction without others between them, so only the latest one needs trials.
	ordinary, guarded *trial
	tried             *seenTransaction // that the trials belong to, or nil
}

// seenTransaction describes the commands since a MULTI, and the WATCH before it.
type seenTransaction struct {
	keys      map[uint64]bool                 // hashes, and at most one more than a transaction can have
	databases map[kvstore.DatabaseNumber]bool // of the keys
	size      int64
	began     bool // false: there was only WATCH so far
}

// seenCommand is a command with all that a Checker knows about it for every target.
type seenCommand struct {
	*monitor.Command
	name        string
	row         commands.Command // zero for an unknown command
	keys        [][]byte
	largest     int              // bytes of the largest argument
	ofSource    refusal.Reason   // what is wrong with its script
	transaction *seenTransaction // that it is a part of, or nil

	// The limits that it has exceeded in the trials.
	ifOrdinary, ifGuarded refusal.Reason
}

// isAlone reports whether the command is no part of a script or transaction.
func (c *seenCommand) isAlone() bool { return !c.FromScript() && c.transaction == nil }

// NewChecker returns a Checker that has seen no command.
func NewChecker() *Checker {
	k := &Checker{catalogue: newCatalogue(), usages: map[kvstore.DatabaseNumber]*Usage{}, transactions: map[string]*seenTransaction{}}
	k.scripts = script.NewEngine(k.catalogue.specs)
	k.beginTrials(nil)
	return k
}

// Usages returns the results so far, by database.
func (k *Checker) Usages() []*Usage {
	return slices.SortedFunc(maps.Values(k.usages), func(a, b *Usage) int { return cmp.Compare(a.Database, b.Database) })
}

// Add judges the next command.
func (k *Checker) Add(m *monitor.Command) {
	u := k.usageOf(m.Database)
	c := &seenCommand{Command: m, name: lowerName(m.Args[0]), largest: longest(m.Args)}
	cmd := k.catalogue.find(c.name)
	if cmd != nil {
		if !syntax.HasArity(m.Args, cmd.Arity) { // Redis does not show such commands, so the line is cut off
			return
		}
		c.row = cmd.Command
		c.keys = slices.AppendSeq([][]byte{}, cmd.keysIn(m.Args))
	}
	u.Commands++
	u.LargestArgument = max(u.LargestArgument, c.largest)
	if !c.FromScript() {
		k.scriptDatabase = m.Database
		c.ofSource, c.transaction = k.checkSource(c, u), k.follow(c)
	}
	k.try(c, u)
	for i := range u.Targets {
		if name, why := k.judge(c, &u.Targets[i]); why != refusal.None {
			u.Targets[i].add(k.catalogue.shownName(name), why.Info(), m.Line)
		}
	}
}

func (k *Checker) beginTrials(of *seenTransaction) {
	k.ordinary = newOrdinaryTrial()
	k.guarded = newGuardedTrial()
	k.tried = of
}

// try executes a command in the trials, and notes the results in c and u.
func (k *Checker) try(c *seenCommand, u *Usage) {
	beginsTransaction := c.transaction != nil && c.transaction != k.tried
	if c.isAlone() || beginsTransaction {
		k.beginTrials(c.transaction)
	}
	spec := k.catalogue.specs[c.name]
	c.ifOrdinary = k.ordinary.run(c, spec)
	c.ifGuarded = k.guarded.run(c, spec)
	if !c.row.Has(commands.Publishes) { // a message has a limit of its own
		u.LargestWrite = max(u.LargestWrite, c.largest, k.guarded.largestString())
	}
}

func longest(args [][]byte) (n int) {
	for _, arg := range args {
		n = max(n, len(arg))
	}
	return n
}

func (k *Checker) usageOf(database kvstore.DatabaseNumber) *Usage {
	if k.usages[database] == nil {
		none := []Finding{}
		k.usages[database] = &Usage{Database: database, Targets: []Target{
			{Database: 0, Refused: none}, {Database: kvstore.DefaultDatabase.Number(), Refused: none}, {Database: kvstore.RedisOrdinary, Refused: none},
		}}
	}
	return k.usages[database]
}

func (t *Target) add(command string, why refusal.Info, line int) {
	if i := slices.IndexFunc(t.Refused, func(f Finding) bool { return f.Command == command && f.Reason == why.Name }); i >= 0 {
		t.Refused[i].Count++
	} else {
		t.Refused = append(t.Refused, Finding{Command: command, Reason: why.Name, Advice: why.Advice, Count: 1, FirstLine: line})
	}
}

// checkSource compiles the script that a command loads or runs, and returns why it could not run.
func (k *Checker) checkSource(c *seenCommand, u *Usage) refusal.Reason {
	var s *script.Script
	switch {
	case c.name == "script":
		if len(c.Args) == 3 && syntax.Is(c.Args[1], "load") {
			k.scripts.Load(c.Args[2]) // for EVALSHA
		}
	case c.row.Has(commands.HasSource):
		s, _ = k.scripts.Load(c.Args[1]) // Redis refuses wrong syntax too
	case c.row.IsScript():
		if s = k.scripts.Find(lowerName(c.Args[1])); s == nil {
			u.UnseenScripts++
		}
	}
	if s != nil && len(s.Missing()) > 0 {
		return refusal.LuaLibrary
	}
	return refusal.None
}

// follow returns the transaction that a command is a part of, after it has added the command.
func (k *Checker) follow(c *seenCommand) *seenTransaction {
	t := k.transactions[c.Client]
	began := t != nil && t.began
	switch {
	case c.name == "multi":
		k.transactionOf(c.Client).began = true
	case c.name == "watch" && !began:
		k.transactionOf(c.Client).addKeys(c)
	case c.row.Has(commands.EndsTransaction), c.name == "unwatch" && !began:
		delete(k.transactions, c.Client)
	case began:
		t.addKeys(c)
		t.size += queuedBytes + bytesOf(c.Args)
		return t
	}
	return nil
}

// transactionOf returns the transaction of a client that has sent WATCH or MULTI.
func (k *Checker) transactionOf(client string) *seenTransaction {
	if t := k.transactions[client]; t != nil && !t.began {
		return t
	}
	if len(k.transactions) == maxSeenTransactions {
		clear(k.transactions)
	}
	t := &seenTransaction{keys: map[uint64]bool{}, databases: map[kvstore.DatabaseNumber]bool{}}
	k.transactions[client] = t
	return t
}

func (t *seenTransaction) addKeys(c *seenCommand) {
	for _, key := range c.keys {
		t.databases[c.Database] = true
		if len(t.keys) <= clientop.MaxTransactionKeys {
			t.keys[xxhash.Sum64(key)] = true
		}
	}
}

// judge returns why a target would refuse a command, and the name under which a node would count that.
func (k *Checker) judge(c *seenCommand, t *Target) (string, refusal.Reason) {
	cmd := k.catalogue.tableOf(t.stored(), false)[c.name]
	hasConditions := !t.stored().IsOrdinary()
	switch sub := refusedSubcommand(&c.row, c.Args); {
	case c.FromScript() && !hasConditions: // the script itself is refused
		return "", refusal.None
	case c.FromScript():
		return k.judgeInScript(c, t)
	case cmd == nil, cmd.refused:
		return c.name, k.catalogue.whyRefused(c.name, c.Args)
	case sub != "":
		return sub, k.catalogue.whyRefused(sub, c.Args)
	case c.name == "cluster" && len(c.Args) > 1 && slices.Contains([]string{"slots", "shards", "nodes"}, lowerName(c.Args[1])):
		// A node does not count these, because some clients send them on each new connection, and go on after the error.
		return c.name, refusal.ClusterMode
	case c.row.Has(commands.SetOptions) && !hasConditions && hasCondition(c.Args[3:]):
		return c.name, refusal.NeedsConditions
	case c.row.Has(commands.Subscribes) && slices.ContainsFunc(c.Args[1:], isNotification):
		return c.name, refusal.Notifications
	case c.exceedsLimit():
		return c.name, refusal.Limit
	case c.ofSource != refusal.None:
		return "eval", c.ofSource
	case c.transaction != nil:
		return k.judgeInTransaction(c, cmd, t)
	}
	return c.name, c.judgeData(t)
}

// exceedsLimit reports whether the keys, channels, message or script of a command exceed a limit of all databases.
func (c *seenCommand) exceedsLimit() bool {
	switch {
	case c.row.Has(commands.Publishes): // Add has checked the number of arguments
		return exec.IsTooLarge(core.Publication{Channel: c.Args[1], Data: c.Args[2]})
	case c.row.Has(commands.Subscribes):
		return longest(c.Args) > id.MaxKeyBytes
	}
	for _, key := range c.keys {
		isPlaceholder := c.row.IsScript() && len(key) == 0
		if _, err := rules.KeyOf(key); err != nil && !isPlaceholder {
			return true
		}
	}
	needsKeysTogether := c.row.Has(commands.Atomic | commands.BeginsTransaction)
	tooManyKeys := needsKeysTogether && len(c.keys) > clientop.MaxTransactionKeys
	return tooManyKeys || hasTooLongScript(&c.row, c.Args)
}

// judgeData returns why a target that has a command would refuse its data.
func (c *seenCommand) judgeData(t *Target) refusal.Reason {
	ofTrial := c.ifOrdinary
	if !t.stored().IsOrdinary() {
		ofTrial = c.ifGuarded
	}
	tooLargeArgument := c.largest > id.MaxValueBytes && !c.row.Has(commands.Publishes)
	if tooLargeArgument || len(c.Args) > maxArgs || bytesOf(c.Args) > maxCommandBytes {
		return refusal.TooLarge
	}
	return ofTrial
}

func (k *Checker) judgeInTransaction(c *seenCommand, cmd *command, t *Target) (string, refusal.Reason) {
	switch seen := c.transaction; {
	case !cmd.Has(commands.Queues):
		return c.name, k.catalogue.whyNotQueued(c.name)
	case len(c.keys) == 0:
	case len(seen.databases) > 1:
		return c.name, refusal.InTransaction
	case t.stored().IsOrdinary() && len(seen.keys) > 1:
		return "multi", refusal.NeedsGuarded
	case len(seen.keys) > clientop.MaxTransactionKeys, seen.size > transactionLimit(t.stored()):
		return c.name, refusal.Limit
	}
	return c.name, c.judgeData(t)
}

func (k *Checker) judgeInScript(c *seenCommand, t *Target) (string, refusal.Reason) {
	_, known := k.catalogue.specs[c.name]
	switch {
	case c.name == "select" && string(c.Args[1]) == strconv.Itoa(int(k.scriptDatabase)):
	case !known && !c.row.Has(commands.InScripts):
		return c.name, refusal.InScript
	case c.exceedsLimit():
		return c.name, refusal.Limit
	}
	return c.name, c.judgeData(t)
}
