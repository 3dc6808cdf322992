package redis

import "github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"

// writingHandlers returns the handlers of database 100 for the commands that change keys. Package syntax parses them.
func writingHandlers() map[string]handler {
	all := map[string]handler{}
	for _, writer := range syntax.Writers() {
		all[writer.Name] = func(c *call, args [][]byte) { c.startWrite(writer.Parse(args[2:]), args) }
	}
	return all
}

// startWrite starts the requests of a write in database 100, outside of a transaction. args are those of the whole command.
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
