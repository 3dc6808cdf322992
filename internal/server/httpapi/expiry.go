package httpapi

import (
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// parseTTL parses a duration in any letter case, such as 90s, 30m or 7d.
func parseTTL(value string) (time.Duration, error) {
	d, ok := contract.ParseTTL(strings.TrimSpace(value))
	if !ok {
		return 0, rules.Invalidf("ttl is %q; it must be a duration with a unit, such as 90s, 30m, 12h or 7d, at least 1ms and at most 100 years (36500d)", value)
	}
	return d, nil
}

// parseExpires parses a time in RFC 3339 format, in any letter case, or in Unix seconds.
func parseExpires(value string) (time.Time, error) {
	text := strings.ToUpper(strings.TrimSpace(value))
	// A plus that is not percent-encoded means a space.
	t, err := time.Parse(time.RFC3339, strings.ReplaceAll(text, " ", "+"))
	if seconds, notSeconds := strconv.ParseInt(text, 10, 64); notSeconds == nil {
		t, err = time.Unix(seconds, 0), nil
	}
	if err != nil || t.IsZero() { // the year 1
		return t, rules.Invalidf("expires is %q; it must be a time in RFC 3339 format, such as 2030-01-31T10:00:00Z, or in Unix seconds", value)
	}
	return t, nil
}
