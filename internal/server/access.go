package server

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/rules"
	"github.com/dynamo-kv/dynamo/internal/users"
)

// certificateKey is the context key for the name in a client certificate.
type certificateKey struct{}

// withCertificate returns a function for http.Server.ConnContext that stores the name in the client certificate. before
// may be nil.
func withCertificate(before func(context.Context, net.Conn) context.Context) func(context.Context, net.Conn) context.Context {
	return func(ctx context.Context, c net.Conn) context.Context {
		if before != nil {
			ctx = before(ctx, c)
		}
		if name := users.NameOf(c); name != "" {
			ctx = context.WithValue(ctx, certificateKey{}, name)
		}
		return ctx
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
		certificate, _ := r.Context().Value(certificateKey{}).(string)
		session := s.Users.Session(users.Client{Authorization: authorizationIn(r.Header), Certificate: certificate, Addr: r.RemoteAddr})
		err = rules.CheckAccess(r.Context(), session, need, keys)
	}
	if err != nil {
		s.fail(w, r, refusal(opOf(r), err))
	}
	return err == nil
}

// authorizationIn returns what the client says about itself. Several headers count as a wrong one.
func authorizationIn(h http.Header) string { return strings.Join(h["Authorization"], ", ") }

// keysIn returns the key of a request, or the prefix of the keys that it lists. Other requests have none.
func keysIn(r *http.Request, pattern string) (keys string, err error) {
	switch pattern {
	case keyPrefix, countersPrefix, setsPrefix, mapsPrefix, explainPrefix:
		key, err := parseKey(r.URL.EscapedPath())
		return key.String(), err
	case keysPath:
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
