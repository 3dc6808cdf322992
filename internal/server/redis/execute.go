package redis

import (
	"errors"
	"iter"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// execute begins a command. An error ends the connection.
func (t *session) execute(args [][]byte) error {
	t.server.commands.Add(1)
	if !t.followDatabase0() {
		return errQuit
	}
	var memory [32]byte
	c := &call{session: t, resp: t.resp, database: t.database(), text: "OK"}
	c.command = t.table()[string(syntax.Lower(args[0], &memory))]
	if t.listed != nil && !syntax.Is(args[0], "sentinel") {
		t.cancelListing()
	}
	c.running.Store(1) // until the handler has returned
	c.pipelined = t.fresh || !t.in.isEmpty()
	c.arrivedAfter = t.arrivedAfter(args)
	line := t.check(c, args)
	if line == "" && c.keys == 0 && !c.command.Has(commands.Quick) {
		t.beforeWait() // it may check a secret, run a script or describe all connections
	}
	switch err := t.enqueue(c); {
	case errors.Is(err, errIgnored):
		return nil // the connection is still read, so that the node notices when the client has left
	case err != nil:
		return err
	}
	c.countIfMissing(args)
	if line != "" {
		c.refuse(line)
	} else {
		c.command.run(c, args)
	}
	c.end() // endBatch sends the reply
	if t.started += min(c.keys, maxStarted); t.started >= maxStarted {
		t.started = 0
		t.server.Backend.Process()
	}
	return t.ends
}

// nextSelected returns the client's number for the database of the next command.
func (t *session) nextSelected() kvstore.DatabaseNumber {
	if t.transaction != nil {
		return t.transaction.selected
	}
	return t.selected
}

// database returns the stored database of the next command.
func (t *session) database() kvstore.Database { return t.databaseOf(t.nextSelected()) }

// table returns the commands of the selected database.
func (t *session) table() map[string]*command {
	if t.atSentinelPort {
		return t.server.sentinelTable
	}
	return t.server.catalogue.tableOf(t.database(), t.server.LocalConditions)
}

// check returns the error line for a command that is not executed, or nothing.
func (t *session) check(c *call, args [][]byte) string {
	cmd := c.command
	switch {
	case cmd == nil && t.atSentinelPort:
		return unknownCommand(args) + "(this is the Sentinel port, which has no keys)"
	case cmd == nil:
		return unknownCommand(args)
	case !syntax.HasArity(args, cmd.Arity):
		return syntax.WrongArity(cmd.Name)
	case t.onlyListens() && !cmd.Has(commands.ForSubscribers):
		return "ERR Can't execute '" + cmd.Name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
	}
	if t.access != nil && !cmd.Has(commands.Open) {
		if err := t.allows(t.server.needs.user, ""); err != nil {
			return refusalOf(err)
		}
	}
	if t.lacksDatabase0 && t.nextSelected() == 0 && cmd.Has(commands.Reads|commands.Writes|commands.Lists) {
		// The node may be ready when the request reaches a shard, and would then use the wrong keys.
		return failureOf(clientop.OpGet, clientop.NotExecuted(contract.CodeNotReady))
	}
	if t.transaction != nil {
		if line := t.checkInTransaction(c); line != "" {
			return line
		}
	}
	for arg := range cmd.keysIn(args) {
		if len(arg) == 0 && cmd.IsScript() {
			continue // a placeholder, which the script cannot use
		}
		key, err := rules.KeyOf(arg)
		if err != nil { // Redis takes empty and long keys
			c.countRefusal(cmd.Name, refusal.Limit)
		} else if t.access != nil {
			err = t.mayUse(cmd.AccessTo(c.keys), c.database, key)
		}
		if err != nil {
			return refusalOf(err)
		}
		if c.keys++; c.keys == 1 {
			c.key = key
		}
	}
	if cmd.Has(commands.Lists | commands.Barrier) {
		c.keys = allKeys
	}
	c.writes = c.writes || cmd.Has(commands.Writes|commands.Barrier)
	if c.writes && t.isAbandoned() {
		return failureOf(clientop.OpPut, clientop.StalledResult())
	}
	c.mayBlock = t.mayBlock(cmd, args)
	c.policy = t.policyOf(c)
	return ""
}

// keysIn returns the keys in the arguments of a command.
func (cmd *command) keysIn(args [][]byte) iter.Seq[[]byte] { return cmd.Keys.In(args) }

// needs has what clients must be allowed to do. The rights are those of the same operations in the other APIs.
type needs struct{ user, read, write, list, admin users.Need }

func newNeeds() needs {
	return needs{
		user:  users.NeedOfUser(),
		read:  users.NeedOfOp(clientop.OpGet),
		write: users.NeedOfOp(clientop.OpPut),
		list:  users.NeedOfOp(clientop.OpList),
		admin: users.NeedOfAdmin(),
	}
}

// allows returns a *rules.Refused if the client lacks a right for a key, or for all keys with a prefix.
func (t *session) allows(need users.Need, keys string) error {
	if !t.access.IsCurrent() {
		t.beforeWait()
	}
	err := rules.CheckAccess(t.ctx, t.access, need, keys)
	if refused, ok := errors.AsType[*rules.Refused](err); ok && refused.Code == contract.CodeUnauthenticated {
		t.in.stranger = true // the user was removed
	} else if err == nil {
		t.in.stranger = false
	}
	return err
}

// allows reports whether the client has a right that only some forms of the command need. If not, the call fails.
func (c *call) allows(need users.Need, keys string) bool {
	err := c.session.allows(need, keys)
	if err != nil {
		c.fail(refusalOf(err))
	}
	return err == nil
}

// mayUse returns a *rules.Refused if the client may not use a key as Command.AccessTo says.
func (t *session) mayUse(access commands.Flags, database kvstore.Database, key kvstore.Key) error {
	if access&commands.Reads != 0 {
		if err := t.allows(t.server.needs.read.In(database), key.String()); err != nil {
			return err
		}
	}
	if access&commands.Writes != 0 {
		return t.allows(t.server.needs.write.In(database), key.String())
	}
	return nil
}

// isStranger reports whether the cluster has users and the client is none of them.
func (t *session) isStranger() bool {
	return t.access != nil && t.allows(users.NeedOfKnown(), "") != nil
}
