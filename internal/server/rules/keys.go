package rules

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
)

const (
	// MaxPageBytes and maxPageKeys limit the keys of a page. gRPC clients accept messages of 4 MiB.
	MaxPageBytes = 2 << 20
	maxPageKeys  = 1 << 15

	// pageTime is the time after which a page ends, even if it has few keys. Half of the query's timeout
	// also ends it, so that the requests that are under way can end.
	pageTime = time.Second

	// maxAhead limits the partitions that are read at the same time. So a cluster with few keys does not
	// need a round trip for each partition.
	maxAhead = 32
	// maxAheadValues is this limit for a list with values, of which each partition can fill a page.
	maxAheadValues = 8
	// maxAheadGuardedKeys limits the guarded keys that these partitions probably have.
	maxAheadGuardedKeys = 1024

	// fewKeys is the number of keys per request below which the further requests for a partition have no limit.
	fewKeys = clientop.MaxListKeys / 2

	// inventTries limits the hashes of InventKey, to some tens of milliseconds.
	inventTries = 1 << 22
)

// KeysQuery asks for a page of the keys that exist. The caller has checked its Options and its Timeout.
type KeysQuery struct {
	// Database is 0 for ordinary keys, or that of guarded keys, to which Options do not apply.
	Database kvstore.Database
	// Collections asks for the names of the collections that have a row, in place of keys.
	Collections bool

	Prefix []byte // of the keys; empty: all keys
	Limit  int    // most keys of the page; 0: the node's limit, which also applies to higher ones
	Cursor string // of the previous page; empty: the first page
	Values bool   // the page has the contents of its keys
	// After is a key behind which the first page begins.
	After   kvstore.Key
	Options clientop.Options
	Timeout time.Duration
	// Private keeps unlisted keys out of the cursor, because the client may not see them. Then a page can
	// take up to its timeout.
	Private bool
	// ForDelete is as in clientop.Guarded.
	ForDelete bool
	// OnlyFromRedis leaves out the guarded values that no Redis client has written.
	OnlyFromRedis bool
	// MayCount says that the caller needs only the number of keys. See KeysPage.Counted.
	MayCount bool
}

// Op returns the operation of the query's requests.
func (q *KeysQuery) Op() clientop.Op {
	if !q.Database.IsOrdinary() {
		return clientop.OpGuardedList
	}
	return clientop.OpList
}

// PassesOtherKeys reports whether the list reads keys that the client has not asked for: those without the prefix, or those of
// other databases, which are stored together. With users, such a list must be Private.
func (q *KeysQuery) PassesOtherKeys() bool { return len(q.Prefix) > 0 || !q.Database.IsOrdinary() }

// KeysPage is a page of keys, in no order. It may be empty although there are more.
type KeysPage struct {
	Keys     [][]byte
	Contents []Content // one for each key, if the query has asked for values
	Cursor   string    // for the next page; empty: this is the last one
	LeftOut  bool      // KeysQuery.OnlyFromRedis has left out a key
	// Counted is the number of further keys, from partitions whose owners have counted them. It may include expired keys.
	Counted uint64
}

// SizeAt returns the bytes of a key and its content.
func (p *KeysPage) SizeAt(i int) int {
	if p.Contents == nil {
		return len(p.Keys[i])
	}
	return len(p.Keys[i]) + p.Contents[i].Size()
}

// Lister is ListKeys, or a function of a test.
type Lister func(ctx context.Context, b Backend, q KeysQuery) (KeysPage, clientop.Result, error)

