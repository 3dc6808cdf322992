package httpapi

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/auditlog"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// keysPath is the path of the list of keys.
const keysPath = "/v1/keys"

// keysMemory is the memory of a page and of its JSON, in bytes.
const keysMemory = 4 * rules.MaxPageBytes

// keysJSON is the body of /v1/keys.
type keysJSON struct {
	Keys   []entryJSON `json:"keys"`
	Cursor string      `json:"cursor,omitempty"` // absent at the end
}

type keyJSON struct {
	Key       string `json:"key,omitempty"`
	KeyBase64 []byte `json:"key_base64,omitempty"` // instead of key, if the key is not UTF-8
}

// keys answers with a page of the keys that exist.
func (s *Server) keys(w http.ResponseWriter, r *http.Request) {
	q := rules.KeysQuery{Timeout: rules.KeysTimeout}
	names := pageParams(clientop.OpList, "prefix", "limit", "cursor", "values")
	err := eachParam(r.URL.RawQuery, names, "", func(name, value string) error { return s.parseKeysParam(&q, name, value) })
	s.sendKeys(w, r, q, err)
}

// pageParams returns the names of the parameters of a list or a range: its own ones, and those of its options.
func pageParams(op clientop.Op, own ...string) []string {
	return append(op.Info().Takes.AppendFlags(own), "r", "quorum", "timeout")
}

// sendKeys answers with the page of a query. refused is the error of its parser, or nil.
func (s *Server) sendKeys(w http.ResponseWriter, r *http.Request, q rules.KeysQuery, refused error) {
	refused = cmp.Or(refused, s.parseConfirmDeletes(&q, r.Header.Get(HeaderConfirmDeletes)))
	if refused != nil {
		s.fail(w, r, refusal(q.Op(), refused))
		return
	}
	q.Private = s.Users.HasFile() && q.PassesOtherKeys()
	release, ok := s.bodies.reserve(keysMemory)
	if !ok {
		s.fail(w, r, failed(q.Op(), clientop.Result{Code: contract.CodeOverloaded}))
		return
	}
	defer release()
	if r.Header.Get(HeaderConfirmDeletes) != "" && q.Cursor == "" {
		// The client deletes the keys one by one, so only this list shows that the deletes belong together.
		auditlog.Record(s.Logger, top.SenderOf(r.Context()), auditlog.DeletePrefix,
			auditlog.Prefix(string(q.Prefix)), "database", q.Database.Number(), "collections", q.Collections)
	}
	page, result, err := rules.ListKeys(r.Context(), s.Backend, q)
	switch {
	case err != nil:
		s.fail(w, r, refusal(q.Op(), err))
	case result.Code != contract.CodeOK:
		s.fail(w, r, failed(q.Op(), result))
	case q.Collections:
		s.writeJSON(answerByProgress(w, keysMemory), http.StatusOK, collectionsOf(page))
	default:
		s.writeJSON(answerByProgress(w, keysMemory), http.StatusOK, keysOf(page))
	}
}

// parseConfirmDeletes adds the value of HeaderConfirmDeletes, which may be empty, to the query of a list.
func (s *Server) parseConfirmDeletes(q *rules.KeysQuery, value string) (err error) {
	q.Options.ForWrite = value != "" && q.Database.IsOrdinary()
	if !q.Options.ForWrite || value == "default" {
		return nil
	}
	if q.Options.W, err = strconv.Atoi(value); err != nil {
		return rules.Invalidf("the %s header is %q; it must be a number of nodes, or default", HeaderConfirmDeletes, value)
	}
	return s.Limits.CheckReplicas(HeaderConfirmDeletes, q.Options.W)
}

func keysOf(page rules.KeysPage) keysJSON {
	out := keysJSON{Keys: make([]entryJSON, len(page.Keys)), Cursor: page.Cursor}
	for i, key := range page.Keys {
		if page.Contents != nil {
			out.Keys[i] = entryOf(key, &page.Contents[i])
		} else {
			out.Keys[i].keyJSON = keyOf(key)
		}
	}
	return out
}

func keyOf(key []byte) (k keyJSON) {
	k.Key, k.KeyBase64 = backup.TextOrBytes(key)
	return k
}

// parseKeysParam adds a parameter to the query of a list of keys.
func (s *Server) parseKeysParam(q *rules.KeysQuery, name, value string) (err error) {
	switch name {
	case "prefix":
		q.Prefix = []byte(value)
	case "cursor":
		q.Cursor = value
	case "values":
		q.Values, err = parseFlag(name, value)
	case "db":
		q.Database, err = parseDatabase(name, value)
	case "limit":
		q.Limit, err = parseLimit(value)
	default:
		p := params{options: q.Options, timeout: q.Timeout}
		err = s.parseParam(&p, name, value)
		q.Options, q.Timeout = p.options, p.timeout
	}
	return err
}
