package redis

import (
	"maps"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/redis/pubsub"
)

// handler checks the arguments of a call, starts requests and sets the reply. The arguments are only valid until it returns.
type handler func(c *call, args [][]byte)

// command is a command as one kind of database has it.
type command struct {
	commands.Command
	run     handler
	refused bool // the database lacks it, so it has no keys and takes any arguments
}

// catalogue has the commands of all databases and settings.
type catalogue struct {
	specs  exec.Table
	tables [commands.Nowhere]map[string]*command // by the kind of database; each has all names
}

func newCatalogue() catalogue {
	k := catalogue{specs: exec.NewTable()}
	all, direct := commands.All(), directHandlers()
	for where := range commands.Nowhere {
		table := map[string]*command{}
		for _, row := range all {
			if table[row.Name] != nil {
				panic("redis: the table has " + row.Name + " twice")
			}
			table[row.Name] = k.newCommand(row, where, direct[row.Name])
		}
		k.tables[where] = table
	}
	return k
}

// newCommand returns a command for a kind of database. directly is its entry in directHandlers, or nil.
func (k *catalogue) newCommand(row commands.Command, where commands.Where, directly handler) *command {
	cmd := &command{Command: row, run: directly}
	spec, worksOnKeys := k.specs[row.Name]
	switch {
	case row.Where > where:
		cmd.Arity, cmd.Keys, cmd.Flags = -1, commands.NoKey, row.Flags&commands.WhenRefused
		cmd.refused = true
		cmd.run = func(c *call, _ [][]byte) { c.fail(row.Refusal()) }
	case !worksOnKeys:
	case where >= commands.Guarded, row.Where == commands.Conditions:
		cmd.Flags |= commands.Queues
		cmd.run = runAsJob(spec)
	case !row.Has(commands.Atomic):
		cmd.Flags |= commands.Queues
		cmd.run = directlyOrAsJob(spec, directly, where == commands.Conditions)
	}
	if cmd.run == nil {
		panic("redis: " + row.Name + " has no handler")
	}
	return cmd
}

// tableOf returns the commands of a database.
func (k *catalogue) tableOf(database kvstore.Database, localConditions bool) map[string]*command {
	return k.tables[commands.WhereOf(database, localConditions)]
}

// find returns a command as the databases with the most commands have it, or nil.
func (k *catalogue) find(name string) *command { return k.tables[commands.Guarded][name] }

// directHandlers returns the handlers of the commands that package exec lacks, and of those that database 100 runs without a job.
func directHandlers() map[string]handler {
	all := map[string]handler{
		"auth": auth, "hello": hello, "ping": ping, "echo": echo, "select": selectDB, "client": client, "reset": reset, "quit": quit,
		"sentinel": askSentinel, "wait": wait,
		"info": info, "config": config, "command": describeCommands, "role": role, "time": tell, "acl": acl, "cluster": cluster,
		"memory": memoryUsage, "readonly": ignore, "readwrite": ignore, "slowlog": slowlog,
		"multi": multi, "exec": execTransaction, "discard": discard, "watch": watchKeys, "unwatch": unwatch,
		"eval": eval(loadScript), "eval_ro": eval(loadScript), "evalsha": eval(findScript), "evalsha_ro": eval(findScript), "script": manageScripts,
		"scan": scan, "keys": keys, "dbsize": dbsize, "randomkey": randomKey, "flushdb": flushDB, "rename": rename,
		"publish": publish, "subscribe": subscribe(pubsub.Channel), "psubscribe": subscribe(pubsub.Pattern),
		"unsubscribe": unsubscribe(pubsub.Channel), "punsubscribe": unsubscribe(pubsub.Pattern), "pubsub": describeChannels,
	}
	maps.Copy(all, readingHandlers())
	maps.Copy(all, writingHandlers())
	return all
}
