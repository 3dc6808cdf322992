package replica

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
)

// tally has the totals of a partition's hints. It is stored with the hints, in the same
// batches. So it is always exact, also directly after a restart, and no hints need to
// be read.
type tally struct {
	partition ring.Partition
	bytes     uint64              // keys and values of the hint records
	records   uint64              // number of hint records
	pending   []core.HintsPending // keys by target, sorted; never modified in place
}

const tallyFormat = 1

func (t *tally) encode() []byte {
	b := []byte{tallyFormat}
	b = binary.AppendUvarint(b, t.bytes)
	b = binary.AppendUvarint(b, t.records)
	b = binary.AppendUvarint(b, uint64(len(t.pending)))
	for _, p := range t.pending {
		b = append(b, byte(len(p.Target)))
		b = append(b, p.Target...)
		b = binary.AppendUvarint(b, p.Keys)
	}
	return b
}

// decodeTally decodes a stored tally.
func decodeTally(b []byte) (t tally, err error) {
	if len(b) < 1 || b[0] != tallyFormat {
		return t, fmt.Errorf("stored hint tally does not have format %d, which this program reads", tallyFormat)
	}
	b = b[1:]
	number := func() (v uint64) {
		v, n := binary.Uvarint(b)
		if n <= 0 || n > 1 && b[n-1] == 0 {
			err = fmt.Errorf("stored hint tally has a damaged number")
			b = nil
			return 0
		}
		b = b[n:]
		return v
	}
	t.bytes, t.records = number(), number()
	count := number()
	if err == nil && count > maxOwners {
		return tally{}, fmt.Errorf("stored hint tally has %d targets; at most %d are allowed", count, maxOwners)
	}
	for i := uint64(0); i < count && err == nil; i++ {
		name, rest, ok := cutName(b)
		if !ok {
			return tally{}, fmt.Errorf("stored hint tally ends within its targets")
		}
		b = rest
		p := core.HintsPending{Keys: number()}
		if err != nil {
			break
		}
		if p.Target, err = id.ParseNode(name); err != nil {
			return tally{}, fmt.Errorf("stored hint tally: %w", err)
		}
		if p.Keys == 0 || i > 0 && t.pending[i-1].Target >= p.Target {
			return tally{}, fmt.Errorf("stored hint tally has its targets out of order")
		}
		t.pending = append(t.pending, p)
	}
	if err == nil && len(b) > 0 {
		err = fmt.Errorf("stored hint tally has %d bytes too many", len(b))
	}
	if err != nil {
		return tally{}, err
	}
	return t, nil
}

// changePending returns a copy of pending with another number of keys for n.
func changePending(pending []core.HintsPending, n id.Node, by int) []core.HintsPending {
	i, found := findPending(pending, n)
	out := slices.Clone(pending)
	if !found {
		out = slices.Insert(out, i, core.HintsPending{Target: n})
	}
	out[i].Keys += uint64(by) // by may be negative, the sum is not
	if out[i].Keys == 0 {
		out = slices.Delete(out, i, i+1)
	}
	return out
}

// findPending returns the index of n in pending, or the index at which to insert it.
func findPending(pending []core.HintsPending, n id.Node) (int, bool) {
	return slices.BinarySearchFunc(pending, n, func(p core.HintsPending, n id.Node) int { return cmp.Compare(p.Target, n) })
}