// ListKeys returns a page of keys. If the code of the result is not CodeOK, there is no page. A query
// that is not valid returns a *Refused.
func ListKeys(ctx context.Context, b Backend, q KeysQuery) (KeysPage, clientop.Result, error) {
	switch {
	case len(q.Prefix) > id.MaxKeyBytes:
		return KeysPage{}, clientop.Result{}, Invalidf("the prefix has %d bytes; a key has at most %d", len(q.Prefix), id.MaxKeyBytes)
	case q.Collections && len(q.Prefix) > id.MaxCollectionBytes:
		return KeysPage{}, clientop.Result{}, Invalidf("the prefix has %d bytes; a collection name has at most %d", len(q.Prefix), id.MaxCollectionBytes)
	case q.Limit < 0:
		return KeysPage{}, clientop.Result{}, Invalidf("limit is %d; it must be at least 1", q.Limit)
	}
	if _, err := DatabaseOf(uint64(q.Database)); err != nil {
		return KeysPage{}, clientop.Result{}, err
	}
	if err := checkOptions(clientop.OpListKeys, &q.Options); err != nil && !q.Values {
		return KeysPage{}, clientop.Result{}, err
	}
	st := b.Status()
	l := st.Layouts.Reading()
	if l == nil {
		return KeysPage{}, clientop.Result{Code: contract.CodeNotReady}, nil
	}
	at, err := parseCursor(&q, l)
	if err != nil {
		return KeysPage{}, clientop.Result{}, err
	}
	if q.Cursor == "" && !q.After.IsZero() {
		at = place{l.At(q.After.Position()), mark{after: q.After, database: q.Database}}
	}
	q.Private = q.Private && !q.Collections // nodes skip the collections without the prefix
	now := time.Now()
	w := &walk{
		backend: confirmingDeletes(b, q.Options), query: &q, layout: l, now: now.UnixNano(), wrongClock: st.Clock == core.ClockWrong,
		until: now.Add(min(pageTime, q.Timeout/2)), deadline: now.Add(q.Timeout),
		room: room{keys: maxPageKeys, bytes: MaxPageBytes},
	}
	if st.ClockTied {
		w.tie = core.NewTie(time.Duration(w.now), st.ClockOffset)
	}
	if q.Limit != 0 {
		w.room.keys = min(q.Limit, maxPageKeys)
	}
	page, result := w.page(ctx, at)
	return page, result, nil
}

// place is where a page continues: at the beginning of a partition, or behind one of its keys.
type place struct {
	partition ring.Partition
	mark
}

// mark is the key behind which a list continues. It is zero at the beginning of a partition.
type mark struct {
	after kvstore.Key
	// database is that of the key. The guarded keys of all databases are stored together, so it may not be the listed one.
	database kvstore.Database
	// searching says that a list of collections has found no row up to this one, and must read the rest of its collection.
	// Otherwise such a list continues with the next collection.
	searching bool
}

func (m mark) equal(o mark) bool {
	return m.database == o.database && m.searching == o.searching && m.after.Equal(o.after)
}

// markAt returns the mark of a listed key.
func (w *walk) markAt(key []byte) mark {
	if w.query.Collections {
		return markBehind(kvstore.NewCollection(w.layout.Partitions(), key))
	}
	return mark{after: kvstore.NewKey(key), database: w.query.Database}
}

// walk reads a page, one partition after the other.
type walk struct {
	backend  Backend
	query    *KeysQuery
	layout   *ring.Layout // any one, because the number of partitions never changes
	now      int64        // Unix nanoseconds; values that have expired before do not exist
	until    time.Time    // when the page ends
	deadline time.Time    // of all requests
	room     room         // for further keys in the page
	reading  sync.WaitGroup

	wrongClock bool     // this node knows that its wall clock is wrong
	tie        core.Tie // zero unless half of the members share that clock
}

// room is a number of keys, and their size.
type room struct{ keys, bytes int }

func (r room) isFull() bool { return r.keys <= 0 || r.bytes <= 0 }

// take removes the room of a key that has a size.
func (r *room) take(size int) { r.keys, r.bytes = r.keys-1, r.bytes-size }

// stretch is what was read of a partition.
type stretch struct {
	mark                     // the last key that was read, if the partition has more
	KeysPage                 // the keys that exist, without a cursor
	done     bool            // the partition has no more
	result   clientop.Result // of the latest request
}

