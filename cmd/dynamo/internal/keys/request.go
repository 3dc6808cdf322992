package keys

import (
	"cmp"
	"net/url"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// The paths before keys.
const (
	valuesPath   = "/v1/kv/"
	countersPath = "/v1/counters/"
	setsPath     = "/v1/sets/"
	mapsPath     = "/v1/maps/"
	ttlPath      = "/v1/ttl/"
	rowsPath     = "/v1/rows/"
	watchPath    = "/v1/watch/"
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newPut(), newGet(), newDelete(), newCounter(), newSet(), newMap(), newTTL(), newKeys(), newCollections(), newRows(), newWatch(), newExplain()}
}

// request has the flags of the commands for keys. Those that only the node uses are not here; see queryOf and headerOf.
type request struct {
	remote.Node
	guarded   bool
	database  int
	ifMissing bool
	ifExists  bool
	ifVersion string
}

// register adds the flags of all these commands but explain.
func (q *request) register(cmd *cobra.Command, jsonUsage string) {
	q.Register(cmd, jsonUsage)
	cmd.Flags().String("quorum", "", "quorum: sloppy, strict (only owners count), each (strict in every datacentre), or local (strict in this datacentre if the node's setting is each) (default: the node's setting, but lists count only owners)")
	cmd.Flags().Duration("timeout", 0, "request timeout, 1ms to 1m (default: the node's setting)")
	cmd.Flags().String("request-id", "", "request ID for the node's logs (default: random)")
	cmd.Flags().String("traceparent", "", "W3C trace context, which makes the request part of your trace")
	cli.AllowNegativeNumbers(cmd)
	before := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		return cmp.Or(before(cmd, args), q.checkKind(cmd), cli.Usage(cmd, checkHeaders(cmd)))
	}
}

// registerRow adds the flag with which the key of a command is a collection.
func registerRow(cmd *cobra.Command) {
	cmd.Flags().String("row", "", "use the row with this sort key; KEY is then the name of its collection")
}

// registerRead adds the flags of the commands that read one key.
func registerRead(cmd *cobra.Command) {
	registerRow(cmd)
	cmd.Flags().Int("r", 0, "replicas that must answer (default: the node's setting)")
	cmd.Flags().String("seen", "", "context of an earlier read or write of the key, which the answer must cover")
	cmd.Flags().String("repair", "", "read repair: background (unless set), or blocking, so that later blocking reads never return an older state")
}

// registerWrite adds the flags of the commands that write.
func registerWrite(cmd *cobra.Command) {
	registerRow(cmd)
	cmd.Flags().Int("w", 0, "replicas that must store the write (default: the node's setting)")
	cmd.Flags().Int("r", 0, "replicas that must answer if the write reads the key first (default: the node's setting)")
	cmd.Flags().String("idempotency-key", "", "name of this write, of 1 to 255 bytes, for retries; a retried increment can still count twice")
}

// registerLifetime adds the flags that say when the value or the key expires.
func registerLifetime(cmd *cobra.Command, what string) {
	cmd.Flags().String("ttl", "", "time to live: the "+what+" expires after this time, such as 90s, 30m, 12h or 7d")
	cmd.Flags().String("expires", "", "the "+what+" expires at this time: RFC 3339, such as 2030-01-31T10:00:00Z, or Unix seconds")
}

// queryOf returns the flags that are set and that the node checks. Its parameters have the same names.
func queryOf(cmd *cobra.Command) url.Values {
	query := url.Values{}
	for _, name := range []string{"r", "w", "ttl", "expires", "window", "quorum", "timeout", "repair", "db", "row"} {
		if cmd.Flags().Changed(name) {
			query.Set(name, cmd.Flag(name).Value.String())
		}
	}
	for _, name := range []string{"latest", "values"} {
		if on, _ := cmd.Flags().GetBool(name); on {
			query.Set(name, "true")
		}
	}
	return query
}

// headerFlags returns the names of headers by the flags that set them.
func headerFlags() map[string]string {
	return map[string]string{
		"context": "Dynamo-Context", "seen": "Dynamo-Seen", "idempotency-key": "Idempotency-Key",
		"request-id": "Dynamo-Request-Id", "traceparent": "Traceparent",
	}
}

// textOf returns the value of a flag without the white space around it. It is empty if the command has no such flag.
func textOf(cmd *cobra.Command, name string) string {
	text, _ := cmd.Flags().GetString(name)
	return strings.TrimSpace(text)
}

// headerOf returns the headers that the flags set. Empty ones are not sent.
func headerOf(cmd *cobra.Command) map[string]string {
	header := map[string]string{}
	for flag, name := range headerFlags() {
		header[name] = textOf(cmd, flag)
	}
	return header
}

// checkHeaders refuses what no header can carry, and what the node would ignore.
func checkHeaders(cmd *cobra.Command) error {
	for flag := range headerFlags() {
		if err := cli.Require(!strings.ContainsFunc(textOf(cmd, flag), unicode.IsControl),
			"%s has a line break or another control character; it must be plain text", flag); err != nil {
			return err
		}
	}
	requestID := textOf(cmd, "request-id")
	return cmp.Or(
		cli.Require(!cmd.Flags().Changed("idempotency-key") || textOf(cmd, "idempotency-key") != "",
			"idempotency-key is empty; it must have 1 to 255 bytes"),
		cli.Require(requestID == "" || id.ValidRequestID(requestID),
			"request-id is %q; it must have up to %d of the characters A-Z a-z 0-9 . _ -", requestID, id.MaxRequestIDBytes),
	)
}

// requestOf returns a request with the parameters and headers of the flags.
func requestOf(cmd *cobra.Command, method, path, key string, query url.Values) *nodehttp.Request {
	if path == valuesPath && query.Has("row") {
		path = rowsPath
	}
	return &nodehttp.Request{Method: method, Path: path, Key: key, Query: query.Encode(), Header: headerOf(cmd)}
}

// send sends a request for a key; see remote.Node.Do.
func (q *request) send(cmd *cobra.Command, r *nodehttp.Request) (nodehttp.Answer, error) {
	if r.Key == "" {
		return nodehttp.Answer{}, emptyKey(cmd)
	}
	return q.Do(cmd.Context(), r)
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
	r := requestOf(cmd, method, valuesPath, key, query)
	r.Body = value
	a, err := q.send(cmd, r)
	if err != nil || !q.JSON {
		return err
	}
	return cli.PrintJSON(cmd, map[string]string{"context": a.Header.Get("Dynamo-Context")})
}

func emptyKey(cmd *cobra.Command) error {
	return cli.Usagef(cmd, "the key is empty; it must have 1 to 2048 bytes")
}
