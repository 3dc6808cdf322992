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

// Unlisted returns the reply of a run that was discarded because it has used KEYS or SCAN, and Effects.List had no listing yet.
func Unlisted() Reply { return Reply{Kind: KindDiscarded, Number: 1} }

// LacksListing reports whether the reply is that of Unlisted.
func (r Reply) LacksListing() bool { return r.Kind == KindDiscarded && r.Number == 1 }

// Discard ends a run that has used unread keys, with the result of vs.Mark. It keeps the first n keys.
func (vs *Values) Discard(n int, undo func(), env Env) {
	vs.All, vs.positions = vs.All[:n], nil
	if !env.Previews {
		undo()
		return
	}
	changed := slices.Clone(vs.All)
	undo() // for the messages
	copy(vs.All, changed)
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
	wider := OnKeys(keys, func(vs *Values, env Env) Reply { return vs.Run(&c, env) })
	wider.ReadOnly = c.ReadOnly
	wider.Branches = c.Branches
	wider.WatchesMissing = c.WatchesMissing
	return wider
}

// UseOrAdd marks a key as used. If it is not one of vs, it adds the key with a guess, or else as missing, and returns false.
func (vs *Values) UseOrAdd(key []byte, env *Env) (wasRead bool) {
	if v := vs.Find(key); v != nil {
		v.Used = true
		return true
	}
	added := Value{Key: key}
	if env.Guess != nil {
		added.GuardedValue = env.Guess(key)
	}
	vs.All = append(vs.All, added)
	return false
}
