package server

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/backup"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/rules"
)

const (
	// maxTransfers limits the requests for backups, and as many to restore, that run at the same time. Each
	// needs memory for some MiB of values.
	maxTransfers = 8

	// maxBlockBytes is the size after which a block ends.
	maxBlockBytes = 1 << 20

	// maxBackupTime is the time after which an answer with a part of a backup ends, so that a node can stop
	// soon. The client asks for the rest.
	maxBackupTime = 30 * time.Second

	// maxTransferBytes limits the records in a request. It is enough for the largest sibling set that
	// clients can write, and for a list of known keys.
	maxTransferBytes = id.MaxSetBytes + 2*backup.MaxKnownBytes
)

// backupQuery asks for a part of a partition.
type backupQuery struct {
	span  core.Range  // of the partition
	after backup.Name // the last key that was sent
	// guarded says whether guarded keys are read after the ordinary ones.
	guarded bool
	// known has the keys that an earlier backup has. Those that have not changed since are not sent. nil: all
	// keys are sent.
	known *backup.Block
	gets  int // keys to read at once; see readChanged
	// partial is set when a fallback or an owner that is not filled has answered in place of a filled owner.
	partial bool

	block backup.Block
}

// backup answers with blocks of package backup, up to the end of a partition or of the known keys. The
// answer may end earlier.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) {
	if !s.transfers.TryAcquire(1) {
		s.fail(w, r, failed(core.OpGet, core.Result{Code: core.CodeOverloaded}))
		return
	}
	defer s.transfers.Release(1)
	q, err := s.parseBackup(w, r)
	if err != nil {
		s.fail(w, r, refusal(core.OpGet, err))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), maxBackupTime)
	defer cancel()
	control := http.NewResponseController(w)
	for blocks := 0; ; blocks++ {
		result := s.readBlock(ctx, q)
		if what := tooNew(&q.block, r.Header.Get(backup.FormatHeader)); result.Code == core.CodeOK && what != "" {
			if blocks == 0 {
				s.fail(w, r, refusal(core.OpGet, &rules.Refused{
					Code: core.CodeUnsupported, Message: "the cluster has " + what + ", which this program cannot back up; use a newer one",
				}))
			}
			return
		}
		if result.Code != core.CodeOK {
			if blocks == 0 { // otherwise the client asks again, and gets the error if it lasts
				s.fail(w, r, failed(core.OpGet, result))
			}
			return
		}
		if q.partial && w.Header().Get(backup.PartialHeader) == "" {
			if blocks > 0 {
				return // the client asks again, and gets the header
			}
			w.Header().Set(backup.PartialHeader, "true")
		}
		frame := s.codec.AppendBlock(nil, &q.block)
		if blocks == 0 {
			w.Header()["Content-Type"] = s.anything
			s.writeHeader(w, http.StatusOK)
		}
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // fails only for a recorder in tests
		if _, err := answerByProgress(w, int64(len(frame))).Write(frame); err != nil || control.Flush() != nil {
			return // the client has left
		}
		if q.ended() || ctx.Err() != nil || s.stopping.Load() {
			return
		}
	}
}

// tooNew returns what a block has that a program with this backup.FormatHeader cannot store, or nothing.
func tooNew(b *backup.Block, format string) string {
	switch {
	case !backup.StoresGuarded(format) && b.HasGuarded():
		return "guarded keys"
	case !backup.StoresTypes(format) && b.HasTypes():
		return "sets or maps"
	}
	return ""
}

// ended reports whether the latest block was the last one.
func (q *backupQuery) ended() bool {
	return q.block.Last() || q.known != nil && !q.known.Last() && q.block.Through.Compare(q.known.Through) >= 0
}

// parseBackup parses a request for a part of a backup.
func (s *Server) parseBackup(w http.ResponseWriter, r *http.Request) (*backupQuery, error) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, rules.Invalidf("the query is malformed: %v", err)
	}
	for name, given := range values {
		if !slices.Contains([]string{"partition", "after", "after_database", "skip_guarded"}, name) || len(given) > 1 {
			return nil, rules.Invalidf("the query parameter %q is unknown or repeated; use partition, after, after_database and skip_guarded, each once", name)
		}
	}
	q := &backupQuery{gets: 1}
	st := s.Backend.Status()
	newest := st.Layouts.Newest()
	if newest == nil {
		return nil, &rules.Refused{Code: core.CodeNotReady, Message: core.CodeNotReady.Info().Message}
	}
	p, err := strconv.ParseUint(values.Get("partition"), 10, 32)
	if err != nil || p >= uint64(newest.Partitions()) {
		return nil, rules.Invalidf("partition is %q; it must be a number between 0 and %d", values.Get("partition"), newest.Partitions()-1)
	}
	q.block.Partition = ring.Partition(p)
	q.span.First, q.span.Last = newest.Range(q.block.Partition)
	if err := q.parseAfter(values); err != nil {
		return nil, err
	}
	skip := false
	if values.Has("skip_guarded") {
		skip, err = parseFlag("skip_guarded", values.Get("skip_guarded"))
	}
	if err == nil && r.Method == http.MethodPost {
		q.known, err = s.readBody(w, r)
	}
	// A request for guarded keys would make a cluster that has had none decide on a guard.
	q.guarded = !skip && (st.Guard != nil || q.after.IsGuarded() || q.known != nil && q.known.HasGuarded())
	return q, err
}

