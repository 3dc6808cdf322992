package users

import (
	"errors"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// A connection does not keep the memory of a long text that somebody sends as credentials.
func TestLongCredentials(t *testing.T) {
	s := &Session{guard: &Guard{}}
	s.guard.table.Store(&table{})
	s.Identify("Bearer ann:" + strings.Repeat("x", 1<<20))
	if n := len(s.client.Authorization); n > maxAuthorization+1 {
		t.Errorf("a session keeps %d bytes", n)
	}
	wantCode(t, "long credentials", s.Check(t.Context(), readNeed(t), "k"), contract.CodeUnauthenticated)
}

// Who has many addresses gets as many guesses as others.
func TestNetworks(t *testing.T) {
	for host, want := range map[string]string{
		"10.0.0.1":                        "10.0.0.1",
		"::ffff:10.0.0.1":                 "::ffff:10.0.0.1",
		"2001:db8:1:2:3:4:5:6":            "2001:db8:1:2::/64",
		"2001:db8:1:2::1":                 "2001:db8:1:2::/64",
		"fe80::1%eth0":                    "fe80::/64",
		"a name of the in-memory network": "a name of the in-memory network",
	} {
		if got := networkOf(host); got != want {
			t.Errorf("%s belongs to %s; want %s", host, got, want)
		}
	}
}

// FuzzAuthorization checks that no error repeats what may be a secret.
func FuzzAuthorization(f *testing.F) {
	f.Add("Basic", "YW5uOnNlY3JldA==")
	f.Add("Bearer", "ann:secret")
	f.Add("Digest", "ann:secret")
	f.Fuzz(func(t *testing.T, scheme, value string) {
		c, err := parseAuthorization(scheme + " " + value)
		refused, ok := errors.AsType[*Refused](err)
		switch {
		case err == nil && (c.Name == "" || c.Secret == "" || strings.Contains(c.Name, ":")):
			t.Errorf("%q is accepted as %q and %q", value, c.Name, c.Secret)
		case err != nil && (!ok || refused.Code != contract.CodeUnauthenticated):
			t.Errorf("%q has the error %v", value, err)
		case err != nil && len(value) > 20 && strings.Contains(err.Error(), value):
			t.Errorf("the error %q repeats the credentials", err)
		}
	})
}
