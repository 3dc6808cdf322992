package httpapi

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/server/sizes"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// certificateKey is the context key for the name in a client certificate.
type certificateKey struct{}

// withClient returns a function for http.Server.ConnContext that stores the name in the client certificate, the origin, and the
// client for package top. before may be nil.
func withClient(before func(context.Context, net.Conn) context.Context) func(context.Context, net.Conn) context.Context {
	return func(ctx context.Context, c net.Conn) context.Context {
		if before != nil {
			ctx = before(ctx, c)
		}
		if name := users.NameOf(c); name != "" {
			ctx = context.WithValue(ctx, certificateKey{}, name)
		}
		ctx = rules.WithOrigin(ctx, &rules.Origin{Conn: c})
		return top.WithClient(ctx, top.Client{Interface: top.HTTP})
	}
}

// admit reports whether the client may make a request. Otherwise it answers the request.
func (s *Server) admit(w http.ResponseWriter, r *http.Request, pattern string) bool {
	if strings.HasPrefix(pattern, peerPrefix+"/") {
		pattern = peerPrefix + "/"
	}
	need, allowed, ok := users.NeedOfHTTP(r.Method, pattern)
	if !ok {
		if len(allowed) == 0 {
			s.unknownPath(w, r)
		} else {
			s.fail(w, r, notAllowed(w, r, allowed...))
		}
		return false
	}
	keys, err := keysIn(r, pattern)
	if err == nil {
		err = rules.CheckAccess(r.Context(), s.sessionOf(r), inDatabaseOf(r, pattern, need), keys)
	}
	if err != nil {
		s.fail(w, r, refusal(opOf(r), err))
	}
	return err == nil
}

// accessTo returns a function that repeats the check of admit, for an answer that is delayed. keys is as from keysIn.
func (s *Server) accessTo(r *http.Request, keys string) func(context.Context) error {
	pattern := patternOf(r.URL.EscapedPath())
	need, _, _ := users.NeedOfHTTP(r.Method, pattern)
	need = inDatabaseOf(r, pattern, need)
	session := s.sessionOf(r)
	return func(ctx context.Context) error { return rules.CheckAccess(ctx, session, need, keys) }
}

// inDatabaseOf limits a need to the database of a request. Requests such as backups keep their need for all databases.
func inDatabaseOf(r *http.Request, pattern string, need users.Need) users.Need {
	var database kvstore.Database
	switch pattern {
	case keyPrefix, keysPath, countersPrefix, setsPrefix, mapsPrefix, rowsPrefix, rangePrefix, watchPrefix, collectionPrefix, collectionsPath:
		return need.In(0)
	case guardedPrefix, guardedPath:
		database = kvstore.DefaultDatabase
	case ttlPrefix, explainPrefix, contentPrefix:
	default:
		return need
	}
	if query := r.URL.Query(); query.Has("db") { // the handlers refuse a repeated parameter
		var err error
		if database, err = parseDatabase("db", query.Get("db")); err != nil {
			return need
		}
	}
	return need.In(database)
}

// sessionOf returns the session of the client that has sent a request.
func (s *Server) sessionOf(r *http.Request) *users.Session {
	certificate, _ := r.Context().Value(certificateKey{}).(string)
	return s.Users.Session(users.Client{Authorization: authorizationIn(r.Header), Certificate: certificate, Addr: r.RemoteAddr})
}

// rightsPath is the path at which a client asks for its rights for a prefix, and rightsPrefix the path before a single key.
const (
	rightsPath   = "/v1/rights"
	rightsPrefix = rightsPath + "/"
)

// rightsJSON says what the client may do with a key. In its lists, 0 stands for ordinary keys and rows, and 16 for guarded
// database 0.
type rightsJSON struct {
	Read    bool  `json:"read"`     // in all databases
	Write   bool  `json:"write"`    // in all databases
	Admin   bool  `json:"admin"`    // in all databases
	ReadIn  []int `json:"read_in"`  // the databases in which the client has the right read
	WriteIn []int `json:"write_in"` // the databases in which it has the right write
	AdminIn []int `json:"admin_in"` // the databases in which it has the right admin
}

// rights answers GET /v1/rights/{key}, so that the console offers only what its user may do.
func (s *Server) rights(w http.ResponseWriter, r *http.Request) {
	key, err := parseKey(r.URL.EscapedPath())
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	s.sendRights(w, r, key.String())
}

// rightsForPrefix answers GET /v1/rights, so that the console lists only the databases that its user may read.
func (s *Server) rightsForPrefix(w http.ResponseWriter, r *http.Request) {
	var prefix string
	err := eachParam(r.URL.RawQuery, []string{"prefix"}, "", func(_, value string) error {
		prefix = value
		return nil
	})
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGet, err))
		return
	}
	s.sendRights(w, r, prefix)
}

// sendRights answers with the client's rights for all keys with a prefix.
func (s *Server) sendRights(w http.ResponseWriter, r *http.Request, prefix string) {
	ctx, session := r.Context(), s.sessionOf(r)
	allowed := func(op clientop.Op) (databases []int, inAll bool) {
		databases = []int{}
		for database := range kvstore.AllDatabases.All() {
			if session.Check(ctx, users.NeedOfOp(op).In(database), prefix) == nil {
				databases = append(databases, int(database))
			}
		}
		return databases, len(databases) == kvstore.MaxDatabase+1
	}
	var out rightsJSON
	out.ReadIn, out.Read = allowed(clientop.OpGet)
	out.WriteIn, out.Write = allowed(clientop.OpPut)
	out.AdminIn, out.Admin = allowed(clientop.OpInspect)
	s.writeJSON(w, http.StatusOK, out)
}

// authorizationIn returns what the client says about itself. Several headers count as a wrong one.
func authorizationIn(h http.Header) string { return strings.Join(h["Authorization"], ", ") }

// keysIn returns the key or the collection of a request, or the prefix of the keys that it lists or copies. Other requests
// have none.
func keysIn(r *http.Request, pattern string) (keys string, err error) {
	switch pattern {
	case keyPrefix, rowsPrefix, rangePrefix, watchPrefix, collectionPrefix, guardedPrefix, countersPrefix, setsPrefix, mapsPrefix, ttlPrefix, explainPrefix, contentPrefix:
		key, err := parseKey(r.URL.EscapedPath())
		return key.String(), err
	case backup.Path, backup.RestorePath:
		return transferPrefix(r)
	case keysPath, guardedPath, collectionsPath, sizes.Path:
		given := slices.Sorted(maps.Keys(r.URL.Query())) // unknown ones are refused after the check of the user
		err = eachParam(r.URL.RawQuery, given, "", func(name, value string) error {
			if name == "prefix" {
				keys = value
			}
			return nil
		})
	}
	return keys, err
}
