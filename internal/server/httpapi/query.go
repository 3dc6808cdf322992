package httpapi

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The headers of the HTTP API.
const (
	HeaderContext        = "Dynamo-Context"
	HeaderSeen           = "Dynamo-Seen"
	HeaderConfirmDeletes = "Dynamo-Confirm-Deletes"
	HeaderIdempotencyKey = "Idempotency-Key"
	HeaderTimestamp      = "Dynamo-Timestamp"
	HeaderExpires        = "Dynamo-Expires"
	HeaderAcknowledged   = "Dynamo-Acknowledged"
	HeaderRequired       = "Dynamo-Required"
	HeaderQuorum         = "Dynamo-Quorum"
)

// keyPrefix is the path before a key.
const keyPrefix = "/v1/kv/"

// parseKey returns the key of an escaped path. It changes no bytes: a '+' stays a '+', and
// dots and slashes are not cleaned. The HTTP API reports every fault of a key as an invalid
// request, also its length.
func parseKey(escapedPath string) (kvstore.Key, error) {
	unescaped, err := url.PathUnescape(strings.TrimPrefix(escapedPath, patternOf(escapedPath)))
	if err != nil {
		return kvstore.Key{}, rules.Invalidf("the key in the path is not percent-encoded: %v; write each byte that is not a letter, "+
			"digit or one of - . _ ~ as %%XX", err)
	}
	key, err := rules.KeyOf(unescaped)
	if err != nil {
		return key, rules.Invalidf("%v", err)
	}
	return key, nil
}

// params has the values of a parsed query.
type params struct {
	options  clientop.Options
	timeout  time.Duration // 0: not set
	lifetime contract.Lifetime
	wait     *time.Duration // nil: not set
	window   time.Duration  // 0: not set

	declinesContext bool // the answer must not have the header Dynamo-Context
}

// usualParams is enough for the names of the parameters of a request, so that their list needs no allocation.
const usualParams = 16

// parseQuery parses the query of a request for a key or a row.
func (s *Server) parseQuery(r *http.Request, isRow bool) (p params, err error) {
	rawQuery := r.URL.RawQuery
	if rawQuery == "" {
		return p, nil
	}
	names := append(make([]string, 0, usualParams), "r", "w", "timeout", "quorum", "repair")
	names = append(clientop.Flags.AppendFlags(names), "ttl", "expires", "wait")
	if mayDeclineContext(r.URL.Path) {
		names = append(names, "context")
	}
	if strings.HasPrefix(r.URL.Path, countersPrefix) {
		names = append(names, "window")
	}
	if isRow {
		names = append(names, "row")
	}
	err = eachParam(rawQuery, names, "", func(name, value string) error { return s.parseParam(&p, name, value) })
	return p, cmp.Or(err, p.checkWait(r), p.checkWindow(r))
}

// checkWindow refuses a window unless the request adds to a counter.
func (p *params) checkWindow(r *http.Request) error {
	if p.window != 0 && r.Method != http.MethodPost {
		return rules.Invalidf("window is only allowed for POST %s{key}", countersPrefix)
	}
	return nil
}

// eachParam calls f for each parameter of a query, in the order of names. Only the one named repeatable may occur
// several times. An unknown parameter is an error, because ignoring a misspelled one could change the meaning of a
// write.
func eachParam(rawQuery string, names []string, repeatable string, f func(name, value string) error) error {
	values, err := url.ParseQuery(rawQuery)
	if err != nil {
		return rules.Invalidf("the query is malformed: %v", err)
	}
	for _, name := range names {
		given := values[name]
		delete(values, name)
		if len(given) > 1 && name != repeatable {
			return rules.Invalidf("the query parameter %s occurs %d times; use it once", name, len(given))
		}
		for _, value := range given {
			if err := f(name, value); err != nil {
				return err
			}
		}
	}
	for name := range values { // any of them may be reported
		last := len(names) - 1
		allowed := names[last]
		if last > 0 {
			allowed = strings.Join(names[:last], ", ") + " or " + allowed
		}
		return rules.Invalidf("the query parameter %q is unknown; it must be %s", name, allowed)
	}
	return nil
}

func (s *Server) parseParam(p *params, name, value string) (err error) {
	switch name {
	case "r":
		p.options.R, err = s.parseReplicas(name, value)
	case "w":
		p.options.W, err = s.parseReplicas(name, value)
	case "timeout":
		p.timeout, err = parseTimeout(value)
	case "quorum":
		p.options.Quorum, err = parseQuorum(value)
	case "repair":
		p.options.Repair, err = parseRepair(value)
	case "ttl":
		p.lifetime.TTL, err = parseTTL(value)
	case "expires":
		p.lifetime.Expires, err = parseExpires(value)
	case "window":
		p.window, err = parseWindow(value)
	case "wait":
		p.wait, err = parseWait(value)
	case "context":
		var wanted bool
		wanted, err = parseFlag(name, value)
		p.declinesContext = !wanted
	default:
		if flag := p.options.FlagNamed(name); flag != nil {
			*flag, err = parseFlag(name, value)
		}
	}
	return err
}

