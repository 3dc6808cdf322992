package httpapi

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/auditlog"
	"github.com/dynamo-kv/dynamo/internal/server/dump"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

const (
	// maxTransfers limits the requests for backups, and as many to restore, that run at the same time. Each
	// needs memory for some MiB of values.
	maxTransfers = 8

	// maxBackupTime is the time after which an answer with a part of a backup ends, so that a node can stop
	// soon. The client asks for the rest.
	maxBackupTime = 30 * time.Second

	// maxTransferBytes limits the records in a request. It is enough for the largest sibling set that
	// clients can write, and for a list of known keys.
	maxTransferBytes = id.MaxSetBytes + 2*backup.MaxKnownBytes
)

// backup answers with blocks of package backup, up to the end of a partition or of the known keys. The
// answer may end earlier.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) {
	if !s.transfers.TryAcquire(1) {
		s.fail(w, r, failed(clientop.OpGet, clientop.Result{Code: contract.CodeOverloaded}))
		return
	}
	defer s.transfers.Release(1)
	q, err := s.parseBackup(w, r)
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	s.audit.Record(s.Logger, top.SenderOf(r.Context()), auditlog.Backup, auditlog.Prefix(q.Prefix))
	ctx, cancel := context.WithTimeout(r.Context(), maxBackupTime)
	defer cancel()
	control := http.NewResponseController(w)
	reader := dump.NewReader(s.Backend, s.Limits, *q)
	access := s.accessTo(r, q.Prefix)
	memory, _ := s.frames.Get().(*[]byte)
	if memory == nil {
		memory = new([]byte)
	}
	defer s.frames.Put(memory)
	for blocks := 0; ; blocks++ {
		block, result := reader.Next(ctx)
		if err := access(r.Context()); err != nil {
			if blocks == 0 {
				s.fail(w, r, refusal(clientop.OpGet, err))
			}
			return
		}
		if what := tooNew(block, r.Header.Get(backup.FormatHeader)); result.Code == contract.CodeOK && what != "" {
			if blocks == 0 {
				s.fail(w, r, refusal(clientop.OpGet, &rules.Refused{
					Code: contract.CodeUnsupported, Message: "the cluster has " + what + ", which this program cannot back up; use a newer one",
				}))
			}
			return
		}
		if result.Code != contract.CodeOK {
			if blocks == 0 { // otherwise the client asks again, and gets the error if it lasts
				s.fail(w, r, failed(clientop.OpGet, result))
			}
			return
		}
		if reader.Partial() && w.Header().Get(backup.PartialHeader) == "" {
			if blocks > 0 {
				return // the client asks again, and gets the header
			}
			w.Header().Set(backup.PartialHeader, "true")
		}
		*memory = s.codec.AppendBlock((*memory)[:0], block)
		frame := *memory
		if blocks == 0 {
			w.Header()["Content-Type"] = s.anything
			s.writeHeader(w, http.StatusOK)
		}
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // fails only for a recorder in tests
		if _, err := answerByProgress(w, int64(len(frame))).Write(frame); err != nil || control.Flush() != nil {
			return // the client has left
		}
		if reader.Done() || ctx.Err() != nil || s.stopping.Load() {
			return
		}
	}
}

// tooNew returns what a block has that a program with this backup.FormatHeader cannot store, or nothing.
func tooNew(b *backup.Block, format string) string {
	switch {
	case !backup.StoresGuardedZero(format) && b.HasGuardedZero():
		return "keys in guarded database 0"
	case !backup.StoresRows(format) && b.HasRows():
		return "rows"
	case !backup.StoresGuarded(format) && b.HasGuarded():
		return "guarded keys"
	case !backup.StoresTypes(format) && b.HasTypes():
		return "sets or maps"
	}
	return ""
}

