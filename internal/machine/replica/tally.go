package replica

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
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
	d := decode.NewReader(b[1:])
	t.bytes, t.records = d.ShortestUvarint(math.MaxUint64, "size"), d.ShortestUvarint(math.MaxUint64, "number of records")
	for i := range d.ShortestUvarint(maxOwners, "number of targets") {
		target, err := id.ParseNode(string(d.Take(uint64(d.Byte("length of a target")), "target")))
		d.Check(err)
		keys := d.ShortestUvarint(math.MaxUint64, "number of keys")
		if keys == 0 || i > 0 && t.pending[i-1].Target >= target {
			d.Failf("a target has no keys, or is out of order")
			break
		}
		t.pending = append(t.pending, core.HintsPending{Target: target, Keys: keys})
	}
	if err := d.End(); err != nil {
		return tally{}, fmt.Errorf("stored hint tally: %w", err)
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
