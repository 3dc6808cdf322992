package script

import (
	"github.com/dynamo-kv/dynamo/internal/lua"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// checkKeys returns an error if the script must not use one of the keys of a command, and otherwise null.
func (r *run) checkKeys(name string, c *exec.Command) exec.Reply {
	for _, key := range c.Keys() {
		if reply := r.checkKey(name, key); reply.Kind == exec.KindError {
			return reply
		}
	}
	return exec.Reply{}
}

func (r *run) checkKey(command string, key []byte) exec.Reply {
	switch {
	case len(key) == 0:
		return r.refuse(command, refusal.Limit, exec.ErrEmptyKey)
	case r.declared.Has(key):
		return exec.Reply{}
	case r.Database.IsOrdinary():
		return r.refuse(command, refusal.UndeclaredKey, "ERR a script for ordinary keys can only use the keys in KEYS; "+refusal.UseGuarded)
	}
	// This also applies to a key that the node has read, because another command of the transaction may have needed fewer rights for it.
	if line := r.env.Effects.MayUse(r.Database, key, r.ReadOnly); line != "" {
		return exec.Refusal(refusal.UndeclaredKey, line)
	}
	return exec.Reply{}
}

// addUnread treats a key as missing, or guesses its value, if the node has not read it. The script goes on, so that one run finds as many keys as possible.
func (r *run) addUnread(l *lua.State, key []byte) {
	// The next run keeps only the keys that are marked as used, even if this one stops before it executes their command.
	if r.values.UseOrAdd(key, &r.env) {
		return
	}
	r.unread = append(r.unread, key)
	if len(r.values.All) > clientop.MaxTransactionKeys {
		l.Stop("the script has too many keys") // the client does not see this text, because the run is discarded
	}
}
