package jsonl

import (
	"cmp"
	"encoding/json"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// millisecondDigits is the length from which a Unix time counts milliseconds, as pandas and JavaScript print them. Such a
// time is after 1973; in seconds it would be after the year 5000.
const millisecondDigits = 12

// minUnixTime is a day in 2001 in Unix seconds, and 31 years as a TTL. Such a TTL is probably a time, unless it has whole years.
const (
	minUnixTime = 1e9
	yearSeconds = 365 * 24 * 60 * 60
)

var (
	// noExpiry matches the -1 with which other stores say that a key does not expire.
	noExpiry = regexp.MustCompile(`^-1(\.0+)?$`)
	decimal  = regexp.MustCompile(`^(\d+)(\.\d+)?$`)
	// interval matches "7 days", "01:30:00" and "0 days 01:30:00.5", as PostgreSQL and pandas print them.
	interval = regexp.MustCompile(`^(?:(\d{1,5}) days?,? ?)?(?:(\d{1,6}):(\d\d):(\d\d(?:\.\d+)?))?$`)
	// dateTime matches a date, with an optional time, seconds and zone.
	dateTime = regexp.MustCompile(`^(\d{4})[-/](\d\d)[-/](\d\d)(?:[T ](\d?\d:\d\d)(:\d\d(?:[.,]\d+)?)? ?(Z|UTC|GMT|[+-][\d:]+)?)?$`)
)

// expiryAfter returns the Unix nanoseconds at which a TTL is over, or 0 for never.
func (p *parser) expiryAfter(token json.Token) int64 {
	text := strings.TrimSpace(p.verbatim("ttl", token))
	seconds, _ := strconv.ParseFloat(text, 64) // 0 for other text
	isUnixTime := decimal.MatchString(text) && seconds >= minUnixTime && math.Mod(seconds, yearSeconds) != 0
	switch {
	case noExpiry.MatchString(text):
		return 0
	case isUnixTime || dateTime.MatchString(text):
		p.failf("ttl is %s, which looks like a point in time; use --expires or the field expires, or give a duration its unit", quote(text))
	}
	return p.now.Add(p.ttl(text)).UnixNano()
}

// ttl returns a duration: with a unit as in the HTTP API, in seconds, or as an interval.
func (p *parser) ttl(text string) time.Duration {
	normal := text
	if decimal.MatchString(text) {
		normal += "s"
	} else if m := interval.FindStringSubmatch(text); m != nil {
		days, _ := time.ParseDuration("0" + m[1] + "h") // five digits cannot overflow
		normal = (24 * days).String() + "0" + m[2] + "h0" + m[3] + "m0" + m[4] + "s"
	}
	d, ok := contract.ParseTTL(normal)
	if !ok {
		p.failf(`ttl is %s; it must be seconds or a duration with a unit, such as "30m" or "7d", at least 1ms and at most 100 years`, quote(text))
	}
	return d
}

// time returns the Unix nanoseconds of a date or a Unix time. It refuses 0, which could mean never or long ago.
func (p *parser) time(field string, token json.Token) int64 {
	text := strings.TrimSpace(p.verbatim(field, token))
	if field == "expires" && (text == "infinity" || noExpiry.MatchString(text)) { // PostgreSQL writes infinity
		return 0
	}
	t := unixTime(text)
	if m := dateTime.FindStringSubmatch(strings.ToUpper(text)); m != nil {
		local := strings.Join(m[1:4], "-") + " " + cmp.Or(m[4], "00:00") + cmp.Or(m[5], ":00")
		zone := p.zone
		if m[6] != "" {
			zone = FixedZone(m[6])
		} else if zone == nil {
			p.failf("%s is %s, which has no time zone; name one, as in --timezone UTC or --timezone Europe/Berlin", field, quote(text))
		}
		if zone != nil {
			t, _ = time.ParseInLocation(time.DateTime, local, zone) // zero after an error
		}
	}
	if !t.After(time.Unix(0, 0)) || t.After(p.now.Add(contract.MaxTTL)) {
		p.failf(`%s is %s; it must be a time such as "2030-01-31T10:00:00Z" or in Unix seconds, after 1970 and within 100 years`, field, quote(text))
	}
	return t.UnixNano()
}

// unixTime parses Unix seconds or milliseconds. For other text, its result is not after 1970.
func unixTime(text string) time.Time {
	m := decimal.FindStringSubmatch(text)
	if m == nil {
		return time.Time{}
	}
	unit := "s"
	if len(m[1]) >= millisecondDigits {
		unit = "ms"
	}
	d, _ := time.ParseDuration(text + unit) // 0 after an overflow
	return time.Unix(0, 0).Add(d)
}

// FixedZone returns the zone of an offset such as Z, +02 or -05:30, or nil for other text.
func FixedZone(text string) *time.Location {
	if strings.EqualFold(text, "UTC") || text == "GMT" {
		return time.UTC
	}
	for _, layout := range []string{"Z07:00", "Z0700", "Z07"} {
		if t, err := time.Parse(layout, text); err == nil {
			_, offset := t.Zone()
			return time.FixedZone(text, offset)
		}
	}
	return nil
}
