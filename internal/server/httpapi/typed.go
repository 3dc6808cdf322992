package httpapi

import (
	"net/http"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The paths before the keys of counters, sets and maps.
const (
	countersPrefix = "/v1/counters/"
	setsPrefix     = "/v1/sets/"
	mapsPrefix     = "/v1/maps/"
)

// mayDeclineContext reports whether a path takes ?context=false. Changes through these paths need no context, and that of
// an old set or map can be too long for a proxy or an HTTP library.
func mayDeclineContext(path string) bool {
	return slices.Contains([]string{countersPrefix, setsPrefix, mapsPrefix, ttlPrefix}, patternOf(path))
}

// getTyped answers with the content of a counter, set or map.
func (s *Server) getTyped(w http.ResponseWriter, r *http.Request, typ types.Type) {
	c, ok := s.accept(w, r, clientop.OpGet, func(c *keyRequest) error {
		c.Options.Typed = true
		return nil
	})
	if !ok {
		return
	}
	q := &c.Request
	result := s.do(w, r, c)
	var body any
	if result.Code == contract.CodeOK {
		release, ok := s.bodies.reserve(rules.DataBytes(result.Set))
		if !ok {
			s.fail(w, r, failed(q.Op, clientop.Result{Code: contract.CodeOverloaded}))
			return
		}
		defer release()
		body, result.Code = contentOf(result, typ, time.Now().UnixNano())
	}
	h := head{}
	h.result(q, &result)
	if expires := types.ExpiryAs(result.Set, time.Now().UnixNano(), typ); result.Code == contract.CodeOK && expires != 0 {
		h.time(HeaderExpires, expires)
	}
	h.setIn(w.Header())
	if result.Code != contract.CodeOK {
		s.fail(w, r, failed(q.Op, result))
		return
	}
	s.writeJSON(answerByProgress(w, rules.DataBytes(result.Set)), http.StatusOK, body)
}

// overwriteWithoutContext makes the delete of a counter, set or map remove all versions that it finds, unless it has a
// context.
func overwriteWithoutContext(c *keyRequest) error {
	c.Options.Overwrite = c.Options.Overwrite || !c.HasContext
	return nil
}

// refuseReplacing refuses a change that says what it replaces.
func refuseReplacing(c *keyRequest) error {
	if c.HasContext || c.Options.Overwrite {
		return rules.Invalidf("a change of a counter, set, map or TTL merges with all others, so it needs no context and no overwrite")
	}
	return nil
}

// update changes a counter, set or map.
func (s *Server) update(w http.ResponseWriter, r *http.Request, typ types.Type) {
	c, ok := s.accept(w, r, clientop.OpUpdate, refuseReplacing)
	if !ok {
		return
	}
	q := &c.Request
	body, release, ok := s.readValue(w, r, c)
	if !ok {
		return
	}
	defer release()
	u, err := parseUpdate(typ, body)
	if err == nil {
		q.Update = &u
		err = s.Limits.Check(q)
	}
	if err == nil && c.window != 0 {
		err = rules.SetHit(q, u.Changes[0].Number, c.window)
	}
	if err != nil {
		s.fail(w, r, refusal(q.Op, err))
		return
	}
	c.beginTTL()
	result := s.do(w, r, c)
	h := head{}
	h.result(q, &result)
	h.setIn(w.Header())
	if result.Code != contract.CodeOK {
		s.fail(w, r, failed(q.Op, result))
		return
	}
	if c.window != 0 {
		s.writeJSON(w, http.StatusOK, counterJSON{Value: result.Number, TTL: max(1, result.WindowLeft.Milliseconds())})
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
		return counterJSON{Value: n}
	}
	return struct{}{}
}
