package server

import (
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/rules"
)

// keysPath is the path of the list of keys.
const keysPath = "/v1/keys"

// keysMemory is the memory of a page and of its JSON, in bytes.
const keysMemory = 4 * rules.MaxPageBytes

// keysJSON is the body of /v1/keys.
type keysJSON struct {
	Keys   []keyJSON `json:"keys"`
	Cursor string    `json:"cursor,omitempty"` // absent at the end
}

type keyJSON struct {
	Key       string `json:"key,omitempty"`
	KeyBase64 []byte `json:"key_base64,omitempty"` // instead of key, if the key is not UTF-8
}

// keys answers with a page of the keys that exist.
func (s *Server) keys(w http.ResponseWriter, r *http.Request) {
	q, err := s.parseKeys(r.URL.RawQuery)
	if err != nil {
		s.fail(w, r, refusal(core.OpList, err))
		return
	}
	q.Private = s.Users != nil && len(q.Prefix) > 0
	release, ok := s.bodies.reserve(keysMemory)
	if !ok {
		s.fail(w, r, failed(core.OpList, core.Result{Code: core.CodeOverloaded}))
		return
	}
	defer release()
	page, result, err := rules.ListKeys(r.Context(), s.Backend, q)
	switch {
	case err != nil:
		s.fail(w, r, refusal(core.OpList, err))
	case result.Code != core.CodeOK:
		s.fail(w, r, failed(core.OpList, result))
	default:
		s.writeJSON(answerByProgress(w, keysMemory), http.StatusOK, keysOf(page))
	}
}

func keysOf(page rules.KeysPage) keysJSON {
	out := keysJSON{Keys: make([]keyJSON, len(page.Keys)), Cursor: page.Cursor}
	for i, key := range page.Keys {
		out.Keys[i] = keyOf(key)
	}
	return out
}

func keyOf(key []byte) keyJSON {
	if utf8.Valid(key) {
		return keyJSON{Key: string(key)}
	}
	return keyJSON{KeyBase64: key}
}

// parseKeys parses the query of a list of keys.
func (s *Server) parseKeys(rawQuery string) (q rules.KeysQuery, err error) {
	p := params{timeout: rules.KeysTimeout}
	err = eachParam(rawQuery, []string{"prefix", "limit", "cursor", "r", "quorum", "timeout"}, "", func(name, value string) (err error) {
		switch name {
		case "prefix":
			q.Prefix = []byte(value)
		case "cursor":
			q.Cursor = value
		case "limit":
			if q.Limit, err = strconv.Atoi(strings.TrimSpace(value)); err != nil || q.Limit < 1 {
				err = rules.Invalidf("limit is %q; it must be a number of at least 1", value)
			}
		default:
			err = s.parseParam(&p, name, value)
		}
		return err
	})
	q.Options, q.Timeout = p.options, p.timeout
	return q, err
}
