package users

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Client is what a client says about itself.
type Client struct {
	Authorization string // as in the HTTP header: Basic with NAME:SECRET in base64, or Bearer NAME:SECRET
	Certificate   string // the name in the client certificate, if TLS has verified one
	Addr          string // from which the client has connected
}

// maxAuthorization limits the bytes of Client.Authorization.
const maxAuthorization = 2 * (maxSecretBytes + 64)

// Session checks the requests of a client. It notices when the file of users changes. Only one goroutine at a time may
// use it. A nil Session allows everything.
type Session struct {
	guard  *Guard
	client Client

	table *table // the one that the next two fields are from; nil if none was used yet
	user  *entry
	err   error
}

// Session returns a session of a client.
func (g *Guard) Session(c Client) *Session {
	if g == nil {
		return nil
	}
	return &Session{guard: g, client: c}
}

// Clone returns a session of the same client, for another goroutine.
func (s *Session) Clone() *Session {
	if s == nil {
		return nil
	}
	return new(*s)
}

// Identify replaces what the client has said about itself in Client.Authorization.
func (s *Session) Identify(authorization string) {
	if s != nil {
		// A longer one is refused. A connection must not keep the memory of it.
		s.client.Authorization = strings.Clone(authorization[:min(len(authorization), maxAuthorization+1)])
		s.table = nil
	}
}

// ClaimedName returns the name of the user that the client says it is, or nothing. Only a successful Check proves it.
func (s *Session) ClaimedName() string {
	if s == nil {
		return ""
	}
	if s.client.Authorization == "" {
		return s.client.Certificate
	}
	given, err := parseAuthorization(s.client.Authorization)
	if err != nil {
		return ""
	}
	return strings.Clone(given.Name) // without the memory of the secret
}

// ProvenName returns the name of the user that the latest Check has found, or nothing if the client has proved no name.
func (s *Session) ProvenName() string {
	if s == nil || s.user == nil || s.user == s.guard.anonymous {
		return ""
	}
	return s.user.Name
}

// IsAdmin reports whether a client would get NeedOfAdmin here. name is its Session.ProvenName at another node.
func (g *Guard) IsAdmin(name string) bool {
	if g == nil || g.anonymous != nil {
		return true
	}
	user := g.table.Load().entries[name]
	return user != nil && user.Rights.databasesOf(clientop.RightAdmin, "") == kvstore.AllDatabases
}

// Refused is the error of a request that a client may not make.
type Refused struct {
	Code    contract.Code // CodeUnauthenticated, CodeForbidden or CodeOverloaded
	Message string
}

// Error returns the message.
func (r *Refused) Error() string { return r.Message }

func unauthenticated(format string, args ...any) error {
	return &Refused{contract.CodeUnauthenticated, fmt.Sprintf(format, args...)}
}

// errWrong does not say whether the user exists.
func errWrong() error { return unauthenticated("the user name or secret is wrong") }

// errBusy is the error of credentials that were not checked in time.
func errBusy() error {
	return &Refused{contract.CodeOverloaded, "too many clients are authenticating; retry with exponential backoff"}
}

// IsCurrent reports whether Check knows who the client is. Otherwise Check may wait until a secret is checked.
func (s *Session) IsCurrent() bool { return s == nil || s.guard.table.Load() == s.table }

// Check returns nil if the client may make a request, or else a *Refused. keys is the key of the request, or the prefix
// of its keys.
func (s *Session) Check(ctx context.Context, n Need, keys string) error {
	if s == nil || n.open {
		return nil
	}
	if t := s.guard.table.Load(); t != s.table {
		user, err := s.guard.identify(ctx, t, &s.client)
		if refused, ok := errors.AsType[*Refused](err); ok && refused.Code == contract.CodeOverloaded {
			return err // the next request may have more luck
		}
		s.table, s.user, s.err = t, user, err
	}
	if s.err != nil {
		return s.err
	}
	if s.user == s.guard.anonymous && !n.noRequest {
		s.guard.noteAnonymous(s.client.Addr)
	}
	needed := cmp.Or(n.databases, kvstore.AllDatabases)
	if n.all {
		keys = ""
		needed = kvstore.AllDatabases
	}
	for _, right := range n.rights {
		if s.user.Rights.databasesOf(right, keys)&needed != needed {
			return s.user.lacks(right, needed, keys)
		}
	}
	return nil
}

// identify returns the user that a client is, or a *Refused.
func (g *Guard) identify(ctx context.Context, t *table, c *Client) (*entry, error) {
	if g.anonymous != nil {
		return g.defaultOrAnonymous(t, c), nil
	}
	if c.Authorization != "" {
		given, err := parseAuthorization(c.Authorization)
		if err != nil {
			return nil, err
		}
		host, _, err := net.SplitHostPort(c.Addr)
		if err != nil {
			host = c.Addr
		}
		return g.check(ctx, t, given, host)
	}
	if !g.HasFile() {
		return nil, unauthenticated("this cluster has a secret; send the user name %s and the password that 'dynamo secret password' prints", Default)
	}
	if c.Certificate == "" {
		return nil, unauthenticated("this cluster has users; send a name and a secret, or use a client certificate")
	}
	if user := t.entries[c.Certificate]; user != nil {
		return user, nil
	}
	return nil, unauthenticated("the client certificate has the name %s, and there is no such user", shorten(escape(c.Certificate)))
}

func parseAuthorization(text string) (credentials.Credentials, error) {
	scheme, value, _ := strings.Cut(text, " ")
	value = strings.TrimSpace(value)
	var err error
	switch {
	case len(text) > maxAuthorization:
		err = errors.New("it is too long")
	case strings.EqualFold(scheme, "Basic"):
		var decoded []byte
		decoded, err = base64.StdEncoding.DecodeString(value)
		value = string(decoded)
	case !strings.EqualFold(scheme, "Bearer"):
		err = errors.New("it uses another scheme")
	}
	var c credentials.Credentials
	if err == nil {
		c, err = credentials.Parse(value)
	}
	if err != nil {
		return c, unauthenticated("the Authorization header must be Basic with NAME:SECRET in base64, or Bearer NAME:SECRET: %v", err)
	}
	return c, nil
}

// lacks returns the error of a request that needs another right.
func (u *User) lacks(right clientop.Right, needed kvstore.Databases, keys string) error {
	what, has := "for all keys", u.Rights.Describe()
	if keys != "" {
		what = "for " + shorten(escape(keys))
	}
	switch {
	case u.Rights.databasesOf(right, keys) == 0: // the database is not the reason
	case needed == kvstore.AllDatabases:
		what += " in all databases"
	default:
		what += " in database " + needed.Numbers()
	}
	if has == "" {
		has = "no rights"
	}
	return &Refused{contract.CodeForbidden, fmt.Sprintf("the user %s needs the right %s %s, and has %s", u.Name, right, what, shorten(has))}
}
