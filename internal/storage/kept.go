package storage

import "github.com/dynamo-kv/dynamo/internal/model/kvstore"

// Kept has the files with the keys that an engine has discarded because of damage. They stay until the caller gives them up.
// Only one goroutine at a time may use them.
type Kept struct {
	kvstore.Discarded
	// Folder has the files. If an operator removes it, Each finds nothing.
	Folder string
	// Remove removes the files.
	Remove func() error
	// SetAside renames the folder, so that the engine ignores it, and returns its new path.
	SetAside func() (string, error)
}

// DecodeDiscarded returns options whose hooks Discard and OnKept see decoded pairs. It is for the layers above an engine.
func (o Options) DecodeDiscarded(decode func(storedKey, storedValue []byte) (key, value []byte, err error)) Options {
	if discard := o.Discard; discard != nil {
		o.Discard = func(e Engine, d kvstore.Discarded) (kvstore.Lost, error) { return discard(e, d.Through(decode)) }
	}
	if report := o.OnKept; report != nil {
		o.OnKept = func(k *Kept) error {
			k.Discarded = k.Through(decode)
			return report(k)
		}
	}
	return o
}
