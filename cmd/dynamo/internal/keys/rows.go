package keys

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
)

// nameOf names the key of a command in a message, or its row.
func nameOf(cmd *cobra.Command, key string) string {
	if cmd.Flags().Changed("row") {
		return fmt.Sprintf("the row %q of %q", cmd.Flag("row").Value, key)
	}
	return fmt.Sprintf("the key %q", key)
}

// givenFlags returns the flags with which another command reaches the same key or row.
func givenFlags(cmd *cobra.Command) string {
	if cmd.Flags().Changed("row") {
		return " --row " + shell.Argument(cmd.Flag("row").Value.String(), "ROW") + remote.GivenFlags(cmd)
	}
	return remote.GivenFlags(cmd)
}

// listedRow is a row in a range or a watch, as JSON.
type listedRow struct {
	Row       string
	RowBase64 []byte `json:"row_base64"`
	Type      string
	Values    []struct{ Data []byte }
	parts
	Omitted, Deleted bool
}

// line returns the sort key and the content as text.
func (r *listedRow) line() string {
	k := listedKey{Key: r.Row, KeyBase64: r.RowBase64, Type: cmp.Or(r.Type, "value"), parts: r.parts, Omitted: r.Omitted}
	if r.Deleted {
		k.Type = "deleted"
	}
	for _, v := range r.Values {
		k.Values = append(k.Values, listedValue{ValueBase64: v.Data})
	}
	return k.line()
}

// rangeQuery returns the parameters of a range or a watch.
func rangeQuery(cmd *cobra.Command) url.Values {
	query := queryOf(cmd)
	for _, name := range []string{"from", "to", "prefix", "reverse", "cursor"} {
		if cmd.Flags().Changed(name) {
			query.Set(name, cmd.Flag(name).Value.String())
		}
	}
	return query
}

// oneCollection accepts the name of a collection.
func oneCollection(cmd *cobra.Command, args []string) error {
	if err := cli.Arguments(1, 1)(cmd, args); err != nil {
		return err
	}
	return cli.Usage(cmd, cli.Require(args[0] != "", "the collection name is empty; it must have 1 to 512 bytes"))
}

// newRows returns the command dynamo rows.
func newRows() *cobra.Command {
	var q request
	var limit int
	var count bool
	cmd := &cobra.Command{
		Use:   "rows COLLECTION",
		Short: "Print the rows of a collection in order",
		Long: `Print the rows of a collection in the order of their sort keys, which are
compared as bytes. Each line has the sort key, the type and the content, as with
'dynamo keys --values'. Collections are created implicitly: write rows with the
--row flag of put, counter, set or map.

If the list is interrupted, the exit code is not 0, and the message says how to
continue.`,
		Example: `  dynamo put inbox/ada --row 2026-12-26T10:00 hello
  dynamo rows inbox/ada --reverse --limit 20
  dynamo rows inbox/ada --count
  dynamo rows inbox/ada --prefix 2026 --json | jq -r '.values[].data | @base64d'`,
		Args: oneCollection,
	}
	q.register(cmd, `print {"row","values":[{"data"}],"context"} on each line, with the data in base64; sets and maps have "type", and "members" or "fields"; with --count {"count"}`)
	cmd.Flags().String("from", "", "the lowest sort key")
	cmd.Flags().String("to", "", "only sort keys below this one")
	cmd.Flags().String("prefix", "", "only sort keys that begin with this text")
	cmd.Flags().Bool("reverse", false, "begin with the highest sort key")
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum rows to print (default: all)")
	cmd.Flags().String("cursor", "", "where to resume, from the message of an earlier list with the same flags")
	cmd.Flags().BoolVar(&count, "count", false, "print only the number of rows")
	cmd.Flags().Bool("latest", false, "print only the latest sibling")
	cmd.Flags().Int("r", 0, "replicas that must answer (default: the node's setting)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if limit < 1 && cmd.Flags().Changed("limit") {
			return cli.Usagef(cmd, "limit is %d; it must be at least 1", limit)
		}
		if count {
			return q.printCount(cmd, args[0])
		}
		return q.printRows(cmd, args[0], limit)
	}
	return cmd
}

// printRows prints the pages of a range, up to a limit unless that is 0.
func (q *request) printRows(cmd *cobra.Command, collection string, limit int) error {
	for query, printed := rangeQuery(cmd), 0; ; {
		if limit > 0 {
			query.Set("limit", strconv.Itoa(limit-printed))
		}
		var page struct {
			Rows   []json.RawMessage
			Cursor string
		}
		a, err := q.Do(cmd.Context(), requestOf(cmd, http.MethodGet, rowsPath, collection, query))
		if e, ok := errors.AsType[*cli.Error](err); ok && printed > 0 {
			e.Hint = strings.TrimSpace(fmt.Sprintf("%s\n%s printed. To continue, repeat the command with --cursor %s", e.Hint, cli.Plural(printed, "row"), query.Get("cursor")))
		}
		if err != nil {
			return err
		}
		if err := cmp.Or(q.Decode(a, &page), cli.Write(cmd, q.rowsText(page.Rows))); err != nil || page.Cursor == "" {
			return err
		}
		if printed += len(page.Rows); printed == limit && limit > 0 {
			_, err := fmt.Fprintln(cmd.ErrOrStderr(), "There may be more rows: repeat the command with --cursor", page.Cursor)
			return err
		}
		query.Set("cursor", page.Cursor)
	}
}

// rowsText returns the lines for some rows.
func (q *request) rowsText(rows []json.RawMessage) []byte {
	var b bytes.Buffer
	for _, text := range rows {
		var row listedRow
		if !q.JSON && json.Unmarshal(text, &row) == nil {
			text = []byte(row.line())
		}
		b.Write(text)
		b.WriteByte('\n')
	}
	return b.Bytes()
}
