package httpapi

import (
	"cmp"
	"net/http"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/sizes"
)

// maxSizeReports limits the requests for sizes that run at the same time. Further ones are refused.
const maxSizeReports = 4

// sizesQuery is the query of a request for sizes.
type sizesQuery struct {
	sizes.Query
	all    bool
	cursor sizes.Cursor
}

// sizes answers with the sizes of the keys by prefix: an estimate, or with ?all=true a page of exact figures.
func (s *Server) sizes(w http.ResponseWriter, r *http.Request) {
	q, err := s.parseSizes(r.URL.RawQuery)
	if err != nil {
		s.fail(w, r, refusal(clientop.OpList, err))
		return
	}
	report, result := s.readSizes(r, q)
	if result.Code != contract.CodeOK {
		s.fail(w, r, failed(clientop.OpList, result))
		return
	}
	s.writeJSON(w, http.StatusOK, report)
}

func (s *Server) readSizes(r *http.Request, q sizesQuery) (sizes.Report, clientop.Result) {
	if !s.sizeReports.TryAcquire(1) {
		return sizes.Report{}, clientop.Result{Code: contract.CodeOverloaded}
	}
	defer s.sizeReports.Release(1)
	if q.all {
		q.Timeout = cmp.Or(q.Timeout, rules.KeysTimeout)
		return sizes.Page(r.Context(), s.Backend, q.Query, q.cursor)
	}
	q.Timeout = cmp.Or(q.Timeout, sizes.SampleTimeout)
	// The console takes a sample beside its table of the busiest clients, in which the operator would otherwise stand first.
	return sizes.Sample(r.Context(), cmp.Or(s.Uncounted, s.Backend), q.Query)
}

func (s *Server) parseSizes(rawQuery string) (q sizesQuery, err error) {
	list := rules.KeysQuery{Limit: sizes.DefaultLimit}
	err = eachParam(rawQuery, []string{"prefix", "limit", "all", "cursor", "r", "quorum", "timeout"}, "", func(name, value string) (err error) {
		if name == "all" {
			q.all, err = parseFlag(name, value)
			return err
		}
		return s.parseKeysParam(&list, name, value)
	})
	q.Query = sizes.Query{Prefix: list.Prefix, Limit: min(list.Limit, sizes.MaxLimit), Options: list.Options, Timeout: list.Timeout}
	switch {
	case err != nil:
	case len(q.Prefix) > id.MaxKeyBytes:
		err = rules.Invalidf("the prefix has %d bytes; a key has at most %d", len(q.Prefix), id.MaxKeyBytes)
	case list.Cursor != "" && !q.all:
		err = rules.Invalidf("a sample has no cursor; add all=true")
	case list.Cursor != "":
		q.cursor, err = sizes.ParseCursor(list.Cursor)
	}
	return q, err
}
