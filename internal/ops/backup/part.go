package backup

import (
	"fmt"
	"math/bits"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// part says how far the blocks of a partition reach.
type part struct {
	through Name // last key that they cover; the zero name: none
	done    bool
	partial bool // the writer has seen a block with flagPartial
}

// add adds the next block. It returns an error if the block is not of this partition, or does not follow
// the one before.
func (p *part) add(b *Block, own ring.Partition, partitions int) error {
	if b.Partition != own || p.done {
		return fmt.Errorf("%w: a block of partition %d is not expected", errMalformed, b.Partition)
	}
	last := p.through
	for i := range b.Records {
		key := b.Records[i].Name()
		if key.Compare(last) <= 0 || partitionOf(key.Key, partitions) != own {
			return fmt.Errorf("%w: the keys of partition %d are not in order", errMalformed, own)
		}
		last = key
	}
	if !b.Last() && (last.Compare(b.Through) > 0 || b.Through.Compare(p.through) <= 0) {
		return fmt.Errorf("%w: the keys of partition %d are not in order", errMalformed, own)
	}
	p.through, p.done = b.Through, b.Last()
	return nil
}

// partitionOf returns the partition of a key in a cluster with this number of partitions, a power of two.
func partitionOf(key kvstore.Key, partitions int) ring.Partition {
	return ring.Partition(uint64(key.Position()) >> (64 - bits.TrailingZeros(uint(partitions)))) // a shift by 64 gives 0
}
