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

// WriteRecords writes records as Restore does, and ignores the files in o. No two records may have the same name. different
// is the number of the present keys that have other values than their records, and have kept them.
func WriteRecords(ctx context.Context, o *RestoreOptions, records iter.Seq[Record]) (_ *Restoration, different uint64, err error) {
	r := newRestoring(o)
	type job struct {
		batch
		all []Record // batch.records shrinks
	}
	jobs := func(yield func(job) bool) {
		for b := range r.batches(records) {
			if !yield(job{b, b.records}) {
				return
			}
		}
	}
	err = share(ctx, o.Nodes, o.Nodes.writers(), jobs, func(ctx context.Context, addr string, j *job) error {
		if len(j.records) > 0 {
			if err := r.write(ctx, addr, &j.batch); err != nil {
				return err
			}
			j.records = nil
		}
		n, err := r.countDifferent(ctx, addr, &j.batch, j.all)
		r.mu.Lock()
		defer r.mu.Unlock()
		different += n
		return err
	})
	return &r.result, different, err
}

// countDifferent counts the present keys of a written batch that differ from their records. It asks what Replace would
// write.
func (r *restoring) countDifferent(ctx context.Context, addr string, b *batch, all []Record) (uint64, error) {
	if r.Replace || b.present == 0 {
		return 0, nil
	}
	would, err := r.send(ctx, addr, all, true, true)
	if err != nil {
		return 0, err
	}
	for _, f := range would.Failed {
		if !isFaultOfKey(f.Code) {
			return 0, &answerError{addr, f.Code, f.Message}
		}
	}
	if r.DryRun { // the missing keys are still missing
		would.Written -= min(would.Written, b.written)
	}
	return min(would.Written, b.present), nil
}
