package contract_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

func TestLifetime(t *testing.T) {
	now := time.Date(2026, 12, 20, 10, 0, 0, 5, time.UTC)
	for name, c := range map[string]struct {
		of   contract.Lifetime
		want time.Time // zero: never
		says string    // if it is refused
	}{
		"never":                  {},
		"a ttl":                  {of: contract.Lifetime{TTL: 30 * time.Minute}, want: now.Add(30 * time.Minute)},
		"the longest ttl":        {of: contract.Lifetime{TTL: contract.MaxTTL}, want: now.Add(contract.MaxTTL)},
		"a longer ttl":           {of: contract.Lifetime{TTL: contract.MaxTTL + 1}, says: "at most 100 years"},
		"a negative ttl":         {of: contract.Lifetime{TTL: -1}, says: "at least 1ms"},
		"the shortest ttl":       {of: contract.Lifetime{TTL: time.Millisecond}, want: now.Add(time.Millisecond)},
		"a ttl without a unit":   {of: contract.Lifetime{TTL: 60}, says: "is 60ns; it must be at least 1ms"},
		"a time":                 {of: contract.Lifetime{Expires: now.Add(1)}, want: now.Add(1)},
		"a time in another zone": {of: contract.Lifetime{Expires: now.Add(1).In(time.FixedZone("", 3600))}, want: now.Add(1)},
		"now":                    {of: contract.Lifetime{Expires: now}, says: "is in the past; the clock of this node shows 2026-12-20T10:00:00Z"},
		"the start of 1970":      {of: contract.Lifetime{Expires: time.Unix(0, 0)}, says: "is in the past"},
		"milliseconds":           {of: contract.Lifetime{Expires: time.Unix(now.UnixMilli(), 0)}, says: "within 100 years"},
		"both":                   {of: contract.Lifetime{TTL: 1, Expires: now.Add(1)}, says: "use one of them"},
	} {
		expiry, err := c.of.Expiry(now)
		switch {
		case c.says != "":
			if err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: the error %v does not say %q", name, err, c.says)
			}
		case err != nil || c.want.IsZero() != (expiry == 0) || expiry != 0 && !time.Unix(0, expiry).Equal(c.want):
			t.Errorf("%s: it ends at %d, %v; want %v", name, expiry, err, c.want)
		}
	}
	if contract.CheckTTL(0) == nil {
		t.Error("a ttl of 0 is accepted")
	}
}
