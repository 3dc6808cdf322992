package keys

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

const (
	collectionsPath = "/v1/collections"
	collectionPath  = collectionsPath + "/" // before a name

	// maxSweeps limits the collections that are counted or deleted at once. A node deletes many rows of each at once.
	maxSweeps = 4
)

// listedCollection is a collection in a list, as JSON. Only one of the first two fields is set.
type listedCollection struct {
	Name       string `json:"name,omitempty"`
	NameBase64 []byte `json:"name_base64,omitempty"`
	Rows       *int   `json:"rows,omitempty"` // nil unless they were counted or deleted
}

func (c *listedCollection) name() string { return cmp.Or(c.Name, string(c.NameBase64)) }

// collectionList is a list of the collections with a prefix.
type collectionList struct {
	*request
	prefix string
	limit  int    // of all collections together; 0: none
	cursor string // of the first page that is not done yet; empty: the beginning
	method string // GET counts the rows of each collection, and DELETE deletes them; empty: neither
	prints bool

	found, rows int // so far
}

// newCollections returns the command dynamo collections.
func newCollections() *cobra.Command {
	l := collectionList{request: new(request)}
	cmd := &cobra.Command{
		Use:   "collections [PREFIX]",
		Short: "List or count the collections",
		Long: `Print the collections whose names begin with PREFIX, or all collections, one per
line, in no particular order. A collection exists while it has a row. Names are
quoted like those of 'dynamo keys'.

The list usually reads one row of each collection. --rows reads all of them.

If the list is interrupted, the exit code is not 0, and the message says how to
continue.`,
		Example: `  dynamo collections user/7/
  dynamo collections inbox/ --rows
  dynamo collections --count`,
		Args: cli.Arguments(0, 1),
	}
	l.register(cmd, `print {"name"} or, if a name is not UTF-8, {"name_base64"} on each line; with --count {"count"}; --rows adds "rows"`)
	cmd.Flags().Int("r", 0, "replicas that must answer (default: the node's setting)")
	cmd.Flags().IntVar(&l.limit, "limit", 0, "maximum collections to print (default: all)")
	cmd.Flags().StringVar(&l.cursor, "cursor", "", "where to resume, from the message of an earlier list with the same prefix")
	count := cmd.Flags().Bool("count", false, "print only the number of collections")
	rows := cmd.Flags().Bool("rows", false, "also print the number of rows, after a tab")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case l.limit < 1 && cmd.Flags().Changed("limit"):
			return cli.Usagef(cmd, "limit is %d; it must be at least 1", l.limit)
		case l.limit > 0 && *count:
			return cli.Usagef(cmd, "--limit and --count are mutually exclusive")
		}
		if len(args) > 0 {
			l.prefix = args[0]
		}
		if *rows {
			l.method = http.MethodGet
		}
		l.prints = !*count
		return l.finish(cmd, l.run(cmd))
	}
	return cmd
}

// finish prints the count, or how to go on. err is that of the list.
func (l *collectionList) finish(cmd *cobra.Command, err error) error {
	switch {
	case err != nil && l.cursor != "":
		return withHint(err, fmt.Sprintf("%s so far. To continue, repeat the command with --cursor %s", cli.Plural(l.found, "collection"), l.cursor))
	case err != nil:
	case !l.prints && l.method != "":
		return cli.PrintResult(cmd, l.JSON, map[string]int{"count": l.found, "rows": l.rows}, fmt.Sprintf("%d\t%d\n", l.found, l.rows))
	case !l.prints:
		return cli.PrintResult(cmd, l.JSON, map[string]int{"count": l.found}, fmt.Sprintln(l.found))
	case l.cursor != "":
		_, err = fmt.Fprintln(cmd.ErrOrStderr(), "There may be more collections: repeat the command with --cursor", l.cursor)
	}
	return err
}

