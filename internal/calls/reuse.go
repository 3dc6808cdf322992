package calls

import (
	"errors"
	"hash/maphash"

	"github.com/dynamo-kv/dynamo/store"
)

// reuseKeys is the number of keys that reuse remembers at least. Twice as many need about 5 MiB.
const reuseKeys = 1 << 16

// errReused is the error of an item that a cluster with nodes of release 0.9 would take for a repetition of an earlier one.
var errReused = errors.New("an earlier item has the same key with another value or context; " +
	"with WithIdempotencyKey each key can be written only once")

// reuse finds the items of a batch that write a key again, in another way. Use newReuse.
type reuse struct {
	seed         maphash.Seed
	newer, older map[uint64]uint64 // from the hash of a key to that of its value and context
}

func newReuse() *reuse { return &reuse{seed: maphash.MakeSeed(), newer: map[uint64]uint64{}} }

// check remembers an item. It returns errReused if one of the latest items has the same key and differs from it.
func (r *reuse) check(i store.Item) error {
	key := maphash.String(r.seed, i.Key)
	content := maphash.Comparable(r.seed, [2]uint64{maphash.Bytes(r.seed, i.Value), maphash.String(r.seed, i.Context.Token())})
	for _, known := range []map[uint64]uint64{r.newer, r.older} {
		if first, ok := known[key]; ok && first != content {
			return errReused
		}
	}
	if len(r.newer) == reuseKeys {
		r.newer, r.older = map[uint64]uint64{}, r.newer
	}
	r.newer[key] = content
	return nil
}
