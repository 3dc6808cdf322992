package httpapi

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

const (
	// guardedPath is the path of the list of guarded keys, and guardedPrefix the path before such a key.
	guardedPath   = "/v1/guarded"
	guardedPrefix = guardedPath + "/"

	headerETag = "ETag"
)

// getGuarded answers with the value of a guarded key.
func (s *Server) getGuarded(w http.ResponseWriter, r *http.Request) {
	c, cond, ok := s.acceptGuarded(w, r, clientop.OpGuardedGet)
	if !ok {
		return
	}
	defer c.endWait()
	result, ok := s.doWaiting(w, r, c, cond.unchanged())
	if !ok {
		return
	}
	result = rules.AsValue(&c.Request, result)
	if c.wait != nil && result.Code == contract.CodeNotFound {
		setETag(w, 0)
	}
	if result.Code != contract.CodeOK {
		s.fail(w, r, failed(c.Op, result))
		return
	}
	v := result.Guarded
	setETag(w, v.Version)
	if v.Expires != 0 {
		w.Header().Set(HeaderExpires, string(appendTime(nil, v.Expires)))
	}
	switch {
	case cond.header == headerIfNoneMatch && cond.matches(v.Version):
		s.writeHeader(w, http.StatusNotModified)
	case cond.header == headerIfMatch && !cond.matches(v.Version):
		s.fail(w, r, failed(c.Op, clientop.Result{Code: contract.CodeConditionFailed, Guarded: v}))
	default:
		s.sendGuarded(w, r, c, v.Data)
	}
}

// sendGuarded sends the value of a guarded key, if there is memory for it.
func (s *Server) sendGuarded(w http.ResponseWriter, r *http.Request, c *keyRequest, data []byte) {
	release, ok := s.reserveAnswer(c, int64(len(data)))
	if !ok {
		s.fail(w, r, failed(clientop.OpGuardedGet, clientop.Result{Code: contract.CodeOverloaded}))
		return
	}
	defer release()
	s.sendValue(answerByProgress(w, int64(len(data))), r, data)
}

// putGuarded stores the value of a guarded key, if the condition holds.
func (s *Server) putGuarded(w http.ResponseWriter, r *http.Request) {
	c, cond, ok := s.acceptGuarded(w, r, clientop.OpGuardedWrite)
	if !ok {
		return
	}
	value, release, ok := s.readValue(w, r, c)
	if !ok {
		return
	}
	defer release()
	// A ttl begins after the body, which can take longer than a short one.
	if err := cmp.Or(rules.SetGuardedValue(&c.Guarded.Write, value, c.lifetime, time.Now()), s.Limits.Check(&c.Request)); err != nil {
		s.fail(w, r, refusal(c.Op, err))
		return
	}
	s.writeGuarded(w, r, c, cond)
}

// addGuarded adds to the integer in a guarded key, and answers with the sum.
func (s *Server) addGuarded(w http.ResponseWriter, r *http.Request) {
	c, _, ok := s.acceptGuarded(w, r, clientop.OpGuardedWrite)
	if !ok {
		return
	}
	body, release, ok := s.readValue(w, r, c)
	if !ok {
		return
	}
	defer release()
	u, err := parseUpdate(types.Value, body)
	if err == nil {
		err = rules.SetGuardedAdd(&c.Request, u.Changes[0].Number, c.lifetime, time.Now())
	}
	if err != nil {
		s.fail(w, r, refusal(c.Op, err))
		return
	}
	result := s.do(w, r, c)
	if result.Code != contract.CodeOK {
		s.fail(w, r, failed(c.Op, result))
		return
	}
	s.writeJSON(w, http.StatusOK, counterJSON{Value: result.Number})
}

// deleteGuarded deletes a guarded key, if the condition holds.
func (s *Server) deleteGuarded(w http.ResponseWriter, r *http.Request) {
	if c, cond, ok := s.acceptGuarded(w, r, clientop.OpGuardedWrite); ok && s.hasNoBody(w, r) {
		s.writeGuarded(w, r, c, cond)
	}
}

// writeGuarded executes a write, and answers with its version or with the present one.
func (s *Server) writeGuarded(w http.ResponseWriter, r *http.Request, c *keyRequest, cond condition) {
	result := rules.AsValue(&c.Request, s.do(w, r, c))
	for result.Code == contract.CodeConditionFailed {
		next := cond.retry(c.Guarded, result.Guarded.Version)
		if next == nil {
			break
		}
		c = &keyRequest{Op: c.Op, Key: c.Key, Guarded: next, params: c.params}
		result = s.do(w, r, c)
	}
	if result.Code == contract.CodeOK || result.Code == contract.CodeConditionFailed && result.Guarded.Exists() {
		setETag(w, result.Guarded.Version)
	}
	if result.Code != contract.CodeOK {
		s.fail(w, r, failed(c.Op, result))
		return
	}
	s.writeHeader(w, http.StatusNoContent)
}

