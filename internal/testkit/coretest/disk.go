package coretest

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// Disk is the store of a node, with the batches that are not yet durable and the messages that wait for them.
type Disk struct {
	*Store // has the writes of all batches
	// Slow keeps batches from becoming durable. They become durable with the first batch after it is cleared.
	Slow bool

	durable *Store // what a crash leaves; nil if that is Store
	held    []core.Envelope
}

// NewDisk returns an empty disk.
func NewDisk() *Disk { return &Disk{Store: NewStore()} }

// Execute commits the writes of out as one batch, and returns the messages that may be sent now. synced reports whether
// writes have become durable, or held messages were released.
func (d *Disk) Execute(out *core.Out) (sends []core.Envelope, synced bool) {
	if d.Slow && d.durable == nil && len(out.Writes) > 0 {
		d.durable = d.Clone()
	}
	d.Commit(out.Writes)
	d.held = append(d.held, out.SendsHeld...)
	if d.Slow {
		return slices.Clone(out.Sends), false
	}
	sends, synced = slices.Concat(out.Sends, d.held), d.durable != nil || len(out.Writes)+len(d.held) > 0
	d.durable, d.held = nil, nil
	return sends, synced
}

// Crash loses the batches that are not durable, and the messages that wait for them. Afterwards the disk is not slow.
func (d *Disk) Crash() {
	if d.durable != nil {
		d.Store = d.durable
	}
	d.Slow, d.durable, d.held = false, nil, nil
}