// parseBackup parses a request for a part of a backup.
func (s *Server) parseBackup(w http.ResponseWriter, r *http.Request) (*dump.Query, error) {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, rules.Invalidf("the query is malformed: %v", err)
	}
	for name, given := range values {
		if !slices.Contains([]string{"partition", "after", "after_database", "after_row", "skip_guarded"}, name) || len(given) > 1 {
			return nil, rules.Invalidf("the query parameter %q is unknown or repeated; use partition, after, after_database, after_row and skip_guarded, each once", name)
		}
	}
	q := new(dump.Query)
	if q.Prefix, err = transferPrefix(r); err != nil {
		return nil, err
	}
	st := s.Backend.Status()
	newest := st.Layouts.Newest()
	if newest == nil {
		return nil, &rules.Refused{Code: contract.CodeNotReady, Message: contract.CodeNotReady.Info().Message}
	}
	p, err := strconv.ParseUint(values.Get("partition"), 10, 32)
	if err != nil || p >= uint64(newest.Partitions()) {
		return nil, rules.Invalidf("partition is %q; it must be a number between 0 and %d", values.Get("partition"), newest.Partitions()-1)
	}
	q.Partition = ring.Partition(p)
	q.Span.First, q.Span.Last = newest.Range(q.Partition)
	if err := s.parseAfter(q, values); err != nil {
		return nil, err
	}
	partial, err := allowsPartial(r.Header)
	if err != nil {
		return nil, err
	}
	skip := false
	if values.Has("skip_guarded") {
		skip, err = parseFlag("skip_guarded", values.Get("skip_guarded"))
	}
	if err == nil && r.Method == http.MethodPost {
		q.Known, err = s.readBody(w, r)
	}
	q.Partial = partial && q.Known == nil
	// A request for guarded keys would make a cluster that has had none decide on a guard.
	q.Guarded = !skip && (st.Guard != nil || q.After.IsGuarded() || q.Known != nil && q.Known.HasGuarded())
	return q, err
}

// allowsPartial reports whether the client accepts a backup that may lack keys.
func allowsPartial(h http.Header) (bool, error) {
	value, err := oneHeader(h, backup.PartialHeader)
	if err != nil || h[backup.PartialHeader] == nil {
		return false, err
	}
	return parseBool(backup.PartialHeader, value)
}

// transferPrefix returns the prefix of the keys that a request backs up or restores.
func transferPrefix(r *http.Request) (string, error) {
	prefix, err := url.PathUnescape(r.Header.Get(backup.PrefixHeader))
	if err != nil || len(r.Header.Values(backup.PrefixHeader)) > 1 {
		return "", rules.Invalidf("the %s header must have one percent-encoded prefix", backup.PrefixHeader)
	}
	return prefix, nil
}

// parseAfter parses the key behind which the answer begins.
func (s *Server) parseAfter(q *dump.Query, values url.Values) (err error) {
	if values.Get("after") == "" && !values.Has("after_database") {
		return nil
	}
	if q.After.Key, err = rules.KeyOf(values.Get("after")); values.Has("after_row") {
		q.After.Key, err = s.Limits.RowOf(values.Get("after"), []byte(values.Get("after_row")))
	}
	if err != nil {
		return err
	}
	if at := q.After.Key.Position(); at < q.Span.First || at > q.Span.Last {
		return rules.Invalidf("the key in after does not belong to partition %d", q.Partition)
	}
	if values.Has("after_database") && !values.Has("after_row") {
		q.After.Database, err = parseDatabase("after_database", values.Get("after_database"))
	}
	return err
}

// readBody reads the block in the body of a request.
func (s *Server) readBody(w http.ResponseWriter, r *http.Request) (*backup.Block, error) {
	if err := http.NewCrossOriginProtection().Check(r); err != nil {
		return nil, rules.Invalidf("web pages must not send backups; send the request from a program")
	}
	tooLarge := &rules.Refused{Code: contract.CodeTooLarge, Message: "the values have more than " + strconv.Itoa(maxTransferBytes) + " bytes, the limit for a request"}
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
		return nil, rules.Invalidf("the body is not a backup block: %v", err)
	case in.Len() > 0:
		return nil, rules.Invalidf("%d bytes follow the block in the body; send one block", in.Len())
	}
	return block, nil
}
