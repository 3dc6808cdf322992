package exec

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// Lookups counts the keys that commands have found and missed, for INFO. A key counts if the command only reads it, or returns its
// string, as GETEX does.
type Lookups struct{ Hits, Misses uint64 }

// Count returns apply with a step that replaces the counts by those of each run. So only the last run counts.
func (l *Lookups) Count(apply Apply) Apply {
	return func(v clientop.GuardedValue, env Env) (clientop.GuardedValue, Reply) {
		*l = Lookups{}
		env.Lookups = l
		return apply(v, env)
	}
}

// add counts a key. l may be nil.
func (l *Lookups) add(found bool) {
	switch {
	case l == nil:
	case found:
		l.Hits++
	default:
		l.Misses++
	}
}
