package httpapi

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// rowsPrefix is the path before the name of a collection.
const rowsPrefix = "/v1/rows/"

// rangePrefix is the same for ranges alone. A generated client has one type for the answers of a route.
const rangePrefix = "/v1/range/"

// sortKeyJSON is the sort key of a row.
type sortKeyJSON struct {
	Row       string `json:"row,omitempty"`
	RowBase64 []byte `json:"row_base64,omitempty"` // instead of row, if the sort key is not UTF-8
}

func sortKeyOf(key kvstore.Key) sortKeyJSON {
	if !key.IsRow() {
		return sortKeyJSON{}
	}
	k := keyOf(key.SortKey())
	return sortKeyJSON{k.Key, k.KeyBase64}
}

// rowJSON is a row in a range or a watch.
type rowJSON struct {
	sortKeyJSON
	Type    string         `json:"type,omitempty"`   // set or map; absent for values and counters
	Values  []rowValueJSON `json:"values,omitempty"` // the siblings
	Context string         `json:"context,omitempty"`
	partsJSON
	Expires string `json:"expires,omitempty"` // of the row; of siblings the newest one counts
	Omitted bool   `json:"omitted,omitempty"` // the content has more than 2 MiB
	Deleted bool   `json:"deleted,omitempty"` // or expired; only in a watch
}

// rowValueJSON is a sibling of a row, as a get of several has them.
type rowValueJSON struct {
	Data      []byte `json:"data"`
	Timestamp string `json:"timestamp"`
	Expires   string `json:"expires,omitempty"`
}

// rowsJSON is a page of rows.
type rowsJSON struct {
	Rows    []rowJSON `json:"rows"`
	Cursor  string    `json:"cursor,omitempty"`  // absent at the end
	Skipped int       `json:"skipped,omitempty"` // deleted and expired rows that were read
}

func rowOf(r *rules.Row) rowJSON {
	out := rowJSON{
		sortKeyJSON: sortKeyOf(r.Key), Context: tokenOf(r.ContextAt(r.Key.Position())), partsJSON: partsOf(&r.Content),
		Expires: timeText(r.Expires), Omitted: r.Omitted, Deleted: r.Type == types.None,
	}
	if r.Type == types.Set || r.Type == types.Map {
		out.Type = r.Type.String()
	}
	for _, v := range r.Values {
		if v.Data == nil {
			v.Data = []byte{} // or it would be null
		}
		out.Values = append(out.Values, rowValueJSON{v.Data, timeText(v.Timestamp), timeText(v.Expires)})
	}
	return out
}

// parseKeyOrRow returns the key in the path of a request. With the parameter row, that is the name of a collection.
func (s *Server) parseKeyOrRow(r *http.Request) (kvstore.Key, error) {
	path := r.URL.EscapedPath()
	pattern := patternOf(path)
	if pattern != rowsPrefix && (pattern == keyPrefix || r.URL.RawQuery == "" || !r.URL.Query().Has("row")) {
		return parseKey(path)
	}
	if !r.URL.Query().Has("row") {
		return kvstore.Key{}, rules.Invalidf("the query must have the percent-encoded sort key, as in %s{collection}?row=2026-12-26", rowsPrefix)
	}
	key, err := s.Limits.RowOf(collectionIn(r), []byte(r.URL.Query().Get("row")))
	return key, asInvalid(err)
}

// collectionIn returns the name of the collection in the path of a request.
func collectionIn(r *http.Request) string {
	return strings.TrimPrefix(r.URL.Path, patternOf(r.URL.Path))
}

// asInvalid reports a name that is too long as an invalid request, like a key. The status 413 is for bodies.
func asInvalid(err error) error {
	if refused, ok := errors.AsType[*rules.Refused](err); ok && refused.Code == contract.CodeTooLarge {
		return rules.Invalidf("%v", err)
	}
	return err
}

// getRows answers with one row, or with a page of a range.
func (s *Server) getRows(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("row") {
		s.get(w, r)
		return
	}
	s.getRange(w, r)
}

// getRange answers with a page of a range.
func (s *Server) getRange(w http.ResponseWriter, r *http.Request) {
	var page rules.RowsPage
	var result clientop.Result
	q, err := s.parseRange(r)
	if err == nil {
		page, result, err = rules.ReadRange(r.Context(), s.Backend, s.Limits, q)
	}
	if err != nil {
		s.fail(w, r, refusal(clientop.OpRange, asInvalid(err)))
		return
	}
	release, ok := s.bodies.reserve(int64(page.Bytes))
	if ok {
		defer release()
	} else {
		result.Code = contract.CodeOverloaded
	}
	if result.Code != contract.CodeOK {
		s.fail(w, r, failed(clientop.OpRange, result))
		return
	}
	out := rowsJSON{Rows: make([]rowJSON, len(page.Rows)), Cursor: page.Cursor, Skipped: page.Skipped}
	for i := range page.Rows {
		out.Rows[i] = rowOf(&page.Rows[i])
	}
	w.Header().Set(HeaderQuorum, string(appendQuorumMet(nil, clientop.OpGet, &result)))
	s.writeJSON(answerByProgress(w, int64(page.Bytes)), http.StatusOK, out)
}

func (s *Server) parseRange(r *http.Request) (rules.RangeQuery, error) {
	names := pageParams(clientop.OpRange, "from", "to", "prefix", "reverse", "limit", "cursor")
	if patternOf(r.URL.Path) == rowsPrefix {
		names = append([]string{"row"}, names...) // for the error about an unknown parameter
	}
	return s.parseRangeWith(r, names)
}

// parseRangeWith returns the range of a request that may have the parameters with these names.
func (s *Server) parseRangeWith(r *http.Request, names []string) (q rules.RangeQuery, err error) {
	var p params
	err = eachParam(r.URL.RawQuery, names, "", func(name, value string) (err error) {
		switch name {
		case "from":
			q.From = []byte(value)
		case "to":
			q.To = []byte(value)
		case "prefix":
			q.Prefix = []byte(value)
		case "reverse":
			q.Reverse, err = parseFlag(name, value)
		case "cursor":
			q.Cursor = value
		case "limit":
			q.Limit, err = parseLimit(value)
		default:
			err = s.parseParam(&p, name, value)
		}
		return err
	})
	if err == nil && r.Header.Get(HeaderSeen) != "" {
		err = rules.Invalidf("the %s header is only allowed for a single row; use quorum=strict to see all acknowledged rows", HeaderSeen)
	}
	q.Collection, q.Options, q.Timeout = collectionIn(r), p.options, p.timeout
	return q, err
}

func parseLimit(value string) (int, error) {
	n, err := strconv.Atoi(strings.TrimSpace(value))
	if err != nil || n < 1 {
		return 0, rules.Invalidf("limit is %q; it must be a number of at least 1", value)
	}
	return n, nil
}