// page returns the keys from a place on. If requests fail after others have succeeded, it returns a short
// page, and the next one shows whether the reason lasts.
func (w *walk) page(ctx context.Context, from place) (KeysPage, clientop.Result) {
	ctx, cancel := context.WithCancel(ctx)
	defer w.reading.Wait()
	defer cancel() // of what does not fit into the page
	var (
		out   KeysPage
		ahead []<-chan stretch // of the next partitions
		all   = w.room         // before the whole partitions
		whole int              // partitions that were read from their beginning
		at    = from
	)
	for read := 0; int(at.partition) < w.layout.Partitions(); read++ {
		n := 1
		if read > 0 {
			n = w.ahead(all, whole)
		}
		for len(ahead) < n && int(at.partition)+len(ahead) < w.layout.Partitions() {
			one := at
			if len(ahead) > 0 {
				one = place{partition: at.partition + ring.Partition(len(ahead))}
			}
			ahead = append(ahead, w.begin(ctx, one))
		}
		if len(ahead) == 0 {
			out.Cursor = at.cursor(w.layout, w.query)
			break
		}
		s := <-ahead[0]
		ahead = ahead[1:]
		w.add(&out, &s)
		if !s.done {
			if s.result.Code != contract.CodeOK && read == 0 && s.equal(from.mark) {
				return KeysPage{}, s.result // nothing was read
			}
			at.mark = s.mark
			out.Cursor = at.cursor(w.layout, w.query)
			break
		}
		if at.after.IsZero() {
			whole++
		} else {
			all = w.room // the rest of a partition may be empty, although each whole one would fill the page
		}
		at = place{partition: at.partition + 1}
	}
	return out, clientop.Result{Code: contract.CodeOK}
}

// ahead returns how many partitions to read at the same time: as many as probably fit into the page. It is 0
// when the page ends.
func (w *walk) ahead(all room, read int) int {
	if w.room.isFull() || time.Now().After(w.until) {
		return 0
	}
	if read == 0 {
		return 1 // nothing is known yet
	}
	n := maxAhead
	if w.query.Values {
		n = maxAheadValues
	}
	if keys := all.keys - w.room.keys; keys > 0 {
		n = min(n, w.room.keys*read/keys)
		if !w.query.Database.IsOrdinary() {
			// These lists wait for no background slot, so other clients would wait behind all of them.
			n = min(n, max(2, maxAheadGuardedKeys*read/keys))
		}
	}
	if bytes := all.bytes - w.room.bytes; bytes > 0 {
		n = min(n, w.room.bytes*read/bytes)
	}
	return n
}

// add adds the keys of a stretch to the page. If they do not all fit, the stretch ends with the last one
// that does, or at the beginning of its partition.
func (w *walk) add(out *KeysPage, s *stretch) {
	out.LeftOut = out.LeftOut || s.LeftOut
	out.Counted += s.Counted
	for i, key := range s.Keys {
		size := s.SizeAt(i)
		if w.room.isFull() || w.query.Values && size > w.room.bytes && len(out.Keys) > 0 {
			s.done, s.mark = false, mark{}
			if i > 0 {
				s.mark = w.markAt(s.Keys[i-1])
			}
			return
		}
		w.room.take(size)
		if out.Keys = append(out.Keys, key); w.query.Values {
			out.Contents = append(out.Contents, s.Contents[i])
		}
	}
}

// begin starts to read a partition from a place on. The channel receives the result.
func (w *walk) begin(ctx context.Context, at place) <-chan stretch {
	out, left := make(chan stretch, 1), w.room
	w.reading.Go(func() {
		s := w.read(ctx, at, left)
		if w.query.Private && !s.done {
			s.mark = w.privateMark(&s, at)
		}
		out <- s
	})
	return out
}

// read reads a partition from a place on, until there is no room left or the time of the page is over.
func (w *walk) read(ctx context.Context, at place, left room) stretch {
	s := stretch{mark: at.mark}
	first, last := w.layout.Range(at.partition)
	for requests := 0; ; requests++ {
		q := &clientop.Request{
			Op: w.query.Op(), Range: &clientop.Range{First: first, Last: last},
			List: &clientop.ListOptions{Prefix: w.query.Prefix, Limit: w.limit(left), Data: w.query.Values},
		}
		if requests > 0 && len(s.Keys) < requests*fewKeys { // most keys so far were deleted ones or rows, and thousands may follow
			q.List.Limit = kvstore.Limit{}
		} else if requests > 0 {
			q.List.Limit.Keys *= 2 // a few deleted keys should not cost another request
		}
		had := len(s.Keys)
		switch {
		case w.query.Collections:
			w.readCollections(ctx, q, &s)
		case w.query.Database.IsOrdinary():
			w.readOrdinary(ctx, q, &s)
		default:
			w.readGuarded(ctx, q, &s)
		}
		for i := had; i < len(s.Keys); i++ {
			left.take(s.SizeAt(i))
		}
		if s.result.Code != contract.CodeOK || s.done || left.isFull() {
			return s
		}
		if time.Now().After(w.until) && (!w.query.Private || !w.privateMark(&s, at).equal(at.mark)) {
			return s
		}
	}
}

