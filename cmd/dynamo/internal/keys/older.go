package keys

import (
	"context"
	"net/http"
	"strings"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/server/sizes"
)

// do sends a request like remote.Node.Do. If the node is too old for it, the error says so, because the node itself
// blames the request.
func (q *request) do(ctx context.Context, r *nodehttp.Request) (nodehttp.Answer, error) {
	a, err := q.Do(ctx, r)
	return a, q.blameRelease(r, a, err)
}

// blameRelease returns the error of a request.
func (q *request) blameRelease(r *nodehttp.Request, a nodehttp.Answer, err error) error {
	if err == nil {
		return nil
	}
	if feature := missingFeature(r, a.Failure()); feature != "" {
		err = cli.Exitf(cli.ExitNotDone, "the node at %s runs a release without %s; upgrade all nodes", q.Addr(), feature)
	}
	return err
}

// missingFeature returns what a node lacks that has refused a request in the words of an older release, or nothing.
func missingFeature(r *nodehttp.Request, f nodehttp.Failure) string {
	switch {
	case f.Code == "no_such_path":
		return map[string]string{
			nodehttp.GuardedPath: "guarded keys", nodehttp.GuardedKeysPath: "guarded keys",
			countersPath: "counters", setsPath: "sets", mapsPath: "maps", ttlPath: "'dynamo ttl'", rowsPath: "rows", watchPath: "rows",
			collectionsPath: "lists of collections", collectionPath: "counts and deletes of collections", sizes.Path: "--sizes",
		}[r.Path]
	case strings.HasPrefix(f.Message, `the query parameter "row" is unknown`):
		return "rows"
	case strings.HasPrefix(f.Message, `the query parameter "window" is unknown`):
		return "--window"
	case f.Code == "method_not_allowed" && r.Path == nodehttp.GuardedPath:
		return "increments of guarded keys"
	case strings.HasPrefix(f.Message, `the query parameter "latest" is unknown`):
		return "--latest"
	case strings.HasPrefix(f.Message, `the query parameter "values" is unknown`):
		return "--values"
	case r.Method == http.MethodPost && strings.HasPrefix(f.Message, "ttl and expires are only allowed for PUT"):
		return "--ttl and --expires for counters, sets and maps"
	}
	return ""
}
