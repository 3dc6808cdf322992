package users

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Need says what a client must be allowed to do to make a request.
type Need struct {
	Op     core.Op      // of the request; 0 if it has several, or is not about keys
	open   bool         // clients need not say who they are
	rights []core.Right // none: any user may do it
	all    bool         // the rights must be for all keys, and not only for those of the request
	// databases are those in which the client needs the rights. The zero value stands for all, so a server that does not call In
	// cannot grant too much.
	databases kvstore.Databases
}

// In returns the need for a request that uses only one database, which is 0 for ordinary keys and rows.
func (n Need) In(database uint8) Need {
	n.databases = kvstore.OnlyDatabase(database)
	return n
}

// NeedOfOp returns what an operation needs, in any API.
func NeedOfOp(op core.Op) Need { return Need{Op: op, rights: []core.Right{op.Info().Right}} }

// NeedOfAdmin returns what a client needs to change the cluster, or to see the clients of other users.
func NeedOfAdmin() Need { return Need{rights: []core.Right{core.RightAdmin}, all: true} }

// needs has what each request needs: those over HTTP by their method and path, and those over gRPC by
// their path. A path that ends with a slash is the beginning of others. What is missing here is not
// served to anybody.
//
//nolint:gochecknoglobals // a table that is never written
var needs = func() map[string]Need {
	of, open, user := NeedOfOp, Need{open: true}, Need{}
	read, readWrite := []core.Right{core.RightRead}, []core.Right{core.RightRead, core.RightWrite}
	readAll, adminAll := Need{rights: read, all: true}, NeedOfAdmin()
	return map[string]Need{
		"GET /v1/kv/":    of(core.OpGet),
		"PUT /v1/kv/":    of(core.OpPut),
		"DELETE /v1/kv/": of(core.OpDelete),
		"GET /v1/keys":   of(core.OpList),
		"GET /v1/sizes":  of(core.OpList),

		"GET /v1/counters/":    of(core.OpGetFields),
		"POST /v1/counters/":   of(core.OpUpdate),
		"DELETE /v1/counters/": of(core.OpDelete),
		"GET /v1/sets/":        of(core.OpGetFields),
		"POST /v1/sets/":       of(core.OpUpdate),
		"DELETE /v1/sets/":     of(core.OpDelete),
		"GET /v1/maps/":        of(core.OpGetFields),
		"POST /v1/maps/":       of(core.OpUpdate),
		"DELETE /v1/maps/":     of(core.OpDelete),

		"GET /v1/ttl/":          of(core.OpGetExpiry),
		"PUT /v1/ttl/":          of(core.OpSetExpiry),
		"DELETE /v1/ttl/":       of(core.OpSetExpiry),
		"/dynamo.v1.Expiry/Get": of(core.OpGetExpiry),
		"/dynamo.v1.Expiry/Set": of(core.OpSetExpiry),
		"POST /v1/batch":        user, // each request in it needs what the single one needs

		// Rows need the rights of the ordinary key with the name of their collection.
		"GET /v1/rows/":         of(core.OpGet),
		"PUT /v1/rows/":         of(core.OpPut),
		"DELETE /v1/rows/":      of(core.OpDelete),
		"POST /v1/rows/":        user, // like a batch
		"GET /v1/range/":        of(core.OpRange),
		"GET /v1/watch/":        of(core.OpWatch),
		"/dynamo.v1.Rows/Do":    user, // its operation needs what that for a key needs
		"/dynamo.v1.Rows/Range": of(core.OpRange),
		"/dynamo.v1.Rows/Watch": {Op: core.OpWatch}, // any user; the watch checks its right before each batch

		// The delete of a collection reads its rows, and tells their number and some of their sort keys.
		"GET /v1/collections":           of(core.OpListCollections),
		"GET /v1/collections/":          of(core.OpCount),
		"DELETE /v1/collections/":       {Op: core.OpDelete, rights: readWrite},
		"/dynamo.v1.Collections/List":   of(core.OpListCollections),
		"/dynamo.v1.Collections/Count":  of(core.OpCount),
		"/dynamo.v1.Collections/Delete": {Op: core.OpDelete, rights: readWrite},

		// An addition to a guarded key shows its value, as INCR of Redis does.
		"POST /v1/guarded/":                {Op: core.OpGuardedAdd, rights: readWrite},
		"/dynamo.v1.Increments/AddGuarded": {Op: core.OpGuardedAdd, rights: readWrite},
		"/dynamo.v1.Increments/Hit":        of(core.OpHit),

		// A guarded key needs the same rights as an ordinary key, in its own database.
		"GET /v1/guarded/":          of(core.OpGuardedGet),
		"PUT /v1/guarded/":          of(core.OpGuardedWrite),
		"DELETE /v1/guarded/":       of(core.OpGuardedDelete),
		"GET /v1/guarded":           of(core.OpGuardedList),
		"/dynamo.v1.Guarded/Get":    of(core.OpGuardedGet),
		"/dynamo.v1.Guarded/Put":    of(core.OpGuardedWrite),
		"/dynamo.v1.Guarded/Delete": of(core.OpGuardedDelete),
		"/dynamo.v1.Guarded/Keys":   of(core.OpGuardedList),

		"/dynamo.v1.KV/Get":       of(core.OpGet),
		"/dynamo.v1.KV/Put":       of(core.OpPut),
		"/dynamo.v1.KV/Delete":    of(core.OpDelete),
		"/dynamo.v1.Lists/Keys":   of(core.OpList),
		"/dynamo.v1.Types/Fields": of(core.OpGetFields),
		"/dynamo.v1.Types/Update": of(core.OpUpdate),
		"/dynamo.v1.KV/Stream":    open, // each request in it needs what the single call needs

		"GET /v1/explain/": of(core.OpInspect),
		"GET /v1/backup":   {rights: read}, // for the prefix of the request
		"POST /v1/backup":  readAll,
		"POST /v1/restore": {rights: readWrite}, // for the prefix of the request; it says which values differ

		"POST /v1/leave":              adminAll,
		"POST /v1/remove":             adminAll,
		"POST /v1/replace":            adminAll,
		"POST /v1/layout":             adminAll,
		"POST /v1/layout/fallbacks":   adminAll,
		"POST /v1/layout/cancel":      adminAll,
		"POST /v1/layout/accept-loss": adminAll,
		"POST /v1/may-stop":           adminAll,

		"GET /v1/top": user, // it names only the keys that the user may read

		// These say nothing about keys.
		"GET /v1/status":         user,
		"GET /v1/layout":         user,
		"GET /v1/overview":       user,
		"GET /v1/rights/":        user,
		"GET /metrics":           user,
		"/dynamo.v1.KV/Topology": user,
		"/dynamo.v1.KV/Watch":    user,

		// Probes have no secret.
		"GET /live":   open,
		"GET /health": open,

		// The description is the same for all clusters.
		"GET /v1/openapi.json": open,

		// Other nodes prove themselves with their certificates.
		"GET /rpc/":  open,
		"POST /rpc/": open,
	}
}()

// NeedOf returns what a request over gRPC needs. ok is false if nobody may make it.
func NeedOf(path string) (n Need, ok bool) {
	n, ok = needs[path]
	return n, ok
}

// NeedOfHTTP returns what a request over HTTP needs. ok is false if the path does not allow the method. Then
// allowed has the methods that it does allow.
func NeedOfHTTP(method, path string) (n Need, allowed []string, ok bool) {
	if method == "HEAD" {
		method = "GET"
	}
	if n, ok = needs[method+" "+path]; ok {
		return n, nil, true
	}
	all := []string{"GET", "PUT", "POST", "DELETE"}
	return n, slices.DeleteFunc(all, func(other string) bool {
		_, ok := needs[other+" "+path]
		return !ok
	}), false
}
