package sizes

import (
	"context"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const incompleteWarning = "keys may be missing, because too few owners have answered that have all keys"

// Query says which keys to measure. The caller has checked it.
type Query struct {
	Prefix  []byte           // of the keys and collections; empty: all
	Limit   int              // of the lists in the report
	Options clientop.Options // the quorum for ordinary keys and rows
	Timeout time.Duration
}

// record describes a stored key or row. Its names share the memory of a list's result.
type record struct {
	position      ring.Position
	name, sortKey []byte
	kind          string
	database      kvstore.Database
	typeName      string
	bytes         int
	hasTTL        bool
	isDeleted     bool // or expired
}

// survey is one call of Sample or Page.
type survey struct {
	Query
	backend rules.Backend
	layout  *ring.Layout // nil if the node is not ready
	// hasGuarded is false in a cluster that has never had a guarded key. A list of them would make it decide on a guard.
	hasGuarded bool
	began      time.Time
}

func newSurvey(backend rules.Backend, q Query) *survey {
	status := backend.Status()
	return &survey{Query: q, backend: backend, layout: status.Layouts.Reading(), hasGuarded: status.Guard != nil, began: time.Now()}
}

// reader reads the ordinary keys and rows of one partition, or its guarded keys, in the order of their positions.
type reader struct {
	*survey
	guarded     bool
	first, last ring.Position // of the partition
	// after is the last key that was read, and afterDatabase its database if it is guarded. It need not exist.
	after         kvstore.Key
	afterDatabase kvstore.Database
	done          bool
}

func (s *survey) newReader(p ring.Partition, guarded bool) *reader {
	first, last := s.layout.Range(p)
	return &reader{survey: s, guarded: guarded, first: first, last: last, afterDatabase: kvstore.DefaultDatabase}
}

// next returns the next records, with any prefix: owners cannot filter rows by the names of their collections. There may be
// no records although the reader is not done.
func (r *reader) next(ctx context.Context, limit kvstore.Limit, timeout time.Duration) ([]record, clientop.Result) {
	q := &clientop.Request{Range: &clientop.Range{First: r.first, Last: r.last}, List: new(clientop.ListOptions{Data: true, Limit: limit}.Bounded())}
	if r.guarded {
		return r.nextGuarded(ctx, q, timeout)
	}
	return r.nextOrdinary(ctx, q, timeout)
}

func (r *reader) nextOrdinary(ctx context.Context, q *clientop.Request, timeout time.Duration) ([]record, clientop.Result) {
	q.Op = clientop.OpList
	q.Options = r.Options
	q.Range.After = r.after
	result := r.backend.Do(ctx, q, timeout)
	if result.Code != contract.CodeOK {
		return nil, result
	}
	page := result.Page
	r.done = page.Done
	r.after = page.Through
	records := make([]record, len(page.Items))
	for i := range page.Items {
		records[i] = ordinaryRecord(&page.Items[i], r.began.UnixNano())
	}
	return records, result
}

func (r *reader) nextGuarded(ctx context.Context, q *clientop.Request, timeout time.Duration) ([]record, clientop.Result) {
	q.Op = clientop.OpGuardedList
	q.Guarded = new(clientop.Guarded) // for all databases
	if !r.after.IsZero() {
		q.Guarded.After = kvstore.NewGuardedKey(r.afterDatabase, r.after)
	}
	result := r.backend.Do(ctx, q, timeout)
	if result.Code != contract.CodeOK {
		return nil, result
	}
	page := result.GuardedPage
	r.done = page.Done
	if !page.Done {
		r.after = kvstore.NewKey(page.Through.Bytes())
		r.afterDatabase = page.Through.Database()
	}
	records := make([]record, len(page.Items))
	for i := range page.Items {
		records[i] = guardedRecord(&page.Items[i])
	}
	return records, result
}

func ordinaryRecord(item *clientop.Item, now int64) record {
	typ := types.TypeOf(item.Set, now)
	r := record{
		position: item.Key.Position(), name: item.Key.Name(), kind: Ordinary, typeName: typ.String(),
		bytes: item.Key.Len() + item.Set.Size(), isDeleted: typ == types.None,
	}
	r.hasTTL = expiry.DependsOnTime(item.Set) && types.ExpiryOf(item.Set, now) != 0 // the first check is much faster
	if item.Key.IsRow() {
		r.kind = Rows
		r.sortKey = item.Key.SortKey()
	}
	return r
}

func guardedRecord(item *clientop.GuardedItem) record {
	v := &item.Value
	return record{
		position: item.Key.Position(), name: item.Key.Bytes(), kind: Guarded, database: item.Key.Database(),
		typeName: v.Kind().String(), bytes: len(item.Key.Bytes()) + len(v.Data), hasTTL: v.Expires != 0,
	}
}