func setETag(w http.ResponseWriter, version uint64) {
	w.Header().Set(headerETag, `"`+strconv.FormatUint(version, 10)+`"`)
}

// acceptGuarded is accept for a guarded key. The condition of a write is also in its request.
func (s *Server) acceptGuarded(w http.ResponseWriter, r *http.Request, op clientop.Op) (c *keyRequest, cond condition, ok bool) {
	c = &keyRequest{Op: op, Guarded: &clientop.Guarded{Database: kvstore.DefaultDatabase}}
	err := s.parseGuarded(c, r)
	if err == nil {
		cond, err = parseCondition(r.Header)
	}
	if err == nil && op.IsWrite() {
		c.Guarded.Write, err = cond.write()
	}
	if err != nil {
		s.fail(w, r, refusal(op, err))
		return c, cond, false
	}
	return c, cond, !op.IsWrite() || s.acceptOnce(w, r)
}

// parseGuarded parses everything except the condition and the body.
func (s *Server) parseGuarded(c *keyRequest, r *http.Request) (err error) {
	if c.Key, err = parseKey(r.URL.EscapedPath()); err != nil {
		return err
	}
	storesValue := r.Method == http.MethodPut || r.Method == http.MethodPost
	names := []string{"db", "timeout", "ttl", "expires", "wait"}
	err = eachGuardedParam(r, names, func(name, value string) (err error) {
		switch {
		case name == "db":
			c.Guarded.Database, err = parseDatabase(name, value)
		case name != "timeout" && name != "wait" && !storesValue:
			err = rules.Invalidf("ttl and expires are only allowed for puts and increments")
		default:
			err = cmp.Or(s.parseParam(&c.params, name, value), c.checkWait(r))
		}
		return err
	})
	if storesValue && r.ContentLength > int64(s.Limits.MaxValueBytes) {
		err = cmp.Or(err, s.Limits.TooLarge())
	}
	return cmp.Or(err, refuseOrdinaryHeaders(r.Header))
}

// eachGuardedParam is eachParam for a request for guarded keys. It says why the parameters of ordinary keys are refused.
func eachGuardedParam(r *http.Request, names []string, f func(name, value string) error) error {
	given := r.URL.Query()
	for _, name := range clientop.Flags.AppendFlags([]string{"r", "w", "quorum", "repair"}) {
		if given.Has(name) {
			return rules.Invalidf("%s does not apply to guarded keys; a majority of the owners decides each request, and there are no siblings", name)
		}
	}
	return eachParam(r.URL.RawQuery, names, "", f)
}

func parseDatabase(name, value string) (kvstore.Database, error) {
	n, err := strconv.ParseUint(strings.TrimSpace(value), 10, 64)
	if err != nil {
		return 0, rules.Invalidf("%s is %q; it must be a number between 0 and 15", name, value)
	}
	return rules.DatabaseOf(n)
}

// refuseOrdinaryHeaders refuses headers that would change the meaning of a request for a guarded key.
func refuseOrdinaryHeaders(h http.Header) error {
	for _, name := range [...]string{HeaderContext, HeaderSeen, "If-Unmodified-Since"} {
		if strings.Join(h[name], "") != "" {
			return rules.Invalidf("the %s header does not apply to guarded keys; use %s with the ETag that you have read", name, headerIfMatch)
		}
	}
	if _, given := h[HeaderIdempotencyKey]; given {
		return rules.Invalidf("the %s header does not apply to guarded keys; if the outcome of a write is unknown, read the key", HeaderIdempotencyKey)
	}
	return refuseRange(h)
}

// guardedKeys answers with a page of the guarded keys that exist in a database.
func (s *Server) guardedKeys(w http.ResponseWriter, r *http.Request) {
	q := rules.KeysQuery{Database: kvstore.DefaultDatabase, Timeout: rules.KeysTimeout}
	err := eachGuardedParam(r, []string{"db", "prefix", "limit", "cursor", "values", "timeout"}, func(name, value string) error {
		return s.parseKeysParam(&q, name, value)
	})
	s.sendKeys(w, r, q, err)
}
