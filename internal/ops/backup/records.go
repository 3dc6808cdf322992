package backup

import (
	"context"
	"iter"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// ReadRecords reads all data of a cluster as Take does, and calls each with one block at a time. It passes no key twice,
// also if nodes fail. partial is the number of partitions that were read from too few filled owners. Nodes leave out the
// keys without the prefix.
func ReadRecords(
	ctx context.Context, n *Nodes, st *nodestatus.Status, prefix []byte, skipGuarded bool, each func(*Block) error,
) (partial int, err error) {
	partitions := st.Layout.Partitions
	if partitions == 0 {
		return 0, errNoLayout
	}
	n.warnOfSkipping(skipGuarded)
	codec := NewCodec(maxSectionBytes)
	var one sync.Mutex // held for a block, so that the others wait compressed
	t := &taking{TakeOptions: &TakeOptions{Nodes: n, Status: st, SkipGuarded: skipGuarded}, prefix: prefix, name: "export"}
	t.store = func(f *frame, p *piece) error {
		one.Lock()
		defer one.Unlock()
		b, err := codec.block(f)
		if err != nil {
			return err
		}
		if err := p.part.add(b, p.partition, partitions); err != nil {
			return err
		}
		if err := each(b); err != nil {
			return &localError{err}
		}
		n.noteSuccess()
		return nil
	}
	pieces := func(yield func(piece) bool) {
		for p := range ring.Partition(partitions) {
			if !yield(piece{partition: p}) {
				return
			}
		}
	}
	err = share(ctx, n, n.readers(), pieces, t.take)
	if err == nil {
		t.reportGaps()
	}
	return len(t.gaps.partitions), err
}

// WriteRecords writes records as Restore does, and ignores the files in o. No two records may have the same name.
func WriteRecords(ctx context.Context, o *RestoreOptions, records iter.Seq[Record]) (*Restoration, error) {
	r := newRestoring(o)
	return &r.result, share(ctx, o.Nodes, o.Nodes.writers(), r.batches(records), r.write)
}
