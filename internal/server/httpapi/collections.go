package httpapi

import (
	"net/http"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// collectionsPath is the path of the list of collections.
	collectionsPath = "/v1/collections"
	// collectionPrefix is the path before the name of a collection that is counted or deleted.
	collectionPrefix = collectionsPath + "/"
)

// collectionsJSON is a page of a list of collections.
type collectionsJSON struct {
	Collections []collectionJSON `json:"collections"`
	Cursor      string           `json:"cursor,omitempty"` // absent at the end
}

// collectionJSON is a collection that has at least one row.
type collectionJSON struct {
	Name       string `json:"name,omitempty"`
	NameBase64 []byte `json:"name_base64,omitempty"` // instead of name, if the name is not UTF-8
}

// sweptJSON says how far a count or a delete of rows has come.
type sweptJSON struct {
	Count  int    `json:"count"`            // the rows that this request has counted or deleted
	Done   bool   `json:"done"`             // false: repeat the request with the cursor
	Cursor string `json:"cursor,omitempty"` // absent at the end
}

// collections answers with a page of the collections that exist.
func (s *Server) collections(w http.ResponseWriter, r *http.Request) {
	q := rules.KeysQuery{Collections: true, Timeout: rules.KeysTimeout}
	err := eachParam(r.URL.RawQuery, pageParams(clientop.OpListCollections, "prefix", "limit", "cursor"), "", func(name, value string) error {
		return s.parseKeysParam(&q, name, value)
	})
	s.sendKeys(w, r, q, err)
}

func collectionsOf(page rules.KeysPage) collectionsJSON {
	out := collectionsJSON{Collections: make([]collectionJSON, len(page.Keys)), Cursor: page.Cursor}
	for i, name := range page.Keys {
		k := keyOf(name)
		out.Collections[i] = collectionJSON{k.Key, k.KeyBase64}
	}
	return out
}

func (s *Server) countRows(w http.ResponseWriter, r *http.Request) {
	s.sweep(w, r, clientop.OpRange, rules.CountRows)
}

func (s *Server) deleteRows(w http.ResponseWriter, r *http.Request) {
	for _, name := range []string{HeaderContext, "If-Match", "If-None-Match"} {
		if _, given := r.Header[name]; given { // the client expects that less is deleted
			s.fail(w, r, refusal(clientop.OpDelete, rules.Invalidf("the %s header is not allowed for a collection; select rows with from, to and prefix", name)))
			return
		}
	}
	query := r.URL.Query()
	for _, name := range []string{"from", "to", "prefix"} {
		if err := rules.CheckSelector(name, []byte(query.Get(name))); err != nil && query.Has(name) {
			s.fail(w, r, refusal(clientop.OpDelete, err))
			return
		}
	}
	if s.hasNoBody(w, r) {
		s.sweep(w, r, clientop.OpDelete, rules.DeleteRows, "w")
	}
}

// sweep counts or deletes rows, and answers with how far it has come.
func (s *Server) sweep(w http.ResponseWriter, r *http.Request, op clientop.Op, run rules.Sweeper, moreParams ...string) {
	q, err := s.parseRangeWith(r, append([]string{"from", "to", "prefix", "limit", "cursor", "r", "quorum", "timeout"}, moreParams...))
	if err != nil {
		s.fail(w, r, refusal(op, err))
		return
	}
	release, ok := s.bodies.reserve(rules.MaxPageBytes)
	if !ok {
		s.fail(w, r, failed(op, clientop.NotExecuted(contract.CodeOverloaded)))
		return
	}
	defer release()
	switch swept, result, err := run(r.Context(), s.Backend, s.Limits, q); {
	case err != nil:
		s.fail(w, r, refusal(op, asInvalid(err)))
	case result.Code != contract.CodeOK:
		s.fail(w, r, failed(op, result))
	default:
		s.writeJSON(w, http.StatusOK, sweptJSON{Count: swept.Rows, Done: swept.Cursor == "", Cursor: swept.Cursor})
	}
}
