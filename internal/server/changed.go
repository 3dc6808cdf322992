package server

import (
	"context"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/backup"
	"github.com/dynamo-kv/dynamo/internal/core"
)

// maxGets limits the keys that a later backup reads at once. There are fewer while they are large.
const maxGets = 64

// changed compares the keys that an earlier backup has with those of a page. It returns the records whose
// values have changed, without these values, and those of the keys that are gone, with the digest 0. Both
// lists are in order. The result covers the keys behind after, up to through; the zero key: to the end.
func changed(known []backup.Record, items []core.Item, after, through core.Key, at int64) (out []backup.Record) {
	inside := func(key core.Key) bool { return through.IsZero() || key.Compare(through) <= 0 }
	for len(known) > 0 && known[0].Key.Compare(after) <= 0 {
		known = known[1:]
	}
	for {
		k, i := len(known) > 0 && inside(known[0].Key), len(items) > 0 && inside(items[0].Key)
		order := 0
		switch {
		case !k && !i:
			return out
		case !k:
			order = 1
		case !i:
			order = -1
		default:
			order = known[0].Key.Compare(items[0].Key)
		}
		var r backup.Record
		before := uint64(0)
		if order <= 0 {
			r.Key, before = known[0].Key, known[0].Digest
			known = known[1:]
		}
		if order >= 0 {
			r.Key, r.Digest = items[0].Key, backup.Digest(items[0].Set, at)
			items = items[1:]
		}
		if r.Digest != before {
			out = append(out, r)
		}
	}
}

// readChanged reads the values of the keys in a page that have changed since the earlier backup. It ends
// early when there are many.
func (s *Server) readChanged(
	ctx context.Context, q *backupQuery, items []core.Item, through core.Key, at int64,
) ([]backup.Record, core.Key, core.Result) {
	if !q.known.Last() && (through.IsZero() || through.Compare(q.known.Through) > 0) {
		through = q.known.Through
	}
	records := changed(q.known.Records, items, q.span.After, through, at)
	for done, size := 0, 0; done < len(records); {
		if size >= maxBlockBytes {
			return records[:done], records[done-1].Key, core.Result{Code: core.CodeOK}
		}
		next := records[done:min(done+q.gets, len(records))]
		if failed := s.readValues(ctx, next); failed.Code != core.CodeOK {
			return nil, through, failed
		}
		read := 0
		for i := range next {
			read += next[i].Size()
		}
		if read < maxBlockBytes/4 {
			q.gets = min(2*q.gets, maxGets)
		} else {
			q.gets = max(1, q.gets/2)
		}
		done, size = done+len(next), size+read
	}
	return records, through, core.Result{Code: core.CodeOK}
}

// readValues reads the records that have values.
func (s *Server) readValues(ctx context.Context, records []backup.Record) core.Result {
	results := make([]core.Result, len(records))
	var all sync.WaitGroup
	for i := range records {
		if records[i].Digest == 0 {
			results[i].Code = core.CodeOK
			continue
		}
		all.Go(func() {
			q := &core.Request{Op: core.OpGet, Key: records[i].Key, Options: core.Options{Typed: true}}
			results[i] = s.Backend.Do(ctx, q, s.Limits.DefaultTimeout(q))
			records[i] = backup.RecordOf(q.Key, results[i].Set, time.Now().UnixNano())
		})
	}
	all.Wait()
	for _, r := range results {
		if r.Code != core.CodeOK && r.Code != core.CodeNotFound {
			return r
		}
	}
	return core.Result{Code: core.CodeOK}
}
