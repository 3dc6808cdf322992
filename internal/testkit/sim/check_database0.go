package sim

import "github.com/dynamo-kv/dynamo/internal/model/decision"

// database0Setting returns the setting for Redis database 0 with which a process starts.
func (w *facts) database0Setting(p *process) decision.Database0 {
	settings := []decision.Database0{{}, {Meaning: decision.Ordinary, Explicit: true}, {Meaning: 2, Explicit: true}, {Meaning: decision.Guarded, Explicit: true}}
	choice := w.plan.Seed + uint64(p.index+p.starts)
	return settings[choice%uint64(len(settings))]
}

// database0Checker checks that Redis database 0 has one meaning in each cluster, at all nodes and at all times. Keys would otherwise
// vanish for Redis clients. The scenarios of package membership have operators who change the meaning.
type database0Checker struct {
	*facts
	meanings map[uint64]decision.Meaning // by cluster
}

func newDatabase0Checker(w *facts) database0Checker {
	return database0Checker{w, map[uint64]decision.Meaning{}}
}

func (c database0Checker) observe(e event) {
	change, ok := e.(viewChanges)
	if !ok {
		return
	}
	v := change.view
	if earlier, found := c.meanings[v.Cluster]; found && v.Database0 != earlier {
		c.fail("database0", "%v has %v as Redis database 0, which was %v", change.of.id, v.Database0, earlier)
	}
	c.meanings[v.Cluster] = v.Database0
}
