package httpapi

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// expiring returns a set with a value for each time at which it expires, in Unix nanoseconds; 0: never.
func expiring(expiries ...int64) (s version.Siblings) {
	for i, expires := range expiries {
		s, _ = s.Put(version.Clock{}, actorOf("n1"), version.Write{Timestamp: int64(i + 1), Expires: expires, Data: []byte{byte('a' + i)}})
	}
	return s
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

// expiryOf returns the expiry that a put with this query has, or the message of the error.
func expiryOf(t *testing.T, query string) (expires time.Time, refused string) {
	t.Helper()
	f := &fake{result: clientop.Result{Code: contract.CodeOK}}
	w := call(t, f, http.MethodPut, "/v1/kv/k?"+query, "v")
	if w.Code == http.StatusBadRequest {
		if f.asked != nil {
			t.Errorf("%s: the backend was asked", query)
		}
		return expires, errorOf(t, w.Body.Bytes()).Message
	}
	wantStatus(t, w, http.StatusNoContent)
	return time.Unix(0, f.asked.Options.Expires), ""
}

func TestTTL(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"30m": 30 * time.Minute, "1h30m": 90 * time.Minute, " 90S ": 90 * time.Second, "7d": 7 * 24 * time.Hour, "7D": 7 * 24 * time.Hour,
		"1ms": time.Millisecond, "36500d": 36500 * 24 * time.Hour,
	} {
		before := time.Now()
		expires, refused := expiryOf(t, "ttl="+url.QueryEscape(value))
		if refused != "" || expires.Before(before.Add(want)) || expires.After(time.Now().Add(want)) {
			t.Errorf("%q: it ends after %v, %s", value, expires.Sub(before), refused)
		}
	}
	for _, value := range []string{"", "30", "0", "999us", "0s", "0d", "-1h", "-7d", "soon", "7 d", "d", "36501d", "99999999999999999999d", "900000h", "1e9h"} {
		if _, refused := expiryOf(t, "ttl="+url.QueryEscape(value)); !strings.Contains(refused, "such as 90s, 30m, 12h or 7d, at least 1ms and at most 100 years") {
			t.Errorf("%q: %q", value, refused)
		}
	}
}

func TestExpires(t *testing.T) {
	day := time.Date(time.Now().Year()+1, 1, 31, 9, 0, 0, 0, time.UTC)
	for _, value := range []string{
		day.Format(time.RFC3339), " " + strings.ToLower(day.Format(time.RFC3339)) + " ", day.Format("2006-01-02T15:04:05.000Z"),
		day.In(time.FixedZone("", 3600)).Format(time.RFC3339), itoa(day.Unix()), " " + itoa(day.Unix()),
	} {
		for _, query := range []string{url.QueryEscape(value), strings.ReplaceAll(value, " ", "%20")} { // a plus means a space
			if expires, refused := expiryOf(t, "expires="+query); refused != "" || !expires.Equal(day) {
				t.Errorf("%q: it ends at %v, %s; want %v", query, expires, refused, day)
			}
		}
	}
	for value, says := range map[string]string{
		"": "RFC 3339", "tomorrow": "RFC 3339", "2030-01-31": "RFC 3339", "0001-01-01T00:00:00Z": "RFC 3339", "-62135596800": "RFC 3339",
		"0": "is in the past", "-1": "is in the past", "1": "is in the past", "2020-01-31T10:00:00Z": "is in the past; the clock of this node shows 20",
		"2999-01-31T10:00:00Z": "within 100 years", itoa(day.UnixMilli()): "within 100 years",
	} {
		if _, refused := expiryOf(t, "expires="+url.QueryEscape(value)); !strings.Contains(refused, says) {
			t.Errorf("%q: %q; want %q", value, refused, says)
		}
	}
	if _, refused := expiryOf(t, "ttl=1h&expires="+itoa(day.Unix())); !strings.Contains(refused, "use one of them") {
		t.Errorf("both: %q", refused)
	}
}

func TestOnlyPutsExpire(t *testing.T) {
	for _, method := range []string{"GET", "DELETE"} {
		f := &fake{}
		w := call(t, f, method, "/v1/kv/k?ttl=1h", "", HeaderContext, token("k", version.DotClock(dot(1))))
		wantStatus(t, w, http.StatusBadRequest)
		if e := errorOf(t, w.Body.Bytes()); !strings.Contains(e.Message, "only allowed for puts") || f.asked != nil {
			t.Errorf("%s: %+v", method, e)
		}
	}
}

// A get says when a value expires.
func TestExpiryIsShown(t *testing.T) {
	const expires = 1_900_000_000_123_456_789
	w := call(t, &fake{result: found(expiring(expires))}, "GET", "/v1/kv/k", "")
	if got := w.Header().Get(HeaderExpires); got != "2030-03-17T17:46:40.123456789Z" {
		t.Errorf("%s is %q", HeaderExpires, got)
	}
	w = call(t, &fake{result: found(expiring(0))}, "GET", "/v1/kv/k", "")
	if _, given := w.Header()[HeaderExpires]; given {
		t.Errorf("a value that never ends has %s", HeaderExpires)
	}
	w = call(t, &fake{result: found(expiring(expires, 0))}, "GET", "/v1/kv/k", "")
	const want = `[{"data":"YQ==","timestamp":"1970-01-01T00:00:00.000000001Z","expires":"2030-03-17T17:46:40.123456789Z"},` +
		`{"data":"Yg==","timestamp":"1970-01-01T00:00:00.000000002Z"}]`
	if w.Code != http.StatusMultipleChoices || !strings.Contains(w.Body.String(), want) {
		t.Errorf("%d: %s", w.Code, w.Body)
	}
	w = call(t, &fake{result: found(expiry.ReadAt(expiring(expires), expires))}, "GET", "/v1/kv/k", "")
	if w.Code != http.StatusNotFound || w.Header().Get(HeaderContext) == "" {
		t.Errorf("an ended value: %d %v", w.Code, w.Header())
	}
}
