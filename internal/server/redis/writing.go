package redis

import "github.com/dynamo-kv/dynamo/internal/server/redis/syntax"

// writingCommands returns the commands of database 0 that change keys. Package syntax parses them.
func writingCommands() (all []command) {
	for _, writer := range syntax.Writers() {
		if writer.Kind == syntax.StoreIfMissing || writer.Kind == syntax.PutFieldIfMissing {
			continue // a condition needs a job; see newOrdinaryTable
		}
		run := func(c *call, args [][]byte) { c.startWrite(writer.Parse(args[2:]), args) }
		cmd := command{writer.Name, writer.Arity, writes, 1, 1, 1, run, writer.About}
		if writer.ShowsValue {
			cmd.flags |= reads
		}
		if step := writer.Kind.KeyStep(); step > 0 {
			cmd.last = -1
			cmd.step = step
		}
		all = append(all, cmd)
	}
	return append(all, command{"rename", 3, reads | writes, 1, 2, 1, rename, "copies a key to another one, and then deletes it"})
}

// startWrite starts the requests of a write in database 0, outside of a transaction. args are those of the whole command.
func (c *call) startWrite(w syntax.Write, args [][]byte) {
	e, line := w.Resolve(now())
	if line != "" && !w.DefersError() {
		c.failArgument(line)
		return
	}
	switch w.Kind {
	case syntax.Store:
		if !w.Get || c.allows(c.session.server.needs.read.In(c.database), c.key.String()) {
			c.store(w.Value(), w.SetOptions, e)
		}
	case syntax.StoreEach:
		c.storeEach(args)
	case syntax.DeleteEach:
		c.deleteEach(args)
	case syntax.GetAndDelete:
		c.getAndDelete()
	case syntax.GetAndExpire:
		c.getAndExpire(e, line)
	case syntax.Expire:
		c.expire(e, w.Only)
	case syntax.Persist:
		c.persist()
	case syntax.Add, syntax.PutMembers, syntax.RemoveMembers, syntax.PutFields, syntax.RemoveFields, syntax.AddToField:
		c.reply = replyNumber
		c.update(w.Update())
	case syntax.PutFieldsOK:
		c.update(w.Update())
	case syntax.StoreIfMissing, syntax.PutFieldIfMissing:
		panic("redis: " + w.Name + " must run as a job")
	}
}
