package rules

import (
	"context"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// firstSearchRows is how many rows the search for a row that exists reads at first. It doubles them with each request.
const firstSearchRows = 4

// markBehind returns the mark from which a list continues with the next collection.
func markBehind(c kvstore.Collection) mark { return mark{after: c.Row([]byte{0})} }

// readCollections is readOrdinary for collections.
func (w *walk) readCollections(ctx context.Context, q *clientop.Request, s *stretch) {
	if s.searching {
		w.search(ctx, kvstore.RowRange{Collection: s.after.Collection()}.Behind(s.after.SortKey()), s)
		return
	}
	q.Options, q.Range.After, q.List.Collections = w.query.Options, s.after, true
	if s.result = w.backend.Do(ctx, q, time.Until(w.deadline)); s.result.Code != contract.CodeOK {
		return
	}
	page := s.result.Page
	for i, last := range page.Items {
		c := last.Key.Collection()
		if w.exists(last) {
			s.addCollection(c)
			continue
		}
		late := i > 0 && time.Now().After(w.until)
		if late || !w.search(ctx, kvstore.RowRange{Collection: c}, s) {
			return
		}
	}
	s.done = page.Done
}

func (w *walk) exists(row clientop.Item) bool { return expiry.Exists(row.Set, w.now) }

func (s *stretch) addCollection(c kvstore.Collection) {
	s.Keys, s.mark = append(s.Keys, []byte(c.Name())), markBehind(c)
}

// search adds a collection to a stretch if one of these rows exists. It returns false if a request has failed or the time of
// the page is over before that is known.
func (w *walk) search(ctx context.Context, rows kvstore.RowRange, s *stretch) bool {
	for most := firstSearchRows; ; most = min(2*most, clientop.MaxRangeRows) {
		list := &clientop.ListOptions{Rows: new(rows), Data: true, Limit: kvstore.Limit{Keys: most}}
		q := &clientop.Request{Op: clientop.OpRange, List: list, Options: forRanges(w.query.Options)}
		if s.result = w.backend.Do(ctx, q, time.Until(w.deadline)); s.result.Code != contract.CodeOK {
			return false
		}
		page := s.result.Page
		switch {
		case slices.ContainsFunc(page.Items, w.exists):
			s.addCollection(rows.Collection)
			return true
		case page.Done:
			s.mark = markBehind(rows.Collection)
			return true
		}
		s.mark = mark{after: page.Through, searching: true}
		if time.Now().After(w.until) {
			return false
		}
		rows = rows.Behind(page.Through.SortKey())
	}
}

// forRanges returns the options of the ranges that another operation needs. Ranges have no quorum in each datacentre.
func forRanges(o clientop.Options) clientop.Options {
	if o.Quorum == clientop.QuorumEach {
		o.Quorum = clientop.QuorumStrict
	}
	return o
}
