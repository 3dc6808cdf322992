package replica

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// keptExpired is how many siblings that have expired a put or delete leaves in a key, unless its context covers them.
// It has not asked other owners, which may know a later expiry (scenario later-expiry-unheard).
const keptExpired = 8

// withFewExpired returns the set without the siblings that have expired, if there are more than keptExpired. An update
// has read a quorum, and decides by that what it replaces.
func withFewExpired(set version.Siblings, w *core.LocalWrite) version.Siblings {
	if w.Update != nil || !w.ReplaceExpired || len(set.Versions) <= keptExpired {
		return set
	}
	rest := expiry.WithoutExpired(set, w.Wall)
	expired := len(set.Versions) - len(rest.Versions)
	if expired <= keptExpired {
		// Another owner may have extended or removed the TTL of such a sibling. If this write replaced the sibling,
		// that owner would lose a value that has not expired.
		return set
	}
	// Without a limit, puts with short TTLs would pile up siblings until the key refuses writes.
	return rest
}

// nameLives lets a put begin a new life even if it is stored as a count, and so a set or map that is restored.
func nameLives(w *core.LocalWrite, known version.Siblings, actor version.Actor) {
	if w.Write.Kind == version.Value {
		w.Write.Life = version.OwnLife
		return
	}
	next := version.Dot{Actor: actor, Counter: known.Clock.Max(actor) + 1}
	w.Write.Life, w.Write.Born = version.SetOrMapLife(next), w.Wall
	w.More = slices.Clone(w.More)
	for i := range w.More {
		w.More[i].Life, w.More[i].Born = w.Write.Life, w.Write.Born
	}
}
