package httpapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The answer to a get with the parameter wait has an ETag. With that in If-None-Match, the next one waits until the key has
// changed. The ETag of an ordinary key has its tag in hexadecimal digits, a dot, and its context, so that the next get does
// not go back.

func parseWait(value string) (*time.Duration, error) {
	d, err := time.ParseDuration(strings.TrimSpace(value))
	if err != nil || d == 0 || contract.CheckWait(d) != nil {
		return nil, rules.Invalidf("wait is %.40q; it must be a duration such as 30s, above 0 and at most %v", value, contract.MaxWait)
	}
	return &d, nil
}

// get answers with the values of an ordinary key or a row.
func (s *Server) get(w http.ResponseWriter, r *http.Request) {
	var unchanged func(tag uint64) bool
	c, ok := s.accept(w, r, clientop.OpGet, func(c *keyRequest) (err error) {
		if c.wait != nil {
			unchanged, err = parseTag(&c.Request, r.Header)
		}
		return err
	})
	if !ok {
		return
	}
	defer c.endWait()
	result, ok := s.doWaiting(w, r, c, unchanged)
	if !ok {
		return
	}
	if c.wait != nil && (result.Code == contract.CodeOK || result.Code == contract.CodeNotFound) {
		tag := rules.TagOf(&result)
		w.Header().Set(headerETag, `"`+strconv.FormatUint(tag, 16)+"."+tokenOf(version.ContextAt(uint64(c.Key.Position()), result.Context))+`"`)
		if tag != 0 && unchanged != nil && unchanged(tag) {
			s.writeHeader(w, http.StatusNotModified)
			return
		}
	}
	s.answer(w, r, c, result)
}

// parseTag returns whether a tag is that in the header If-None-Match, or nil without it. It adds the context to q.
func parseTag(q *clientop.Request, h http.Header) (unchanged func(tag uint64) bool, err error) {
	value, err := oneHeader(h, headerIfNoneMatch)
	if err != nil || value == "" {
		return nil, err
	}
	digits, token, found := strings.Cut(strings.Trim(strings.TrimPrefix(strings.TrimSpace(value), "W/"), `"`), ".")
	tag, err := strconv.ParseUint(digits, 16, 64)
	if err != nil || !found {
		return nil, rules.Invalidf("%s is %.*q; it must be the ETag of an earlier get of this key with wait", headerIfNoneMatch, maxShownETag, value)
	}
	if token != "" {
		seen, err := rules.ParseContext(token, q.Key)
		if err != nil {
			return nil, err
		}
		q.Context, q.HasContext = q.Context.Join(seen), true
	}
	return rules.WaitWhile(tag, 0).Unchanged, nil
}

// unchanged returns whether a get waits at a version of its guarded key, or nil if it never does.
func (c condition) unchanged() func(version uint64) bool {
	if c.header != headerIfNoneMatch {
		return nil
	}
	return func(version uint64) bool { return c.matches(version) && (version != 0 || !c.any) }
}

// doWaiting is do for a get that waits while its key is unchanged, if it asks for that. unchanged may be nil. If ok is false,
// it has answered. The caller must call endWait after the answer.
func (s *Server) doWaiting(w http.ResponseWriter, r *http.Request, c *keyRequest, unchanged func(tag uint64) bool) (result clientop.Result, ok bool) {
	if c.wait == nil || unchanged == nil {
		return s.do(w, r, c), true
	}
	var err error
	c.waiter, err = s.Watches.Admit(rules.WaitingClient{Conn: r, Check: s.accessTo(r, string(c.Key.Name()))})
	if err == nil {
		result, err = c.waiter.Await(r.Context(), &c.Request, rules.Wait{For: *c.wait, Unchanged: unchanged}, func(q *clientop.Request) clientop.Result {
			return s.do(w, r, &keyRequest{Request: *q, params: c.params})
		})
	}
	if err != nil {
		s.fail(w, r, refusal(c.Op, err))
	}
	return result, err == nil
}

// endWait releases the slot and the memory of a get that has waited.
func (c *keyRequest) endWait() {
	if c.waiter != nil {
		c.waiter.Close()
	}
}

// reserveAnswer reserves the memory for the answer to a get. One that has waited uses the memory of waiters.
func (s *Server) reserveAnswer(c *keyRequest, size int64) (release func(), ok bool) {
	if c.waiter != nil {
		return func() {}, c.waiter.Shares() || c.waiter.Reserve(size)
	}
	return s.bodies.reserve(size)
}

// checkWait refuses the parameter wait for a request that cannot wait.
func (p *params) checkWait(r *http.Request) error {
	if p.wait != nil && (!isRead(r.Method) || !slices.Contains([]string{keyPrefix, rowsPrefix, guardedPrefix}, patternOf(r.URL.Path))) {
		return rules.Invalidf("wait is only allowed for gets of %s, %s and %s", keyPrefix, rowsPrefix, guardedPrefix)
	}
	return nil
}