// readOrdinary completes and executes a request for the ordinary keys that follow a stretch, and adds them to it.
func (w *walk) readOrdinary(ctx context.Context, q *clientop.Request, s *stretch) {
	q.Options, q.Range.After = w.query.Options, s.after
	if s.result = w.backend.Do(ctx, q, time.Until(w.deadline)); s.result.Code != contract.CodeOK {
		return
	}
	page := s.result.Page
	// With the context of such a key, the client could replace a value that it was not shown.
	needsClock := func(it clientop.Item) bool {
		return expiry.DependsOnTime(it.Set) && !it.Key.IsRow() && !w.tie.AgreesOn(it.Set)
	}
	if w.query.Values && w.wrongClock && slices.ContainsFunc(page.Items, needsClock) {
		s.result = clientop.Result{Code: contract.CodeWrongClock}
		return
	}
	for i := range page.Items {
		switch it := &page.Items[i]; {
		case !expiry.Exists(it.Set, w.now), it.Key.IsRow():
		case !w.query.Values:
			s.Keys = append(s.Keys, it.Key.Bytes())
		default:
			if c := contentOf(it.Set, q.Options.Latest, q.WithCounts, w.now); c.Type != types.None {
				s.Keys, s.Contents = append(s.Keys, it.Key.Bytes()), append(s.Contents, c)
			}
		}
	}
	s.after, s.done = page.Through, page.Done
}

// readGuarded is readOrdinary for guarded keys.
func (w *walk) readGuarded(ctx context.Context, q *clientop.Request, s *stretch) {
	q.Guarded = &clientop.Guarded{Database: w.query.Database, ForDelete: w.query.ForDelete, MayCount: w.query.MayCount}
	if !s.after.IsZero() {
		q.Guarded.After = kvstore.NewGuardedKey(s.database, s.after)
	}
	if s.result = w.backend.Do(ctx, q, time.Until(w.deadline)); s.result.Code != contract.CodeOK {
		return
	}
	page := s.result.GuardedPage
	s.Counted += page.Keys
	for i := range page.Items {
		if w.query.OnlyFromRedis && !page.Items[i].Value.FromRedis {
			s.LeftOut = true
			continue
		}
		if s.Keys = append(s.Keys, page.Items[i].Key.Bytes()); w.query.Values {
			s.Contents = append(s.Contents, guardedContentOf(&page.Items[i].Value))
		}
	}
	if s.done = page.Done; !page.Through.IsZero() {
		s.mark = mark{after: kvstore.NewKey(page.Through.Bytes()), database: page.Through.Database()}
	}
}

// privateMark returns where a private list continues after a stretch that began at a place. That is the last key of the stretch,
// or else an invented one among those that were read, so that the list gets past millions of rows or of other users' keys.
func (w *walk) privateMark(s *stretch, from place) mark {
	if n := len(s.Keys); n > 0 {
		return w.markAt(s.Keys[n-1])
	}
	first, _ := w.layout.Range(from.partition)
	if !from.after.IsZero() {
		first = from.after.Position()
	}
	if !s.after.IsZero() {
		if key := InventKey(first, s.after.Position()); key != nil {
			return w.markAt(key)
		}
	}
	return from.mark
}

// InventKey returns a key whose position is in the second half of [first, to), or nil if it would take too long to find one.
func InventKey(first, to ring.Position) []byte {
	from := to - (to-first)/2
	if to-from < math.MaxUint64/inventTries*4 {
		return nil
	}
	key := make([]byte, 4)
	for i := range uint32(inventTries) {
		if binary.BigEndian.PutUint32(key, i); ring.Hash(key)-from < to-from {
			return key
		}
	}
	return nil
}

// limit returns the limit of a request. It is for the keys that nodes read, and most of them may lack
// the prefix.
func (w *walk) limit(left room) kvstore.Limit {
	if len(w.query.Prefix) > 0 && !w.query.Collections {
		return kvstore.Limit{}
	}
	return kvstore.Limit{Keys: left.keys}
}
