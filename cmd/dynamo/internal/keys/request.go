package keys

import (
	"net/url"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newPut(), newGet(), newDelete(), newKeys(), newExplain()}
}

// request has the flags of the commands for keys. Those that only the node uses are not here; see queryOf.
type request struct {
	remote.Node
	context string // of a write
	seen    string // context that a get must cover

	guarded   bool
	database  int
	ifMissing bool
	ifVersion string
}

// register adds the flags of all these commands but explain.
func (q *request) register(cmd *cobra.Command, jsonUsage string) {
	q.Register(cmd, jsonUsage)
	cmd.Flags().String("quorum", "", "quorum: sloppy, strict for owners only, local in this datacentre, or each for all of them (default: the node's setting)")
	cmd.Flags().Duration("timeout", 0, "timeout of the request, 1ms to 1m (default: the node's setting)")
	q.registerGuarded(cmd)
}

// registerWrite adds the flags of the commands that write.
func (q *request) registerWrite(cmd *cobra.Command, contextUsage string) {
	cmd.Flags().StringVar(&q.context, "context", "", contextUsage)
	cmd.Flags().Int("w", 0, "replicas that must store the write (default: the node's setting)")
	q.registerConditions(cmd)
}

// queryOf returns the flags that are set and that the node checks. Its parameters have the same names.
func queryOf(cmd *cobra.Command) url.Values {
	query := url.Values{}
	for _, name := range []string{"r", "w", "ttl", "expires", "quorum", "timeout", "repair", "db"} {
		if cmd.Flags().Changed(name) {
			query.Set(name, cmd.Flag(name).Value.String())
		}
	}
	return query
}

// write sends a PUT or DELETE. Without the flag --context it overwrites all stored
// versions. An empty context must not do that: it comes from a key that was never written,
// or from a command that has failed.
func (q *request) write(cmd *cobra.Command, method, key string, value []byte) error {
	if q.guarded {
		return q.writeGuarded(cmd, method, key, value)
	}
	query := queryOf(cmd)
	if !cmd.Flags().Changed("context") {
		query.Set("overwrite", "true")
	}
	a, err := q.send(cmd, method, key, query, value)
	if err != nil || !q.JSON {
		return err
	}
	return cli.PrintJSON(cmd, map[string]string{"context": a.Header.Get("Dynamo-Context")})
}

// send sends a request for a key; see remote.Node.Do.
func (q *request) send(cmd *cobra.Command, method, key string, query url.Values, body []byte) (nodehttp.Answer, error) {
	if key == "" {
		return nodehttp.Answer{}, emptyKey(cmd)
	}
	return q.Do(cmd.Context(), &nodehttp.Request{
		Method: method, Path: "/v1/kv/", Key: key, Query: query.Encode(), Body: body,
		Header: map[string]string{"Dynamo-Context": q.context, "Dynamo-Seen": q.seen},
	})
}

func emptyKey(cmd *cobra.Command) error {
	return cli.Usagef(cmd, "the key is empty; it must have 1 to 2048 bytes")
}
