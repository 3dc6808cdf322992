package httpapi

import (
	"net/http"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/server/openapi"
	"github.com/dynamo-kv/dynamo/internal/server/sizes"
)

const (
	statusPath = "/v1/status"
	// peerPrefix is the path before those that only other nodes use.
	peerPrefix = "/rpc"
)

// route has the handlers of a path, in the order in which the header Allow names their methods.
type route []method

type method struct {
	name   string
	handle http.HandlerFunc
}

// read returns a route for GET and HEAD, and for further methods.
func read(handle http.HandlerFunc, more ...method) route {
	return append(route{{http.MethodGet, handle}, {http.MethodHead, handle}}, more...)
}

// newRoutes returns the routes of all paths for clients, except /health. A path that ends with a slash is the
// beginning of others. Package users has what each of them needs.
func (s *Server) newRoutes() map[string]route {
	routes := map[string]route{
		keyPrefix:          read(s.get, method{http.MethodPut, s.put}, method{http.MethodDelete, s.withoutBody(clientop.OpDelete, nil)}),
		guardedPrefix:      read(s.getGuarded, method{http.MethodPut, s.putGuarded}, method{http.MethodDelete, s.deleteGuarded}, method{http.MethodPost, s.addGuarded}),
		guardedPath:        read(s.guardedKeys),
		ttlPrefix:          read(s.getTTL, method{http.MethodPut, s.setTTL}, method{http.MethodDelete, s.setTTL}),
		rowsPrefix:         read(s.getRows, method{http.MethodPut, s.put}, method{http.MethodDelete, s.withoutBody(clientop.OpDelete, nil)}, method{http.MethodPost, s.batch}),
		rangePrefix:        read(s.getRange),
		watchPrefix:        {{http.MethodGet, s.watch}},
		batchPath:          {{http.MethodPost, s.batch}},
		explainPrefix:      read(s.explain),
		keysPath:           read(s.keys),
		statusPath:         read(s.status),
		layoutPath:         read(s.layout),
		openapi.Path:       read(s.describe),
		backup.Path:        {{http.MethodGet, s.backup}, {http.MethodPost, s.backup}},
		backup.RestorePath: {{http.MethodPost, s.restore}},
	}
	for path, typ := range map[string]types.Type{countersPrefix: types.Value, setsPrefix: types.Set, mapsPrefix: types.Map} {
		routes[path] = read(func(w http.ResponseWriter, r *http.Request) { s.getTyped(w, r, typ) },
			method{http.MethodPost, func(w http.ResponseWriter, r *http.Request) { s.update(w, r, typ) }},
			method{http.MethodDelete, s.withoutBody(clientop.OpDelete, overwriteWithoutContext)})
	}
	routes[sizes.Path] = read(s.sizes)
	routes[collectionsPath] = read(s.collections)
	routes[collectionPrefix] = read(s.countRows, method{http.MethodDelete, s.deleteRows})
	if s.Top != nil {
		routes[topPath] = read(s.top)
	}
	if s.Console != nil {
		routes[overviewPath], routes[rightsPrefix] = read(s.overview), read(s.rights)
		routes[rightsPath] = read(s.rightsForPrefix)
		routes[contentPrefix] = read(s.getContent, method{http.MethodPost, s.changeContent})
	}
	for path, change := range changeRoutes() {
		routes[path] = append(routes[path], method{http.MethodPost, func(w http.ResponseWriter, r *http.Request) { s.change(w, r, change) }})
	}
	return routes
}

// serve calls the handler for the method of a request, or refuses it.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, methods route) {
	for _, m := range methods {
		if m.name == r.Method {
			m.handle(w, r)
			return
		}
	}
	var allowed []string
	for _, m := range methods {
		allowed = append(allowed, m.name)
	}
	s.fail(w, r, notAllowed(w, r, allowed...))
}

// PeerPaths returns the paths at which a node asks others what a client wants to know. It has checked the client, so
// the others do not. Options.Others must have them, with ServePeer as their handler, and let only nodes use them.
func PeerPaths() []string {
	return []string{peerPrefix + explainPrefix, peerPrefix + layoutPath, peerPrefix + overviewPath, peerPrefix + statusPath, peerPrefix + topPath}
}

// ServePeer answers a request for one of PeerPaths.
func (s *Server) ServePeer(w http.ResponseWriter, r *http.Request) {
	handle := s.layout
	switch patternOf(r.URL.EscapedPath()) {
	case peerPrefix + explainPrefix:
		handle = func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, s.routes[explainPrefix]) }
	case peerPrefix + overviewPath:
		handle = s.overviewForPeer
	case peerPrefix + statusPath:
		handle = func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, read(s.statusForPeer)) }
	case peerPrefix + topPath:
		handle = func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, read(s.topForPeer)) }
	}
	http.StripPrefix(peerPrefix, http.HandlerFunc(handle)).ServeHTTP(w, r)
}

// patternOf returns the name of a path's route: the path, or its beginning if a key follows.
func patternOf(path string) string {
	for _, prefix := range [...]string{keyPrefix, rowsPrefix, rangePrefix, watchPrefix, collectionPrefix, guardedPrefix, countersPrefix, setsPrefix, mapsPrefix, ttlPrefix, explainPrefix, rightsPrefix, contentPrefix, peerPrefix + explainPrefix} {
		if strings.HasPrefix(path, prefix) {
			return prefix
		}
	}
	return path
}
