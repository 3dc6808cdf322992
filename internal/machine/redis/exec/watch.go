package exec

import (
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// removedNow is the GuardedValue.Removed of a key whose value a command has removed. It is above all versions.
const removedNow = math.MaxUint64

// Watch is what a WATCH knows about one key. The commands of Begin and Renew change it.
type Watch struct {
	Key   []byte
	found clientop.GuardedValue // without its data
	// until is the Mono before which the owners cannot have forgotten a write that has followed the WATCH.
	until time.Duration
}

// IsMissing reports whether the WATCH has found no value.
func (w *Watch) IsMissing() bool { return !w.found.Exists() }

// Until returns the Mono from which the WATCH of a missing key may count as broken although nobody has written the key.
func (w *Watch) Until() time.Duration { return w.until }

// Begin returns the command WATCH.
func (w *Watch) Begin() Command {
	return w.read(func(v *clientop.GuardedValue, env *Env) {
		w.found = clientop.GuardedValue{Type: v.Type, Version: v.Version, Removed: v.Removed}
		w.until = env.RemembersUntil
	})
}

// Renew returns a command that moves Until ahead if the key is unchanged.
func (w *Watch) Renew() Command {
	c := w.read(func(v *clientop.GuardedValue, env *Env) {
		if w.holds(v, env.Mono) {
			w.until = max(w.Until(), env.RemembersUntil)
		}
	})
	c.Peeks = true
	return c
}

// read returns a command that passes the stored value to note.
func (w *Watch) read(note func(*clientop.GuardedValue, *Env)) Command {
	apply := func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		note(&v, &env)
		return v, ok()
	}
	return Command{Key: w.Key, Apply: apply, ReadOnly: true, HeadOnly: true, If: clientop.IfVersion, Versioned: true}
}

// holds reports whether nobody has written the key since the WATCH. v was read before the Mono now.
func (w *Watch) holds(v *clientop.GuardedValue, now time.Duration) bool {
	switch {
	case w.found.Exists() || v.Exists():
		return Same(w.found, *v)
	case v.Removed > w.found.Removed:
		return false // the key was created, and is gone again
	case v.Removed != 0:
		return true // the owners still have the write that has preceded the WATCH
	}
	// The owners know of no write. If the WATCH is old, they may have erased its record.
	return now < w.Until()
}

// NoteRemoval sets the Removed of the value that a command has left. A key that is created and deleted in one batch, script or
// transaction then differs from the stored one, so it is written, and a WATCH notices it.
func NoteRemoval(before, after *clientop.GuardedValue) {
	switch {
	case after.Exists():
		after.Removed = 0
	case before.Exists():
		after.Removed = removedNow
	default:
		after.Removed = max(before.Removed, after.Removed)
	}
}

// KnownVersion returns the LatestWrite of a value, or 0 if a command has changed it since it was read.
func KnownVersion(v *clientop.GuardedValue) uint64 {
	if v.Removed == removedNow {
		return 0
	}
	return v.LatestWrite()
}
