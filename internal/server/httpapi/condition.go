package httpapi

import (
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// The headers with conditions.
const (
	headerIfMatch     = "If-Match"
	headerIfNoneMatch = "If-None-Match"
)

const (
	// maxShownETag limits the characters of an invalid ETag in an error.
	maxShownETag = 64

	// maxETags limits the tags in a condition, because a write may be tried with each of them.
	maxETags = 100

	// noVersion is a version that no key reaches. It stands for each tag that this server has not made.
	noVersion = math.MaxInt64
)

// condition is the condition of a request for a guarded key.
type condition struct {
	header   string   // that has it; empty: there is none
	any      bool     // its value is *
	versions []uint64 // of its tags
}

// matches reports whether the header names a version.
func (c condition) matches(version uint64) bool { return c.any || slices.Contains(c.versions, version) }

// parseCondition returns the condition in the headers of a request. An empty header is an error, because a script with an
// empty variable would otherwise write without its condition.
func parseCondition(h http.Header) (c condition, err error) {
	switch match, noneMatch := len(h[headerIfMatch]) > 0, len(h[headerIfNoneMatch]) > 0; {
	case match && noneMatch:
		return c, rules.Invalidf("the request has %s and %s; use one of them", headerIfMatch, headerIfNoneMatch)
	case match:
		c.header = headerIfMatch
	case noneMatch:
		c.header = headerIfNoneMatch
	default:
		return c, nil
	}
	value := strings.Join(h[c.header], ",")
	if c.any = strings.TrimPrefix(strings.TrimSpace(value), "W/") == "*"; c.any {
		return c, nil
	}
	if c.versions = parseETags(value); len(c.versions) == 0 || len(c.versions) > maxETags {
		return c, rules.Invalidf(`%s is %.*q; it must be *, or up to %d versions as the ETag header has them, such as "42", "43"`,
			c.header, maxShownETag, value, maxETags)
	}
	return c, nil
}

// parseETags returns the versions in a list of tags (RFC 9110, 8.8.3), or nil if it is malformed. It also accepts a version
// without quotes, as people type it, and a weak tag, which a proxy that compresses makes of it.
func parseETags(list string) (versions []uint64) {
	for len(versions) <= maxETags {
		if list = strings.TrimLeft(list, ", \t"); list == "" {
			break
		}
		rest, quoted := strings.CutPrefix(strings.TrimPrefix(list, "W/"), `"`)
		end := ","
		if quoted {
			end = `"`
		}
		tag, rest, closed := strings.Cut(rest, end)
		version, err := strconv.ParseUint(strings.Trim(tag, "\" \t"), 10, 63)
		switch {
		case err == nil:
		case quoted && closed && tag != "":
			version = noVersion
		default:
			return nil
		}
		versions, list = append(versions, version), rest
	}
	return versions
}

// write returns a write with the condition, and without a value. Of several versions it takes the last one.
func (c condition) write() (clientop.GuardedWrite, error) {
	switch {
	case c.header == "":
		return clientop.GuardedWrite{}, nil
	case c.header == headerIfMatch && c.any:
		return clientop.GuardedWrite{If: clientop.IfExists}, nil
	case c.header == headerIfMatch:
		return rules.IfVersion(c.versions[len(c.versions)-1]), nil
	case c.any:
		return clientop.GuardedWrite{If: clientop.IfMissing}, nil
	}
	return clientop.GuardedWrite{}, rules.Invalidf("%s of a write must be *, which means that the key does not exist; use %s for a version",
		headerIfNoneMatch, headerIfMatch)
}

// retry returns the write to try after one has found another version. It returns nil unless the condition names that
// version too. It returns each version once.
func (c *condition) retry(tried *clientop.Guarded, found uint64) *clientop.Guarded {
	c.versions = slices.DeleteFunc(c.versions, func(v uint64) bool { return v == tried.Write.Version })
	if !slices.Contains(c.versions, found) {
		return nil
	}
	next := &clientop.Guarded{Database: tried.Database, Write: rules.IfVersion(found)}
	next.Write.Value = tried.Write.Value
	return next
}
