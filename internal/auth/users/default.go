package users

import (
	"crypto/hmac"
	"log/slog"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Default is the name of the only user of a cluster that has a secret and no users file. Redis clients mean this user
// if they send no name.
const Default = "default"

// ForDefault returns a guard whose only user is Default, with all rights. With anonymous, clients that lack the password
// may do everything too, and the guard notes their requests.
func ForDefault(passwords []string, anonymous bool, logger *slog.Logger) *Guard {
	g := newGuard(logger)
	if anonymous {
		g.anonymous = defaultEntry()
	}
	g.SetPasswords(passwords)
	return g
}

func defaultEntry() *entry {
	u := &User{Name: Default}
	for right := range u.Rights {
		u.Rights[right] = []grant{{databases: kvstore.AllDatabases}}
	}
	return &entry{User: u}
}

// SetPasswords replaces the passwords of Default in a guard of ForDefault, even for open sessions. They must be random,
// because they get no slow hash.
func (g *Guard) SetPasswords(passwords []string) {
	user := defaultEntry()
	for _, password := range passwords {
		user.passwords = append(user.passwords, g.mark(credentials.Credentials{Name: Default, Secret: password}))
	}
	g.table.Store(&table{entries: map[string]*entry{Default: user}, wrong: map[mark]struct{}{}})
}

// HasFile reports whether the users are those of a file. Only they can lack rights.
func (g *Guard) HasFile() bool { return g != nil && g.path != "" }

// hasPassword reports whether m is the mark of one of the user's passwords.
func (e *entry) hasPassword(m mark) bool {
	return slices.ContainsFunc(e.passwords, func(password mark) bool { return hmac.Equal(password[:], m[:]) })
}

// defaultOrAnonymous is identify for a guard that accepts anonymous clients. Wrong credentials count as none, because
// an open cluster has ignored them, and their client must keep working until the operator has found it.
func (g *Guard) defaultOrAnonymous(t *table, c *Client) *entry {
	if c.Authorization == "" {
		return g.anonymous
	}
	given, err := parseAuthorization(c.Authorization)
	if user := t.entries[Default]; err == nil && user.hasPassword(g.mark(given)) {
		return user
	}
	return g.anonymous
}

// AnonymousRequest is a request that the guard has accepted without the password.
type AnonymousRequest struct {
	At   time.Time // exact to a second
	From string    // address of the client
}

// noteAnonymous records an anonymous request.
func (g *Guard) noteAnonymous(from string) {
	// All requests may be anonymous, and a write for each would make the cores contend.
	if last := g.lastAnonymous.Load(); last == nil || time.Since(last.At) >= time.Second {
		g.lastAnonymous.Store(&AnonymousRequest{At: time.Now(), From: from})
	}
}

// Anonymous reports whether the guard accepts anonymous requests, and returns the last one, which is zero if there was none.
func (g *Guard) Anonymous() (last AnonymousRequest, accepted bool) {
	if g == nil || g.anonymous == nil {
		return last, false
	}
	if noted := g.lastAnonymous.Load(); noted != nil {
		last = *noted
	}
	return last, true
}
