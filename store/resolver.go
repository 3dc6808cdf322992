package store

import (
	"bytes"
	"slices"
)

// Resolver merges the siblings of a key to one value. [Modify] and [Settle] pass at least
// one sibling. The result must not depend on their order. The function may keep and change
// them.
type Resolver func(siblings []Version) ([]byte, error)

// Settle makes an Update read the key again after its write. If others have written at the
// same time, it merges all siblings with resolve and writes the result, up to three times.
// This costs one more read. An error of it does not fail the update. Other calls refuse this option.
func Settle(resolve Resolver) Option { return func(o *options) { o.Settle = resolve } }

// Modify returns a function for the Update of a node, a client or a [Session]. It merges the siblings with resolve and
// passes the result to change, which returns the new value. If the key does not exist, change gets nil.
func Modify(resolve Resolver, change func(value []byte) ([]byte, error)) func(siblings []Version) ([]byte, error) {
	return func(siblings []Version) ([]byte, error) {
		if len(siblings) == 0 {
			return change(nil)
		}
		value, err := resolve(siblings)
		if err != nil {
			return nil, err
		}
		return change(value)
	}
}

// LastWriteWins is a [Resolver] that returns the value with the latest timestamp. If
// several have the same timestamp, it returns the largest in byte order. It drops the other
// siblings, and the clocks of the nodes decide which. Use it only for values where such a
// loss is acceptable. Without siblings its error is ErrKeyNotFound, so an Update with
// it creates no key.
func LastWriteWins(siblings []Version) ([]byte, error) {
	if len(siblings) == 0 {
		return nil, ErrKeyNotFound
	}
	last := slices.MaxFunc(siblings, func(a, b Version) int {
		if d := a.Timestamp.Compare(b.Timestamp); d != 0 {
			return d
		}
		return bytes.Compare(a.Data, b.Data)
	})
	return last.Data, nil
}

// Union returns a [Resolver] for values that are sets, whose elements are separated by
// separator. The result has each element of any sibling once, in order. An element that one
// writer removes while another one writes reappears. If that matters, record removals in
// the value.
func Union(separator string) Resolver {
	sep := []byte(separator)
	return func(siblings []Version) ([]byte, error) {
		var all [][]byte
		for _, s := range siblings {
			if len(s.Data) > 0 {
				all = append(all, bytes.Split(s.Data, sep)...)
			}
		}
		slices.SortFunc(all, bytes.Compare)
		return bytes.Join(slices.CompactFunc(all, bytes.Equal), sep), nil
	}
}
