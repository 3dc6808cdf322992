package users

import "slices"

// Need says what a client must be allowed to do to make a request.
type Need struct {
	open   bool    // clients need not say who they are
	rights []Right // none: any user may do it
	all    bool    // the rights must be for all keys, and not only for those of the request
}

// needs has what each request needs: those over HTTP by their method and path, and those over gRPC by
// their path. A path that ends with a slash is the beginning of others. What is missing here is not
// served to anybody.
//
//nolint:gochecknoglobals // a table that is never written
var needs = func() map[string]Need {
	open, user := Need{open: true}, Need{}
	read, write, admin := Need{rights: []Right{Read}}, Need{rights: []Right{Write}}, Need{rights: []Right{Admin}}
	readAll, adminAll := Need{rights: []Right{Read}, all: true}, Need{rights: []Right{Admin}, all: true}
	return map[string]Need{
		"GET /v1/kv/":    read,
		"PUT /v1/kv/":    write,
		"DELETE /v1/kv/": write,
		"GET /v1/keys":   read,

		"GET /v1/counters/":    read,
		"POST /v1/counters/":   write,
		"DELETE /v1/counters/": write,
		"GET /v1/sets/":        read,
		"POST /v1/sets/":       write,
		"DELETE /v1/sets/":     write,
		"GET /v1/maps/":        read,
		"POST /v1/maps/":       write,
		"DELETE /v1/maps/":     write,

		"GET /v1/ttl/":          read,
		"PUT /v1/ttl/":          write,
		"DELETE /v1/ttl/":       write,
		"/dynamo.v1.Expiry/Get": read,
		"/dynamo.v1.Expiry/Set": write,
		"POST /v1/batch":        user, // each request in it needs what the single one needs

		// Rows need the rights of the ordinary key with the name of their collection.
		"GET /v1/rows/":         read,
		"PUT /v1/rows/":         write,
		"DELETE /v1/rows/":      write,
		"POST /v1/rows/":        user, // like a batch
		"GET /v1/range/":        read,
		"GET /v1/watch/":        read,
		"/dynamo.v1.Rows/Do":    user, // its operation needs what that for a key needs
		"/dynamo.v1.Rows/Range": read,
		"/dynamo.v1.Rows/Watch": user, // each batch needs what a range needs

		// The delete of a collection reads its rows, and tells their number and some of their sort keys.
		"GET /v1/collections":           read,
		"GET /v1/collections/":          read,
		"DELETE /v1/collections/":       {rights: []Right{Read, Write}},
		"/dynamo.v1.Collections/List":   read,
		"/dynamo.v1.Collections/Count":  read,
		"/dynamo.v1.Collections/Delete": {rights: []Right{Read, Write}},

		// A guarded key needs the rights of the ordinary key with its name, whatever its database is.
		"GET /v1/guarded/":          read,
		"PUT /v1/guarded/":          write,
		"DELETE /v1/guarded/":       write,
		"GET /v1/guarded":           read,
		"/dynamo.v1.Guarded/Get":    read,
		"/dynamo.v1.Guarded/Put":    write,
		"/dynamo.v1.Guarded/Delete": write,
		"/dynamo.v1.Guarded/Keys":   read,

		"/dynamo.v1.KV/Get":       read,
		"/dynamo.v1.KV/Put":       write,
		"/dynamo.v1.KV/Delete":    write,
		"/dynamo.v1.Lists/Keys":   read,
		"/dynamo.v1.Types/Fields": read,
		"/dynamo.v1.Types/Update": write,
		"/dynamo.v1.KV/Stream":    open, // each request in it needs what the single call needs

		"GET /v1/explain/": admin,
		"GET /v1/backup":   readAll,
		"POST /v1/backup":  readAll,
		"POST /v1/restore": {rights: []Right{Read, Write}, all: true}, // it says which values differ

		"POST /v1/leave":              adminAll,
		"POST /v1/remove":             adminAll,
		"POST /v1/replace":            adminAll,
		"POST /v1/layout":             adminAll,
		"POST /v1/layout/fallbacks":   adminAll,
		"POST /v1/layout/cancel":      adminAll,
		"POST /v1/layout/accept-loss": adminAll,
		"POST /v1/may-stop":           adminAll,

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
