package sim

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// hintTimeout is how long hints may need after healing: the longest pause after failed
// deliveries, an attempt whose process has ended, and the scans for keys that changed during a
// delivery.
const hintTimeout = 20 * time.Second

// hintState is what the simulator knows about the hints of a process, by index of the key.
type hintState struct {
	current     []storedHint       // the latest records that the process has written
	durable     []version.Siblings // the siblings of the durable records
	everDurable []version.Clock    // clocks of all replicas that were ever durable on this node's disk
}

// storedHint is a hint record.
type storedHint struct {
	owners []clientop.HintOwner
	set    version.Siblings
}

func (s *storedHint) find(n id.Node) clientop.HintOwner {
	for _, o := range s.owners {
		if o.Node == n {
			return o
		}
	}
	return clientop.HintOwner{Node: n}
}

// HintStats counts events of hints.
type HintStats struct {
	Stored       uint64 // times that a fallback has stored siblings for an owner
	Marked       uint64 // markers for owners
	Removed      uint64 // owners that were removed from a record
	Expired      uint64 // expired markers
	Refused      uint64
	Minted       uint64 // versions that fallbacks have minted into their hints
	EqualByHints uint64 // keys that became equal at all owners by hints alone
}

// recoverHints reads the hint records on a disk after a crash.
func (w *facts) recoverHints(p *process) {
	n := len(w.history.keys)
	if p.hints.everDurable == nil {
		p.hints.everDurable = make([]version.Clock, n)
	}
	p.hints.current, p.hints.durable = make([]storedHint, n), make([]version.Siblings, n)
	for i := range p.durable {
		p.hints.everDurable[i] = p.hints.everDurable[i].Join(p.durable[i].Clock)
	}
	if !w.hasHistory() {
		return
	}
	for _, row := range w.hintRows(p) {
		k := w.history.byKey[string(kvstore.ClientKey(row.key))]
		owners, set, err := replica.StoredHint(row.value)
		if err != nil || k == nil {
			w.fail("store", "%v has an invalid hint record of %q: %v", p.id, kvstore.ClientKey(row.key), err)
			continue
		}
		p.hints.current[k.index] = storedHint{owners, set}
		p.hints.durable[k.index] = set
	}
}

// hintRows returns the hint records on p's disk.
func (w *facts) hintRows(p *process) table {
	return p.disk.data.between(kvstore.AllHints())
}
