package replica

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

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
