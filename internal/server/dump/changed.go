package dump

import (
	"context"
	"sort"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// maxGets limits the keys that a later backup reads at once. There are fewer while they are large.
const maxGets = 64

// digests returns the records of the keys in a page, without their values.
func digests(items []clientop.Item, at int64) []backup.Record {
	out := make([]backup.Record, len(items))
	for i := range items {
		out[i] = backup.Record{Key: items[i].Key, Digest: backup.Digest(items[i].Set, at)}
	}
	return out
}

// knownOrdinary returns the number of ordinary keys among the known ones, which they begin with.
func (r *Reader) knownOrdinary() int {
	return sort.Search(len(r.query.Known.Records), func(i int) bool { return !r.query.Known.Records[i].Database.IsOrdinary() })
}

// clip returns how far an answer may reach whose page ends at through: no further than the known keys.
func (r *Reader) clip(through backup.Name) backup.Name {
	if !r.query.Known.Last() && (through.IsZero() || through.Compare(r.query.Known.Through) > 0) {
		return r.query.Known.Through
	}
	return through
}

// readChanged reads the values of the keys in a page that have changed since the earlier backup. It ends
// early when there are many.
func (r *Reader) readChanged(ctx context.Context, items []clientop.Item, through backup.Name, at int64) ([]backup.Record, backup.Name, clientop.Result) {
	if !r.query.Known.Through.IsGuarded() {
		through = r.clip(through)
	}
	records := backup.Changed(r.query.Known.Records[:r.knownOrdinary()], digests(items, at), r.query.After, through)
	for done, size := 0, 0; done < len(records); {
		if size >= maxBlockBytes {
			return records[:done], records[done-1].Name(), clientop.Result{Code: contract.CodeOK}
		}
		next := records[done:min(done+r.gets, len(records))]
		if failed := r.readValues(ctx, next); failed.Code != contract.CodeOK {
			return nil, through, failed
		}
		read := 0
		for i := range next {
			read += next[i].Size()
		}
		if read < maxBlockBytes/4 {
			r.gets = min(2*r.gets, maxGets)
		} else {
			r.gets = max(1, r.gets/2)
		}
		done, size = done+len(next), size+read
	}
	return records, through, clientop.Result{Code: contract.CodeOK}
}

// readValues reads the records that have values.
func (r *Reader) readValues(ctx context.Context, records []backup.Record) clientop.Result {
	results := make([]clientop.Result, len(records))
	// A smaller quorum than that of the list could miss a listed key, and the backup would record it as deleted.
	options := clientop.Options{Typed: true, Quorum: clientop.QuorumStrict, R: r.owners}
	var all sync.WaitGroup
	for i := range records {
		if records[i].Digest == 0 {
			results[i].Code = contract.CodeOK
			continue
		}
		all.Go(func() {
			q := &clientop.Request{Op: clientop.OpGet, Key: records[i].Key, Background: true, Options: options}
			results[i] = r.backend.Do(ctx, q, r.limits.DefaultTimeout(q))
			records[i] = backup.RecordOf(q.Key, results[i].Set, time.Now().UnixNano())
		})
	}
	all.Wait()
	for _, result := range results {
		if result.Code != contract.CodeOK && result.Code != contract.CodeNotFound {
			return result
		}
	}
	return clientop.Result{Code: contract.CodeOK}
}
