package exec

import "slices"

// A script may use keys that it has not declared. The node has not read them, so that run is discarded: it changes nothing, and its
// reply names the keys. The command then runs again with these keys too.

// Unread returns the reply of a run that was discarded because it has used these keys.
func Unread(keys [][]byte) Reply {
	r := Reply{Kind: KindDiscarded}
	for _, key := range keys {
		r.Items = append(r.Items, Bulk(key))
	}
	return r
}

// Discard ends a run that has used unread keys, with the result of vs.Mark. changed has the values of that run, and begins with the keys of vs.
func (vs Values) Discard(changed Values, undo func(), env Env) {
	if !env.Previews {
		undo()
		return
	}
	changed = slices.Clone(changed[:len(vs)])
	undo() // for the messages
	for i := range vs {
		vs[i].GuardedValue = changed[i].GuardedValue
	}
}

// UnreadKeys returns the argument of Unread, or nil for other replies.
func (r Reply) UnreadKeys() (keys [][]byte) {
	if r.Kind == KindDiscarded {
		for _, item := range r.Items {
			keys = append(keys, item.Data)
		}
	}
	return keys
}

// WithKeys returns a script or transaction as a command for other keys. They must include its own, and these must come first.
func (c Command) WithKeys(keys [][]byte) Command {
	wider := OnKeys(keys, func(vs Values, env Env) Reply { return vs.Run(&c, env) })
	wider.ReadOnly = c.ReadOnly
	wider.Branches = c.Branches
	wider.WatchesMissing = c.WatchesMissing
	return wider
}

// TryUse marks a key as used. It returns false if the key is not one of vs.
func (vs Values) TryUse(key []byte) bool {
	i := slices.IndexFunc(vs, hasKey(key))
	if i >= 0 {
		vs[i].Used = true
	}
	return i >= 0
}
