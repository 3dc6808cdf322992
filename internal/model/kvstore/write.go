package kvstore

import "slices"

// Durability is what the completion of a commit guarantees.
type Durability uint8

// The durabilities.
const (
	// Sync: the commit completes when a crash of the machine cannot lose the batch.
	Sync Durability = iota
	// NoSync: the commit completes at once. A crash of the machine may lose the latest batches.
	NoSync
	// Bulk is for core.Out.Ingest. Only some engines have it.
	Bulk
)

// Write is one change of the store.
type Write struct {
	Key    []byte
	Value  []byte
	Delete bool
	// Frees is about how many bytes of the replaced value are not needed any more.
	Frees int
	// Kept is the length of the key's previous value, if Value continues it in the same memory. An engine may then log only the rest.
	Kept int
	// Headroom is about by how many bytes a delete of the client's key, or a change of its TTL, would make the store grow. It is set
	// only with core.Space.KeepsHeadroom, and lasts until the next write of Key.
	Headroom int
}

// JoinAppends removes the writes of a batch that a later one continues. Otherwise an engine that ignores Kept would write a large record
// once for each of its changes. It modifies the batch.
func JoinAppends(batch []Write) []Write {
	var continued map[string]*Write // the latest write of each key, while it continues an earlier one
	for i := len(batch) - 1; i >= 0; i-- {
		w := &batch[i]
		switch later := continued[string(w.Key)]; {
		case later != nil && later.Kept > 0:
			later.Kept, later.Frees = w.Kept, later.Frees+w.Frees
			w.Key = nil
		case w.Kept > 0:
			if continued == nil {
				continued = make(map[string]*Write)
			}
			continued[string(w.Key)] = w
		}
	}
	if continued == nil {
		return batch
	}
	return slices.DeleteFunc(batch, func(w Write) bool { return w.Key == nil })
}
