package dump

import (
	"bytes"
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// maxBlockBytes is the size at which a block takes no more pages.
const maxBlockBytes = 1 << 20

// Query asks for a part of a partition.
type Query struct {
	Partition ring.Partition
	// Span has the positions of the partition on the ring.
	Span clientop.Range
	// After is the key behind which reading begins. The zero name means the start of the partition.
	After backup.Name
	// Prefix is that of the keys to read. The blocks name no other stored key, because the client may not see them.
	Prefix string
	// Guarded says whether guarded keys are read after the ordinary ones.
	Guarded bool
	// Known has the keys of an earlier backup. Those that have not changed since are left out. If it is nil, all
	// keys are read.
	Known *backup.Block
	// Partial accepts the keys that can be read while too many owners are down or refilling. It must not be set with Known,
	// because the keys that cannot be read would count as deleted.
	Partial bool
}

// Reader reads the blocks of one query. It is not safe for concurrent use.
type Reader struct {
	backend rules.Backend
	limits  rules.Limits
	query   Query        // its After advances with each page
	block   backup.Block // the latest one
	gets    int          // the number of keys that readChanged reads at once
	owners  int          // the number of owners that the latest list has needed
	partial bool         // see Partial
}

// NewReader returns a reader that has read nothing yet.
func NewReader(backend rules.Backend, limits rules.Limits, q Query) *Reader {
	return &Reader{backend: backend, limits: limits, query: q, block: backup.Block{Partition: q.Partition, Through: q.After}, gets: 1}
}

// Next reads the next block, which is valid until the next call. It fails only if it has made no progress.
func (r *Reader) Next(ctx context.Context) (*backup.Block, clientop.Result) {
	r.block.Records = nil
	for pages, size := 0, 0; ; pages++ {
		records, through, result := r.readPage(ctx)
		if result.Code != contract.CodeOK {
			if pages > 0 && r.endBlock() {
				result.Code = contract.CodeOK
			}
			return &r.block, result
		}
		for i := range records {
			size += records[i].Size() + records[i].Key.Len()
			if r.hasPrefix(records[i].Key) {
				r.block.Records = append(r.block.Records, records[i])
			}
		}
		r.query.After = through
		due := r.Done() || size >= maxBlockBytes || ctx.Err() != nil
		if due && r.endBlock() {
			return &r.block, result
		}
		if ctx.Err() != nil {
			return &r.block, clientop.Result{Code: contract.CodeTimeout}
		}
	}
}

func (r *Reader) hasPrefix(key kvstore.Key) bool {
	return bytes.HasPrefix(key.Name(), []byte(r.query.Prefix))
}

// endBlock sets the last key that the block covers, and reports whether it has found one. If the client may not see the last
// key that was read, it takes that of the last record, or invents one.
func (r *Reader) endBlock() bool {
	previous, end := r.block.Through, r.query.After
	switch {
	case r.Done() || r.hasPrefix(end.Key): // a client that posts known keys may read all keys
	case len(r.block.Records) > 0:
		end = r.block.Records[len(r.block.Records)-1].Name()
	default:
		first := r.query.Span.First
		if !previous.IsZero() && previous.IsGuarded() == end.IsGuarded() {
			first = previous.Key.Position()
		}
		key := rules.InventKey(first, end.Key.Position())
		if key == nil {
			return false
		}
		end.Key = kvstore.NewKey(key)
	}
	r.block.Through = end
	return true
}

// Done reports whether the latest block was the last one of the partition or of the known keys.
func (r *Reader) Done() bool {
	known, reached := r.query.Known, r.query.After
	return reached.IsZero() || known != nil && !known.Last() && reached.Compare(known.Through) >= 0
}

// Partial reports whether too few filled owners have answered, so that the blocks may lack keys. Only Query.Partial allows that.
func (r *Reader) Partial() bool { return r.partial }

// readPage reads the next records, and returns the last key that they cover; the zero name: the partition
// has no more. The first guarded keys follow the last ordinary ones in the same page.
func (r *Reader) readPage(ctx context.Context) (records []backup.Record, through backup.Name, result clientop.Result) {
	result.Code = contract.CodeOK
	if !r.query.After.IsGuarded() {
		records, through, result = r.readOrdinary(ctx)
	}
	if result.Code != contract.CodeOK || !through.IsZero() || !r.query.Guarded {
		return records, through, result
	}
	guarded, through, result := r.readGuarded(ctx)
	return append(records, guarded...), through, result
}

// readGuarded is readPage for guarded keys.
func (r *Reader) readGuarded(ctx context.Context) (records []backup.Record, through backup.Name, result clientop.Result) {
	list := &clientop.Request{Op: clientop.OpGuardedList, Range: new(r.query.Span), List: new(clientop.ListOptions{Data: true}.Bounded()), Guarded: new(clientop.Guarded)}
	if r.query.After.IsGuarded() {
		list.Guarded.After = kvstore.NewGuardedKey(r.query.After.Database, r.query.After.Key)
	}
	result = r.backend.Do(ctx, list, rules.KeysTimeout)
	if r.query.Partial && result.Code == contract.CodeNoMajority {
		r.partial = true
		return nil, through, clientop.Result{Code: contract.CodeOK}
	}
	if result.Code != contract.CodeOK {
		return nil, through, result
	}
	page := result.GuardedPage
	if !page.Done {
		through = backup.GuardedName(page.Through)
	}
	for i := range page.Items {
		records = append(records, backup.GuardedRecord(&page.Items[i]))
	}
	if r.query.Known != nil {
		through = r.clip(through)
		records = backup.Changed(r.query.Known.Records[r.knownOrdinary():], records, r.query.After, through)
	}
	return records, through, result
}

// readOrdinary is readPage for ordinary keys.
func (r *Reader) readOrdinary(ctx context.Context) ([]backup.Record, backup.Name, clientop.Result) {
	span := r.query.Span // a late machine may still read it
	span.After = r.query.After.Key
	result := r.backend.Do(ctx, &clientop.Request{
		Op: clientop.OpList, Range: &span, Options: clientop.Options{Partial: r.query.Partial},
		List: &clientop.ListOptions{Data: r.query.Known == nil, Limit: kvstore.Limit{Keys: clientop.MaxListKeys, Bytes: clientop.MaxListBytes}},
	}, rules.KeysTimeout)
	if result.Code != contract.CodeOK {
		return nil, backup.Name{}, result
	}
	r.partial = r.partial || result.Incomplete
	page, at := result.Page, time.Now().UnixNano()
	var through backup.Name
	if !page.Done {
		through.Key = page.Through
	}
	if r.query.Known != nil {
		r.owners = result.Required
		return r.readChanged(ctx, page.Items, through, at)
	}
	records := make([]backup.Record, 0, len(page.Items))
	for i := range page.Items {
		if record := backup.RecordOf(page.Items[i].Key, page.Items[i].Set, at); len(record.Values) > 0 {
			records = append(records, record)
		}
	}
	return records, through, result
}
