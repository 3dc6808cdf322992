package httpapi

import (
	"cmp"
	"net/http"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// ttlPrefix is the path before a key whose expiry is read or changed.
const ttlPrefix = "/v1/ttl/"

// ttlJSON says when a key expires. It is empty if the key never does.
type ttlJSON struct {
	Expires string `json:"expires,omitempty"` // in RFC 3339 format
	TTL     int64  `json:"ttl_ms,omitempty"`  // the milliseconds until then, at least 1
}

// getTTL answers with the expiry of a key.
func (s *Server) getTTL(w http.ResponseWriter, r *http.Request) {
	c := &keyRequest{Op: clientop.OpGet}
	database, err := s.parseTTLRequest(c, r)
	rules.ReadExpiry(&c.Request, database)
	if e, ok := s.doTTL(w, r, c, err); ok {
		body := ttlJSON{Expires: timeText(e.At)}
		if e.At != 0 {
			body.TTL = max(1, e.Left.Milliseconds())
		}
		s.writeJSON(w, http.StatusOK, body)
	}
}

// setTTL sets the expiry of a key for a PUT, and removes it for a DELETE.
func (s *Server) setTTL(w http.ResponseWriter, r *http.Request) {
	c := &keyRequest{Op: clientop.OpUpdate}
	database, err := s.parseTTLRequest(c, r)
	if err == nil && database.IsOrdinary() {
		err = c.parseAttemptHeaders(r)
	}
	err = cmp.Or(err, refuseReplacing(c), rules.SetExpiry(&c.Request, database, c.lifetime, time.Now()))
	if _, ok := s.doTTL(w, r, c, err); ok {
		s.writeHeader(w, http.StatusNoContent)
	}
}

// parseTTLRequest parses a request for an expiry, and returns its database. That is 0 for an ordinary key.
func (s *Server) parseTTLRequest(c *keyRequest, r *http.Request) (database kvstore.Database, err error) {
	if r.URL.Query().Has("db") {
		c.Guarded = new(clientop.Guarded)
		err = cmp.Or(s.parseGuarded(c, r), refuseTTLConditions(r.Header))
		database = c.Guarded.Database
	} else {
		c.params, err = s.parse(&c.Request, r)
	}
	switch given := c.lifetime != (contract.Lifetime{}); {
	case err != nil:
	case r.Method == http.MethodPut && (!given || r.ContentLength != 0):
		err = rules.Invalidf("the query must say when the key expires, as in ?ttl=30m or ?expires=2030-01-31T10:00:00Z, and the body must be empty")
	case r.Method != http.MethodPut && given:
		err = rules.Invalidf("ttl and expires are only allowed for PUT %s{key}", ttlPrefix)
	}
	return database, err
}

// refuseTTLConditions refuses the conditions of guarded keys, which a client could take for applied.
func refuseTTLConditions(h http.Header) error {
	if len(h[headerIfMatch])+len(h[headerIfNoneMatch]) > 0 {
		return rules.Invalidf("%s{key} has no conditions; to renew a value that you have read, put it again with %s", ttlPrefix, headerIfMatch)
	}
	return nil
}

// doTTL checks and executes a request for an expiry. refused is the error of its parser, or nil. If ok is false, doTTL has
// answered.
func (s *Server) doTTL(w http.ResponseWriter, r *http.Request, c *keyRequest, refused error) (e rules.Expiry, ok bool) {
	if err := cmp.Or(refused, s.Limits.Check(&c.Request)); err != nil {
		s.fail(w, r, refusal(c.Op, err))
		return e, false
	}
	result := s.do(w, r, c)
	if e = rules.ExpiryOf(c.Op, &result, time.Now()); result.Code == contract.CodeOK && !e.Exists {
		result.Code, result.Outcome = contract.CodeNotFound, clientop.NotWritten
	}
	if !c.Op.IsGuarded() {
		h := head{}
		h.result(&c.Request, &result)
		h.setIn(w.Header())
	}
	if result.Code != contract.CodeOK {
		s.fail(w, r, failed(c.Op, result))
	}
	return e, result.Code == contract.CodeOK
}
