package users

import (
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Need says what a client must be allowed to do to make a request.
type Need struct {
	Op     clientop.Op      // of the request; 0 if it has several, or is not about keys
	open   bool             // clients need not say who they are
	rights []clientop.Right // none: any user may do it
	all    bool             // the rights must be for all keys, and not only for those of the request
	// databases are those in which the client needs the rights. The zero value stands for all, so a server that does not call In
	// cannot grant too much.
	databases kvstore.Databases
	noRequest bool // the check does not count as an anonymous request
}

// In returns the need for a request that uses only one database, which is 0 for ordinary keys and rows.
func (n Need) In(database kvstore.Database) Need {
	n.databases = kvstore.OnlyDatabase(database)
	return n
}

// NeedOfOp returns what an operation needs, in any API.
func NeedOfOp(op clientop.Op) Need { return Need{Op: op, rights: []clientop.Right{op.Info().Right}} }

// NeedOfUser returns what a request needs that any user may make.
func NeedOfUser() Need { return Need{} }

// NeedOfKnown returns the need that any user meets, for a server that asks who a client is before its first request.
func NeedOfKnown() Need { return Need{noRequest: true} }

// NeedOfAdmin returns what a client needs to change the cluster, or to see the clients of other users.
func NeedOfAdmin() Need { return Need{rights: []clientop.Right{clientop.RightAdmin}, all: true} }

// needs has what each request needs: those over HTTP by their method and path, and those over gRPC by
// their path. A path that ends with a slash is the beginning of others. What is missing here is not
// served to anybody.
//
//nolint:gochecknoglobals // a table that is never written
var needs = func() map[string]Need {
	of, open, user := NeedOfOp, Need{open: true}, NeedOfUser()
	read, readWrite := []clientop.Right{clientop.RightRead}, []clientop.Right{clientop.RightRead, clientop.RightWrite}
	readAll, adminAll := Need{rights: read, all: true}, NeedOfAdmin()
	return map[string]Need{
		"GET /v1/kv/":    of(clientop.OpGet),
		"PUT /v1/kv/":    of(clientop.OpPut),
		"DELETE /v1/kv/": of(clientop.OpDelete),
		"GET /v1/keys":   of(clientop.OpList),
		"GET /v1/sizes":  of(clientop.OpList),

		"GET /v1/counters/":    of(clientop.OpGetFields),
		"POST /v1/counters/":   of(clientop.OpUpdate),
		"DELETE /v1/counters/": of(clientop.OpDelete),
		"GET /v1/sets/":        of(clientop.OpGetFields),
		"POST /v1/sets/":       of(clientop.OpUpdate),
		"DELETE /v1/sets/":     of(clientop.OpDelete),
		"GET /v1/maps/":        of(clientop.OpGetFields),
		"POST /v1/maps/":       of(clientop.OpUpdate),
		"DELETE /v1/maps/":     of(clientop.OpDelete),

		"GET /v1/ttl/":          of(clientop.OpGetExpiry),
		"PUT /v1/ttl/":          of(clientop.OpSetExpiry),
		"DELETE /v1/ttl/":       of(clientop.OpSetExpiry),
		"/dynamo.v1.Expiry/Get": of(clientop.OpGetExpiry),
		"/dynamo.v1.Expiry/Set": of(clientop.OpSetExpiry),
		"POST /v1/batch":        user, // each request in it needs what the single one needs

		// Rows need the rights of the ordinary key with the name of their collection.
		"GET /v1/rows/":         of(clientop.OpGet),
		"PUT /v1/rows/":         of(clientop.OpPut),
		"DELETE /v1/rows/":      of(clientop.OpDelete),
		"POST /v1/rows/":        user, // like a batch
		"GET /v1/range/":        of(clientop.OpRange),
		"GET /v1/watch/":        of(clientop.OpWatch),
		"/dynamo.v1.Rows/Do":    user, // its operation needs what that for a key needs
		"/dynamo.v1.Rows/Range": of(clientop.OpRange),
		"/dynamo.v1.Rows/Watch": {Op: clientop.OpWatch}, // any user; the watch checks its right before each batch

		// The delete of a collection reads its rows, and tells their number and some of their sort keys.
		"GET /v1/collections":           of(clientop.OpListCollections),
		"GET /v1/collections/":          of(clientop.OpCount),
		"DELETE /v1/collections/":       {Op: clientop.OpDelete, rights: readWrite},
		"/dynamo.v1.Collections/List":   of(clientop.OpListCollections),
		"/dynamo.v1.Collections/Count":  of(clientop.OpCount),
		"/dynamo.v1.Collections/Delete": {Op: clientop.OpDelete, rights: readWrite},

		// An addition to a guarded key shows its value, as INCR of Redis does.
		"POST /v1/guarded/":                {Op: clientop.OpGuardedAdd, rights: readWrite},
		"/dynamo.v1.Increments/AddGuarded": {Op: clientop.OpGuardedAdd, rights: readWrite},
		"/dynamo.v1.Increments/Hit":        of(clientop.OpHit),

		// A guarded key needs the same rights as an ordinary key, in its own database.
		"GET /v1/guarded/":          of(clientop.OpGuardedGet),
		"PUT /v1/guarded/":          of(clientop.OpGuardedWrite),
		"DELETE /v1/guarded/":       of(clientop.OpGuardedDelete),
		"GET /v1/guarded":           of(clientop.OpGuardedList),
		"/dynamo.v1.Guarded/Get":    of(clientop.OpGuardedGet),
		"/dynamo.v1.Guarded/Put":    of(clientop.OpGuardedWrite),
		"/dynamo.v1.Guarded/Delete": of(clientop.OpGuardedDelete),
		"/dynamo.v1.Guarded/Keys":   of(clientop.OpGuardedList),

		"/dynamo.v1.KV/Get":       of(clientop.OpGet),
		"/dynamo.v1.KV/Put":       of(clientop.OpPut),
		"/dynamo.v1.KV/Delete":    of(clientop.OpDelete),
		"/dynamo.v1.Lists/Keys":   of(clientop.OpList),
		"/dynamo.v1.Types/Fields": of(clientop.OpGetFields),
		"/dynamo.v1.Types/Update": of(clientop.OpUpdate),
		"/dynamo.v1.KV/Stream":    open, // each request in it needs what the single call needs

		// The console reads a key before it changes it, and a refusal can reveal the key's type.
		"GET /v1/content/":  of(clientop.OpGet),
		"POST /v1/content/": {Op: clientop.OpGuardedWrite, rights: readWrite},

		"GET /v1/explain/": of(clientop.OpInspect),
		"GET /v1/backup":   {rights: read}, // for the prefix of the request
		"POST /v1/backup":  readAll,
		"POST /v1/restore": {rights: readWrite}, // for the prefix of the request; it says which values differ

		"POST /v1/leave":                   adminAll,
		"POST /v1/remove":                  adminAll,
		"POST /v1/replace":                 adminAll,
		"POST /v1/layout":                  adminAll,
		"POST /v1/layout/fallbacks":        adminAll,
		"POST /v1/layout/redis-database-0": adminAll,
		"POST /v1/layout/cancel":           adminAll,
		"POST /v1/layout/accept-loss":      adminAll,
		"POST /v1/may-stop":                adminAll,

		"GET /v1/top": user, // it names only the keys that the user may read

		// These say nothing about keys.
		"GET /v1/status":         user,
		"GET /v1/layout":         user,
		"GET /v1/overview":       user,
		"GET /v1/rights":         user,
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
