package keys

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
)

// newGet returns the command dynamo get.
func newGet() *cobra.Command {
	var q request
	cmd := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the value of a key",
		Long: `Print the value of a key unchanged. On a terminal, add a line break if the value
does not end with one.

If clients have written a key without seeing each other's values, the key has
several siblings. They are printed as JSON, as with --json, and the exit code is
3. To replace them with one value, use 'dynamo put' with the printed context. If
the key is not found, the exit code is 1.

--latest prints only the sibling with the latest timestamp, as Redis' GET does.
Its context covers all siblings, so a put with it drops the others.

A set or a map is printed as 'dynamo set get' or 'dynamo map get' prints it. The
exit code is then 4, so that no script mistakes it for a value.

With --seen, the answer has at least what an earlier command has printed or
written. If no node has it within the timeout, the exit code is 4.

With --guarded, the version of the key goes to standard error. --json then
prints {"version","data","expires"}, or the version "0" if the key is not found.`,
		Example: `  dynamo get greeting
  dynamo get session/7 --latest
  seen=$(dynamo put greeting hi --json | jq -r .context)
  dynamo get greeting --seen "$seen"
  dynamo get greeting --json | jq -r '.siblings[].data | @base64d'
  dynamo get lock --guarded --json | jq -r .version`,
		Args: cli.Arguments(1, 1),
	}
	q.register(cmd, `print {"context","siblings":[{"data","timestamp","expires"}]}, with the data in base64; expires is missing if the value never expires`)
	q.registerGuarded(cmd)
	registerRead(cmd)
	cmd.Flags().Bool("latest", false, "print only the latest sibling")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return q.get(cmd, args[0]) }
	return cmd
}

// get reads a key and prints the result.
func (q *request) get(cmd *cobra.Command, key string) error {
	if q.guarded {
		return q.getGuarded(cmd, key)
	}
	a, failure := q.send(cmd, requestOf(cmd, http.MethodGet, valuesPath, key, queryOf(cmd)))
	var e *cli.Error
	missing := errors.As(failure, &e) && e.Code == cli.ExitNotFound
	if missing {
		e.Err = fmt.Errorf("%s is not found", nameOf(cmd, key))
		if cli.IsTerminal(cmd.ErrOrStderr()) && !cmd.Flags().Changed("row") {
			e.Hint = "For a lock or another guarded key, add --guarded."
		}
	}
	if a.Status == http.StatusConflict {
		return q.getSetOrMap(cmd, key)
	}
	if failure != nil && (!missing || !q.JSON) {
		return failure
	}
	f, err := foundIn(a)
	if err != nil {
		return err
	}
	if q.JSON || len(f.Siblings) > 1 {
		if err := cli.PrintJSON(cmd, f); err != nil {
			return err
		}
	}
	switch {
	case missing:
		return failure
	case len(f.Siblings) > 1:
		return siblingsError(cmd, key, len(f.Siblings))
	case q.JSON:
		return nil
	}
	return printValue(cmd, a.Body)
}

// getSetOrMap prints a key that is no value. It still fails, and prints no context, so that a script that expects a
// value neither uses the content nor replaces it.
func (q *request) getSetOrMap(cmd *cobra.Command, key string) error {
	query := queryOf(cmd)
	query.Del("latest") // these types have no siblings
	typ := "set"
	a, err := q.send(cmd, requestOf(cmd, http.MethodGet, setsPath, key, query))
	if a.Status == http.StatusConflict {
		typ = "map"
		a, err = q.send(cmd, requestOf(cmd, http.MethodGet, mapsPath, key, query))
	}
	if err != nil {
		return err
	}
	t := typedJSON{Expires: a.Header.Get("Dynamo-Expires")}
	if err := q.Decode(a, &t); err != nil {
		return err
	}
	if err := q.printTyped(cmd, &t); err != nil {
		return err
	}
	return &cli.Error{
		Code: cli.ExitNotDone, Err: fmt.Errorf("%s is a %s, not a value", nameOf(cmd, key), typ),
		Hint: fmt.Sprintf("To read it with exit code 0: dynamo %s get %s%s", typ, shell.Argument(key, "KEY"), givenFlags(cmd)),
	}
}

// siblingsError returns the error for a key with several siblings.
func siblingsError(cmd *cobra.Command, key string, n int) error {
	return &cli.Error{
		Code: cli.ExitSiblings, Err: fmt.Errorf("%s has %d siblings, which were written concurrently", nameOf(cmd, key), n),
		Hint: fmt.Sprintf("To replace them with one value: dynamo put %s VALUE --context CONTEXT%s, with the printed context.",
			shell.Argument(key, "KEY"), givenFlags(cmd)),
	}
}

// printValue prints a value without changes. On a terminal it adds a missing line break, so
// that the prompt is on a line of its own.
func printValue(cmd *cobra.Command, value []byte) error {
	if cli.IsTerminal(cmd.OutOrStdout()) && len(value) > 0 && !bytes.HasSuffix(value, []byte("\n")) {
		value = append(value, '\n')
	}
	return cli.Write(cmd, value)
}

// sibling is one of several values of a key, as JSON.
type sibling struct {
	Data      string `json:"data"` // base64
	Timestamp string `json:"timestamp"`
	Expires   string `json:"expires,omitempty"`
}

// found is the result of a get, as JSON. A node sends several siblings in this form, and
// --json prints it.
type found struct {
	Context  string    `json:"context"`
	Siblings []sibling `json:"siblings"`
}

// foundIn returns the result in a response to a get.
func foundIn(a nodehttp.Answer) (found, error) {
	f := found{Context: a.Header.Get("Dynamo-Context"), Siblings: []sibling{}}
	switch a.Status {
	case http.StatusOK:
		f.Siblings = append(f.Siblings, sibling{base64.StdEncoding.EncodeToString(a.Body), a.Header.Get("Dynamo-Timestamp"), a.Header.Get("Dynamo-Expires")})
	case http.StatusMultipleChoices:
		if err := json.Unmarshal(a.Body, &f); err != nil {
			return f, cli.Exitf(cli.ExitUnreachable, "the node's response is malformed: %w", err)
		}
	}
	return f, nil
}
