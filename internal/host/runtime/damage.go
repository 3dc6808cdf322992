package runtime

import (
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// maxDamage is the maximum number of lost records that are reported to a loop by key. If there
// are more, the shards check all their records.
const maxDamage = 1024

// Damage passes on the keys of lost records, which the storage engine finds, to the shards and
// to Control. They check whether the keys are theirs. Damage is created before the engine is
// opened, and keeps the keys until the node has a layout.
type Damage struct{ loops []damage }

// damage has the lost records that one loop must still check.
type damage struct {
	mu    sync.Mutex // guards the fields below
	found core.Damage
	loop  *loop // nil until the node has a layout
}

// NewDamage returns a Damage for a node with this number of shards.
func NewDamage(shards int) *Damage { return &Damage{loops: make([]damage, shards+1)} }

// Found takes the store key of a lost record. It does not block.
func (d *Damage) Found(key []byte) {
	for i := range d.loops {
		d.loops[i].add(key)
	}
}

// connect starts the reports to the loops. Further calls do nothing.
func (d *Damage) connect(shards []*loop, control *loop) {
	for i, l := range shards {
		d.loops[i].connect(l)
	}
	d.loops[len(shards)].connect(control)
}

func (d *damage) add(key []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	first := len(d.found.Keys) == 0
	if len(d.found.Keys) < maxDamage {
		d.found.Keys = append(d.found.Keys, key)
	} else {
		d.found.More = true
	}
	if first && d.loop != nil {
		d.report(d.loop)
	}
}

func (d *damage) connect(l *loop) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.loop != nil {
		return
	}
	d.loop = l
	if len(d.found.Keys) > 0 {
		d.report(l)
	}
}

// report makes the loop's machine take the keys found so far.
func (d *damage) report(l *loop) {
	l.do(func(now core.Now, out *core.Out) {
		found := d.take()
		if l.store != nil {
			l.store.pages.damages.Add(1)
		}
		l.machine.Damaged(now, found, out)
	})
}

// take returns the keys and forgets them. The next key that is found causes a new report.
func (d *damage) take() core.Damage {
	d.mu.Lock()
	defer d.mu.Unlock()
	found := d.found
	d.found = core.Damage{}
	return found
}

// SetKept tells the node the result of a comparison of its kept records.
func (r *Runtime) SetKept(k core.Kept) {
	r.control.do(func(now core.Now, out *core.Out) { r.machine.SetKept(now, k, out) })
}
