package server

import (
	"cmp"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/rules"
	"github.com/dynamo-kv/dynamo/internal/types"
)

// The paths before the keys of counters, sets and maps.
const (
	countersPrefix = "/v1/counters/"
	setsPrefix     = "/v1/sets/"
	mapsPrefix     = "/v1/maps/"
)

// typed returns the handler of requests for counters, sets or maps. The type of a counter is types.Value.
func (s *Server) typed(typ types.Type) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case isRead(r.Method):
			s.getTyped(w, r, typ)
		case r.Method == http.MethodPost:
			s.update(w, r, typ)
		case r.Method == http.MethodDelete:
			s.deleteTyped(w, r)
		default:
			s.notAllowed(w, r, "GET, HEAD, POST, DELETE")
		}
	}
}

// getTyped answers with the content of a counter, set or map.
func (s *Server) getTyped(w http.ResponseWriter, r *http.Request, typ types.Type) {
	q := &core.Request{Op: core.OpGet}
	p, err := s.parse(q, r)
	if err == nil {
		err = s.limits.Check(q)
	}
	if err != nil {
		s.fail(w, r, refusal(q.Op, err))
		return
	}
	q.Options.Typed = true
	result := s.do(w, r, q, cmp.Or(p.timeout, s.limits.DefaultTimeout(q)))
	var body any
	if result.Code == core.CodeOK {
		release, ok := s.bodies.reserve(bytesOf(result.Set))
		if !ok {
			s.fail(w, r, failed(q.Op, core.Result{Code: core.CodeOverloaded}))
			return
		}
		defer release()
		body, result.Code = contentOf(result, typ, time.Now().UnixNano())
	}
	h := head{}
	h.result(q, &result)
	if ends := types.Ends(result.Set, time.Now().UnixNano()); result.Code == core.CodeOK && ends != 0 {
		h.time(HeaderExpires, ends)
	}
	h.setIn(w.Header())
	if result.Code != core.CodeOK {
		s.fail(w, r, failed(q.Op, result))
		return
	}
	s.writeJSON(answerByProgress(w, bytesOf(result.Set)), http.StatusOK, body)
}

// deleteTyped deletes a key, whatever its type is. Without a context it deletes all versions that it finds.
func (s *Server) deleteTyped(w http.ResponseWriter, r *http.Request) {
	q := &core.Request{Op: core.OpDelete}
	p, err := s.parse(q, r)
	if err == nil {
		q.Options.Overwrite = q.Options.Overwrite || !q.HasContext
		err = s.limits.Check(q)
	}
	if err != nil {
		s.fail(w, r, refusal(q.Op, err))
		return
	}
	s.answer(w, r, q, s.do(w, r, q, cmp.Or(p.timeout, s.limits.DefaultTimeout(q))))
}

// update changes a counter, set or map.
func (s *Server) update(w http.ResponseWriter, r *http.Request, typ types.Type) {
	q := &core.Request{Op: core.OpUpdate}
	p, err := s.parse(q, r)
	switch {
	case err != nil:
	case !s.allowsOrigin(r) && http.NewCrossOriginProtection().Check(r) != nil:
		err = rules.Invalidf("web pages must not change keys, unless the setting cors-origins names their origin")
	case q.HasContext || q.Options.Overwrite:
		err = rules.Invalidf("a change of a counter, set or map merges with all others, so it needs no context and no overwrite")
	case q.Options.Expires != 0:
		err = rules.Invalidf("ttl and expires are only allowed for PUT %s{key}", keyPrefix)
	default:
		err = s.limits.Check(q)
	}
	if err != nil {
		s.fail(w, r, refusal(q.Op, err))
		return
	}
	body, release, ok := s.readValue(w, r, q)
	if !ok {
		return
	}
	defer release()
	u, err := parseUpdate(typ, body)
	if err == nil {
		q.Update = &u
		err = s.limits.Check(q)
	}
	if err != nil {
		s.fail(w, r, refusal(q.Op, err))
		return
	}
	result := s.do(w, r, q, cmp.Or(p.timeout, s.limits.DefaultTimeout(q)))
	h := head{}
	h.result(q, &result)
	h.setIn(w.Header())
	if result.Code != core.CodeOK {
		s.fail(w, r, failed(q.Op, result))
		return
	}
	s.writeJSON(w, http.StatusOK, numberOf(&u, result.Number))
}

// numberOf returns the answer to an update: the new number if that is all that has changed, or how many members or
// fields were created or removed. Of other updates it says nothing.
func numberOf(u *types.Update, n int64) any {
	switch {
	case !u.Counts():
		return struct {
			Changed int64 `json:"changed"`
		}{n}
	case len(u.Changes) == 1:
		return counterJSON{n}
	}
	return struct{}{}
}
