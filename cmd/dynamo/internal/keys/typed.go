package keys

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
)

// lifetimeHelp is a paragraph of the help of counter, set and map.
const lifetimeHelp = `With --ttl (time to live) or --expires, every change also resets when the whole
key expires. A change without them keeps the expiry. 'dynamo delete' deletes a
key of any type.`

// typedJSON is a counter, a set or a map, or the result of its change. A node sends the content in this form.
type typedJSON struct {
	Context string `json:"context,omitempty"`
	Value   *int64 `json:"value,omitempty"`   // of a counter, or of the only field to which a change has added
	Changed *int64 `json:"changed,omitempty"` // members or fields that a change has created or removed
	parts
	Expires string `json:"expires,omitempty"`
	TTL     int64  `json:"ttl_ms,omitempty"` // until the window of an increment ends
}

// sendTyped sends a request for a counter, a set or a map.
func (q *request) sendTyped(cmd *cobra.Command, method, path, key string, body []byte) (t typedJSON, err error) {
	r := requestOf(cmd, method, path, key, queryOf(cmd))
	r.Body = body
	if q.guarded {
		r.Path = nodehttp.GuardedPath
	}
	if q.ifExists {
		r.IfExists()
	}
	a, err := q.send(cmd, r)
	if err != nil {
		return t, q.explainFailure(cmd, r, a, err)
	}
	t.Context, t.Expires = a.Header.Get("Dynamo-Context"), a.Header.Get("Dynamo-Expires")
	err = q.Decode(a, &t)
	return t, err
}

// explainFailure adds the key and a hint to the error of a request for a counter, a set, a map or a TTL.
func (q *request) explainFailure(cmd *cobra.Command, r *nodehttp.Request, a nodehttp.Answer, err error) error {
	e, ok := errors.AsType[*cli.Error](err)
	switch {
	case !ok:
	case e.Code == cli.ExitNotFound:
		return q.notFound(cmd, r.Key)
	case a.Failure().Code == "wrong_type":
		e.Err = fmt.Errorf("%s is not a %s", nameOf(cmd, r.Key), cmd.Parent().Name())
		e.Hint = fmt.Sprintf("To see what it is: dynamo get %s%s", shell.Argument(r.Key, "KEY"), remote.GivenFlags(cmd))
	case e.Code == cli.ExitUnknown && r.Method == http.MethodPost:
		e.Hint = strings.TrimSpace("Do not retry an increment: it may count twice, even with the same --idempotency-key.\n" + e.Hint)
	}
	return err
}

// notFound returns the error for a key that does not exist.
func (q *request) notFound(cmd *cobra.Command, key string) error {
	if q.guarded {
		return cli.Exitf(cli.ExitNotFound, "the guarded key %q is not found in database %d", key, q.database)
	}
	return cli.Exitf(cli.ExitNotFound, "%s is not found", nameOf(cmd, key))
}

// printTyped prints a number, members or fields.
func (q *request) printTyped(cmd *cobra.Command, t *typedJSON) error {
	if q.JSON {
		return cli.PrintJSON(cmd, t)
	}
	var lines strings.Builder
	if t.Value != nil {
		fmt.Fprintln(&lines, *t.Value)
	}
	for _, item := range t.items("\t") {
		lines.WriteString(item + "\n")
	}
	return cli.Write(cmd, lines.String())
}

// reader completes a command that reads the key in its first argument. If there is a second one, pick prints the
// member or field with this name.
func reader(cmd *cobra.Command, path, jsonUsage string, pick func(q *request, t *typedJSON, name string) error) *cobra.Command {
	var q request
	q.register(cmd, jsonUsage)
	registerRead(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		t, err := q.sendTyped(cmd, http.MethodGet, path, args[0], nil)
		switch {
		case err != nil:
			return err
		case len(args) > 1:
			return pick(&q, &t, args[1])
		}
		return q.printTyped(cmd, &t)
	}
	return cmd
}

// changer completes a command that changes the key in its first argument. bodyOf returns the change for the other ones.
func changer(cmd *cobra.Command, path string, bodyOf func(args []string) ([]byte, error)) *cobra.Command {
	return new(request).changer(cmd, path, bodyOf)
}

// changer is the function changer for a command that has further flags in q.
func (q *request) changer(cmd *cobra.Command, path string, bodyOf func(args []string) ([]byte, error)) *cobra.Command {
	q.register(cmd, `print {"context"}, with the new "value" of a number, or with how many members or fields were created or removed in "changed"`)
	registerWrite(cmd)
	registerLifetime(cmd, "whole key")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		body, err := bodyOf(args[1:])
		if err != nil {
			return err
		}
		t, err := q.sendTyped(cmd, http.MethodPost, path, args[0], body)
		if err != nil {
			return err
		}
		return q.printTyped(cmd, &t)
	}
	return cmd
}

// encode returns the body of a change with one action.
func encode(action string, content any) []byte {
	body, _ := json.Marshal(map[string]any{action: content}) // cannot fail for texts, bytes and numbers
	return body
}

// listChanger completes a command that does the same with all members or fields in its arguments.
func listChanger(cmd *cobra.Command, path, action string) *cobra.Command {
	cmd.Args = cli.Arguments(2, 1+types.MaxChanges)
	return changer(cmd, path, func(args []string) ([]byte, error) {
		names := make([][]byte, len(args))
		for i, name := range args {
			names[i] = []byte(name)
		}
		return encode(action+"_base64", names), nil
	})
}

// newChange returns the command change of a set or a map, which passes JSON to the node.
func newChange(typ, path, example string) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "change KEY [JSON|-]",
		Short: "Make several changes to a " + typ + " in one step",
		Long: `Make up to 10,000 changes in one step. JSON is as in the HTTP API:

  ` + example + `

Without JSON, or with -, read it from standard input. With --file, read it from
a file. For bytes that are not UTF-8, append _base64 to the name of the action,
and encode its members, fields and values.`,
		Example: "  dynamo " + typ + " change user/7 --file changes.json",
		Args:    cli.Arguments(1, 2),
	}
	changer(cmd, path, func(args []string) ([]byte, error) { return valueFrom(cmd, "JSON", args, file) })
	cmd.Flags().StringVar(&file, "file", "", "read the JSON from this file")
	return cmd
}

// amountIn returns the number in the arguments, or 1 if there is none.
func amountIn(cmd *cobra.Command, args []string) (int64, error) {
	if len(args) == 0 {
		return 1, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(args[0]), 10, 64)
	if err != nil {
		return 0, cli.Usagef(cmd, "the number is %q; it must be a 64-bit integer, such as 5 or -5", args[0])
	}
	return n, nil
}