// run handles all pages of the list, up to its limit.
func (l *collectionList) run(cmd *cobra.Command) error {
	query := queryOf(cmd)
	query.Del("w") // it is for the deletes
	query.Set("prefix", l.prefix)
	for {
		if l.cursor != "" {
			query.Set("cursor", l.cursor)
		}
		if l.limit > 0 {
			query.Set("limit", strconv.Itoa(l.limit-l.found))
		}
		var page struct {
			Collections []listedCollection
			Cursor      string
		}
		r := requestOf(cmd, http.MethodGet, collectionsPath, "", query)
		if l.method == http.MethodDelete {
			confirmDeletes(cmd, r)
		}
		a, err := l.Do(cmd.Context(), r)
		if err != nil {
			return err
		}
		if err := l.Decode(a, &page); err != nil {
			return err
		}
		if err := l.take(cmd, page.Collections); err != nil {
			return err
		}
		if l.cursor = page.Cursor; l.cursor == "" || l.limit > 0 && l.found >= l.limit {
			return nil
		}
	}
}

// take counts or deletes the rows of some collections, and prints them, as far as the list does these.
func (l *collectionList) take(cmd *cobra.Command, page []listedCollection) error {
	if err := l.sweepAll(cmd, page); err != nil {
		return err
	}
	var text []byte
	for _, c := range page {
		line := []byte(keyText(c.name()))
		if c.Rows != nil {
			l.rows += *c.Rows
			line = fmt.Appendf(line, "\t%d", *c.Rows)
		}
		if l.JSON {
			line, _ = json.Marshal(c) // cannot fail for a plain struct
		}
		text = append(append(text, line...), '\n')
	}
	l.found += len(page)
	if !l.prints {
		return nil
	}
	return cli.Write(cmd, text)
}

// sweepAll sets the rows of some collections, if the list has a method. The first failure cancels the other requests.
func (l *collectionList) sweepAll(cmd *cobra.Command, page []listedCollection) error {
	if l.method == "" {
		return nil
	}
	sweeps, ctx := errgroup.WithContext(cmd.Context())
	sweeps.SetLimit(maxSweeps)
	for i := 0; i < len(page) && ctx.Err() == nil; i++ {
		c, query := &page[i], queryOf(cmd)
		if l.method == http.MethodGet {
			query.Del("w") // of a dry run
		}
		sweeps.Go(func() error {
			rows, err := l.sweep(ctx, cmd, l.method, c.name(), query)
			if err != nil {
				return fmt.Errorf("collection %q: %w", c.name(), err)
			}
			c.Rows = &rows
			return nil
		})
	}
	if err := sweeps.Wait(); err != nil || cmd.Context().Err() == nil {
		return err
	}
	return cli.Exitf(cli.ExitNotDone, "interrupted")
}

// sweep counts the rows of a collection with the method GET, or deletes them with DELETE, and returns their number.
func (q *request) sweep(ctx context.Context, cmd *cobra.Command, method, collection string, query url.Values) (rows int, err error) {
	for {
		var step struct {
			Count  int
			Cursor string
		}
		a, err := q.Do(ctx, requestOf(cmd, method, collectionPath, collection, query))
		if err == nil {
			err = q.Decode(a, &step)
		}
		if rows += step.Count; err != nil || step.Cursor == "" {
			return rows, err
		}
		query.Set("cursor", step.Cursor)
	}
}

// printCount is dynamo rows --count.
func (q *request) printCount(cmd *cobra.Command, collection string) error {
	if err := excludeFlags(cmd, "count", "limit", "reverse", "latest"); err != nil {
		return err
	}
	rows, err := q.sweep(cmd.Context(), cmd, http.MethodGet, collection, rangeQuery(cmd))
	if err != nil {
		return err
	}
	return cli.PrintResult(cmd, q.JSON, map[string]int{"count": rows}, fmt.Sprintln(rows))
}

// excludeFlags returns an error if one of the others is set beside a flag.
func excludeFlags(cmd *cobra.Command, flag string, others ...string) error {
	for _, other := range others {
		if cmd.Flags().Changed(other) {
			return cli.Usagef(cmd, "--%s and --%s are mutually exclusive", other, flag)
		}
	}
	return nil
}