func (s *Server) parseReplicas(name, value string) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil {
		return 0, rules.Invalidf("%s is %q; it must be a number between 1 and %d", name, value, s.Limits.Replicas())
	}
	return n, s.Limits.CheckReplicas(name, n)
}

func parseTimeout(value string) (time.Duration, error) {
	d, err := time.ParseDuration(value)
	if err != nil {
		return 0, rules.Invalidf("the timeout is %q; it must be a duration such as 500ms or 2s, between %v and %v", value, rules.MinTimeout, rules.MaxTimeout)
	}
	return d, rules.CheckTimeout(d)
}

func parseWindow(value string) (time.Duration, error) {
	d, ok := contract.ParseTTL(strings.TrimSpace(value))
	if !ok {
		return 0, rules.Invalidf("the window is %q; it must be a duration with a unit, such as 90s or 1h, at least 1ms and at most 100 years", value)
	}
	return d, nil
}

func parseQuorum(value string) (clientop.Quorum, error) {
	switch value {
	case "strict":
		return clientop.QuorumStrict, nil
	case "sloppy":
		return clientop.QuorumSloppy, nil
	case "local":
		return clientop.QuorumLocal, nil
	case "each":
		return clientop.QuorumEach, nil
	}
	return 0, rules.Invalidf("quorum is %q; it must be sloppy, local, each or strict", value)
}

func parseRepair(value string) (clientop.Repair, error) {
	switch value {
	case "background":
		return clientop.RepairBackground, nil
	case "blocking":
		return clientop.RepairBlocking, nil
	}
	return 0, rules.Invalidf("repair is %q; it must be background or blocking", value)
}

// parseFlag parses a parameter that is true or false. Alone it means true, as in ?overwrite.
func parseFlag(name, value string) (bool, error) {
	if value == "" {
		return true, nil
	}
	b, err := strconv.ParseBool(value)
	if err != nil {
		return false, rules.Invalidf("%s is %q; it must be true or false", name, value)
	}
	return b, nil
}

// parseHeaders adds the values of the request's headers to q.
func parseHeaders(q *clientop.Request, h http.Header) error {
	if q.Op == clientop.OpGet {
		return parseContextHeader(q, h, HeaderSeen)
	}
	if err := parseContextHeader(q, h, HeaderContext); err != nil {
		return err
	}
	if _, given := h[HeaderSeen]; given {
		return rules.Invalidf("the %s header is only allowed for reads; use %s to say which versions the write replaces", HeaderSeen, HeaderContext)
	}
	if err := refuseConditions(h); err != nil {
		return err
	}
	if _, given := h[HeaderIdempotencyKey]; !given {
		return nil
	}
	key, err := oneHeader(h, HeaderIdempotencyKey)
	if err != nil {
		return err
	}
	q.Options.WriteID, err = rules.WriteIDFrom(key)
	q.Options.Repeat = clientop.RepeatNamed
	return err
}

// parseContextHeader adds the context in a header to q. A client without a context may send an empty one.
func parseContextHeader(q *clientop.Request, h http.Header, name string) error {
	token, err := oneHeader(h, name)
	if err != nil || token == "" {
		return err
	}
	return rules.SetToken(q, token)
}

// refuseConditions refuses headers that would change the meaning of a write and are not
// supported.
func refuseConditions(h http.Header) error {
	for _, name := range [...]string{headerIfMatch, headerIfNoneMatch, "If-Unmodified-Since"} {
		if _, given := h[name]; given {
			return rules.Invalidf("the %s header is not supported, because writes are not serialized; "+
				"use %s to say which versions the write replaces, or a guarded key at %s{key}", name, HeaderContext, guardedPrefix)
		}
	}
	return refuseRange(h)
}

// refuseRange refuses the write of a part of a value.
func refuseRange(h http.Header) error {
	if _, given := h["Content-Range"]; given {
		return rules.Invalidf("the Content-Range header is not supported; a write must have the whole value")
	}
	return nil
}

// oneHeader returns the value of a header, or nothing if there is none. Several values are
// an error.
func oneHeader(h http.Header, name string) (string, error) {
	values := h[name]
	if len(values) > 1 {
		return "", rules.Invalidf("the %s header occurs %d times; send it once", name, len(values))
	}
	if len(values) == 0 {
		return "", nil
	}
	return values[0], nil
}