// parseAfter parses the key behind which the answer begins.
func (q *backupQuery) parseAfter(values url.Values) (err error) {
	if values.Get("after") == "" && !values.Has("after_database") {
		return nil
	}
	if q.after.Key, err = rules.KeyOf(values.Get("after")); err != nil {
		return err
	}
	if at := q.after.Key.Position(); at < q.span.First || at > q.span.Last {
		return rules.Invalidf("the key in after does not belong to partition %d", q.block.Partition)
	}
	if values.Has("after_database") {
		q.after.Database, err = parseDatabase("after_database", values.Get("after_database"))
	}
	return err
}

// readBody reads the block in the body of a request.
func (s *Server) readBody(w http.ResponseWriter, r *http.Request) (*backup.Block, error) {
	if err := http.NewCrossOriginProtection().Check(r); err != nil {
		return nil, rules.Invalidf("web pages must not send backups; send the request from a program")
	}
	tooLarge := &rules.Refused{Code: core.CodeTooLarge, Message: "the values have more than " + strconv.Itoa(maxTransferBytes) + " bytes, the limit for a request"}
	if r.ContentLength > maxTransferBytes {
		return nil, tooLarge
	}
	body, release, err := s.bodies.read(byProgress(w, r), r.ContentLength, rules.Limits{MaxValueBytes: maxTransferBytes})
	if err != nil {
		return nil, err
	}
	defer release()
	in := bytes.NewReader(body)
	block, err := s.codec.ReadBlock(in)
	switch {
	case backup.IsTooLarge(err):
		return nil, tooLarge
	case err != nil:
		return nil, rules.Invalidf("the body is not a block of a backup: %v", err)
	case in.Len() > 0:
		return nil, rules.Invalidf("%d bytes follow the block in the body; send one block", in.Len())
	}
	return block, nil
}

// readBlock reads the next block of a partition. It fails only if it has read nothing.
func (s *Server) readBlock(ctx context.Context, q *backupQuery) core.Result {
	q.block.Records = nil
	for pages, size := 0, 0; ; pages++ {
		records, through, result := s.readPage(ctx, q)
		if result.Code != core.CodeOK {
			if pages > 0 {
				result.Code = core.CodeOK
			}
			return result
		}
		for i := range records {
			size += records[i].Size() + records[i].Key.Len()
		}
		q.block.Records = append(q.block.Records, records...)
		q.block.Through, q.after = through, through
		if q.ended() || size >= maxBlockBytes || ctx.Err() != nil {
			return result
		}
	}
}

// readPage reads the next records, and returns the last key that they cover; the zero name: the partition
// has no more. The first guarded keys follow the last ordinary ones in the same page.
func (s *Server) readPage(ctx context.Context, q *backupQuery) (records []backup.Record, through backup.Name, result core.Result) {
	result.Code = core.CodeOK
	if !q.after.IsGuarded() {
		records, through, result = s.readOrdinary(ctx, q)
	}
	if result.Code != core.CodeOK || !through.IsZero() || !q.guarded {
		return records, through, result
	}
	guarded, through, result := s.readGuarded(ctx, q)
	return append(records, guarded...), through, result
}

// readGuarded is readPage for guarded keys.
func (s *Server) readGuarded(ctx context.Context, q *backupQuery) (records []backup.Record, through backup.Name, result core.Result) {
	list := &core.Request{Op: core.OpGuardedList, Range: new(q.span), List: new(core.ListOptions{Data: true}.Bounded()), Guarded: new(core.Guarded)}
	if q.after.IsGuarded() {
		list.Guarded.After = core.NewGuardedKey(q.after.Database, q.after.Key)
	}
	if result = s.Backend.Do(ctx, list, rules.KeysTimeout); result.Code != core.CodeOK {
		return nil, through, result
	}
	page := result.GuardedPage
	if !page.Done {
		through = backup.GuardedName(page.Through)
	}
	for i := range page.Items {
		records = append(records, backup.GuardedRecord(&page.Items[i]))
	}
	if q.known != nil {
		through = q.clip(through)
		records = backup.Changed(q.known.Records[q.knownOrdinary():], records, q.after, through)
	}
	return records, through, result
}

// readOrdinary is readPage for ordinary keys.
func (s *Server) readOrdinary(ctx context.Context, q *backupQuery) ([]backup.Record, backup.Name, core.Result) {
	span := q.span // a late machine may still read it
	span.After = q.after.Key
	result := s.Backend.Do(ctx, &core.Request{
		Op: core.OpList, Range: &span,
		List: &core.ListOptions{Data: q.known == nil, Limit: core.Limit{Keys: core.MaxListKeys, Bytes: core.MaxListBytes}},
	}, rules.KeysTimeout)
	if result.Code != core.CodeOK {
		return nil, backup.Name{}, result
	}
	q.partial = q.partial || result.Fallbacks > 0
	page, at := result.Page, time.Now().UnixNano()
	var through backup.Name
	if !page.Done {
		through.Key = page.Through
	}
	if q.known != nil {
		return s.readChanged(ctx, q, page.Items, through, at)
	}
	records := make([]backup.Record, 0, len(page.Items))
	for i := range page.Items {
		if r := backup.RecordOf(page.Items[i].Key, page.Items[i].Set, at); len(r.Values) > 0 {
			records = append(records, r)
		}
	}
	return records, through, result
}
