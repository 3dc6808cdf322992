package server

import (
	"context"
	"sort"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/backup"
	"github.com/dynamo-kv/dynamo/internal/core"
)

// maxGets limits the keys that a later backup reads at once. There are fewer while they are large.
const maxGets = 64

// digests returns the records of the keys in a page, without their values.
func digests(items []core.Item, at int64) []backup.Record {
	out := make([]backup.Record, len(items))
	for i := range items {
		out[i] = backup.Record{Key: items[i].Key, Digest: backup.Digest(items[i].Set, at)}
	}
	return out
}

// knownOrdinary returns the number of ordinary keys among the known ones, which they begin with.
func (q *backupQuery) knownOrdinary() int {
	return sort.Search(len(q.known.Records), func(i int) bool { return q.known.Records[i].Database != 0 })
}

// clip returns how far an answer may reach whose page ends at through: no further than the known keys.
func (q *backupQuery) clip(through backup.Name) backup.Name {
	if !q.known.Last() && (through.IsZero() || through.Compare(q.known.Through) > 0) {
		return q.known.Through
	}
	return through
}

// readChanged reads the values of the keys in a page that have changed since the earlier backup. It ends
// early when there are many.
func (s *Server) readChanged(
	ctx context.Context, q *backupQuery, items []core.Item, through backup.Name, at int64,
) ([]backup.Record, backup.Name, core.Result) {
	if !q.known.Through.IsGuarded() {
		through = q.clip(through)
	}
	records := backup.Changed(q.known.Records[:q.knownOrdinary()], digests(items, at), q.after, through)
	for done, size := 0, 0; done < len(records); {
		if size >= maxBlockBytes {
			return records[:done], records[done-1].Name(), core.Result{Code: core.CodeOK}
		}
		next := records[done:min(done+q.gets, len(records))]
		if failed := s.readValues(ctx, q, next); failed.Code != core.CodeOK {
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
func (s *Server) readValues(ctx context.Context, query *backupQuery, records []backup.Record) core.Result {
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
		query.partial = query.partial || r.Fallbacks > 0
	}
	return core.Result{Code: core.CodeOK}
}
