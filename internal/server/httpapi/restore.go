package httpapi

import (
	"bytes"
	"errors"
	"net/http"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/auditlog"
	"github.com/dynamo-kv/dynamo/internal/server/restore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// restoreQuery is the query of a request to restore keys.
type restoreQuery struct {
	replace, dryRun bool // see restore.Writer
	// above is a version that all later ones of guarded keys must exceed; 0: none.
	above uint64
}

// restore writes the records of the block in the body.
func (s *Server) restore(w http.ResponseWriter, r *http.Request) {
	if !s.restores.TryAcquire(1) {
		s.fail(w, r, failed(clientop.OpPut, clientop.NotExecuted(contract.CodeOverloaded)))
		return
	}
	defer s.restores.Release(1)
	q, block, err := s.parseRestore(w, r)
	if err == nil {
		err = s.checkRestoredPrefix(r, q, block.Records)
	}
	if err != nil {
		s.fail(w, r, refusal(clientop.OpPut, err))
		return
	}
	if !q.dryRun {
		prefix, _ := transferPrefix(r) // checkRestoredPrefix has checked it
		s.audit.Record(s.Logger, top.SenderOf(r.Context()), auditlog.Restore, auditlog.Prefix(prefix), "replace", q.replace, "above", q.above)
	}
	writer := restore.Writer{Backend: s.Backend, Limits: s.Limits, Turns: s.restoreTurns, Replace: q.replace, DryRun: q.dryRun}
	if q.above != 0 && !q.dryRun {
		if result := writer.RaiseVersions(r.Context(), q.above); result.Code != contract.CodeConditionFailed {
			s.fail(w, r, failed(clientop.OpGuardedWrite, result))
			return
		}
	}
	s.writeJSON(w, http.StatusOK, writer.Write(r.Context(), block.Records))
}

// parseRestore parses the query, and then reads the body.
func (s *Server) parseRestore(w http.ResponseWriter, r *http.Request) (q restoreQuery, block *backup.Block, err error) {
	err = eachParam(r.URL.RawQuery, []string{"replace", "dry_run", "above"}, "", func(name, value string) (err error) {
		switch name {
		case "replace":
			q.replace, err = parseFlag(name, value)
		case "dry_run":
			q.dryRun, err = parseFlag(name, value)
		case "above":
			if q.above, err = strconv.ParseUint(value, 10, 64); err != nil || q.above > clientop.MaxRestoredVersion {
				err = rules.Invalidf("above is %q; it must be a version between 0 and %d", value, uint64(clientop.MaxRestoredVersion))
			}
		}
		return err
	})
	if err == nil {
		block, err = s.readBody(w, r)
	}
	for i := 0; err == nil && i < len(block.Records); i++ {
		if key := &block.Records[i].Key; key.IsRow() { // its position depends on the partitions of the cluster
			*key, err = s.Limits.RowOf(string(key.Name()), key.SortKey())
		}
	}
	return q, block, err
}

// checkRestoredPrefix returns an error if a request reaches beyond the prefix for which its rights were checked. A version
// that this cluster cannot have issued does so too, because it raises the versions of all guarded keys.
func (s *Server) checkRestoredPrefix(r *http.Request, q restoreQuery, records []backup.Record) error {
	prefix, err := transferPrefix(r)
	if err != nil || prefix == "" {
		return err
	}
	for i := range records {
		if name := records[i].Key.Name(); !bytes.HasPrefix(name, []byte(prefix)) {
			return rules.Invalidf("the key %.60q does not have the prefix in %s", name, backup.PrefixHeader)
		}
	}
	if q.above == 0 && backup.HighestIn(records) <= nodestatus.HighestVersionOf(new(s.Backend.Status())) {
		return nil
	}
	err = s.accessTo(r, "")(r.Context())
	if refused, ok := errors.AsType[*rules.Refused](err); ok && refused.Code == contract.CodeForbidden {
		refused.Message += "; versions from another cluster affect all guarded keys, so omit the versions or the guarded keys"
	}
	return err
}
