package keys

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// keyList is a run of dynamo keys.
type keyList struct {
	request
	prefix string
	limit  int    // of all keys together; 0: none
	cursor string // of the first page that is not printed yet; empty: the beginning
	count  bool
	values bool
	sizes  bool
	all    bool // with sizes: no sample
	// deletes means that dynamo delete --prefix lists the keys, and deletes them instead of printing them.
	deletes bool
	dryRun  bool    // with deletes: it only counts
	found   int     // keys so far
	from    float64 // share of all keys before the first page
	shown   *cli.Progress
}

// newKeys returns the command dynamo keys.
func newKeys() *cobra.Command {
	var k keyList
	cmd := &cobra.Command{
		Use:   "keys [PREFIX]",
		Short: "List or count the keys, or show their sizes",
		Long: `Print the keys that begin with PREFIX, or all keys, one per line, in no
particular order. Keys that are written or deleted meanwhile may or may not be
listed.

A key that begins with a quote or is not plain text, such as a key with a line
break, is printed in double quotes and with escapes, as in Go or JSON. Scripts
should therefore read --json, and delete keys with 'dynamo delete --prefix'.

With --values, tabs separate the key, its type (value, set or map), and its
siblings, members, or fields as NAME=VALUE. All are quoted like keys. Content
larger than 2 MiB is omitted, and so is that of a guarded set or map. The type
is then followed by "(omitted)".

If the list is interrupted, the exit code is not 0, and the message says how to
continue. Nodes give priority to other requests, so a list may take a while.

--sizes shows what uses the disk space: the bytes and keys of each prefix, the
share of these bytes without a TTL, and the largest keys that it has seen. It
includes guarded keys and rows. It reads a sample, which takes at most 10 s
unless you set --timeout. With a PREFIX, it breaks that prefix down further.`,
		Example: `  dynamo keys cart/
  dynamo keys cart/ --values
  dynamo keys --count
  dynamo keys --guarded --db 2
  dynamo keys --sizes
  dynamo keys --sizes --prefix cache: --all
  dynamo keys --json | jq -r '.key // (.key_base64 | @base64d)'`,
		Args: cli.Arguments(0, 1),
	}
	k.register(cmd, `print {"key"} or, if a key is not UTF-8, {"key_base64"} on each line; with --count {"count"}; --values adds "type", and "values", "members" or "fields"; with --sizes one object`)
	k.registerGuarded(cmd)
	cmd.Flags().Int("r", 0, "replicas that must answer (default: the node's setting)")
	cmd.Flags().IntVar(&k.limit, "limit", 0, "maximum keys to print (default: all; with --sizes, 20 prefixes and 20 keys)")
	cmd.Flags().StringVar(&k.cursor, "cursor", "", "where to resume, from the message of an earlier list with the same prefix")
	cmd.Flags().BoolVar(&k.count, "count", false, "print only the number of keys")
	cmd.Flags().BoolVar(&k.values, "values", false, "also print the type and the content of each key")
	cmd.Flags().Bool("latest", false, "with --values: print only the latest sibling")
	cmd.Flags().StringVar(&k.prefix, "prefix", "", "the same as the PREFIX argument")
	cmd.Flags().BoolVar(&k.sizes, "sizes", false, "print the keys and bytes of each prefix, and the largest keys, from a sample")
	cmd.Flags().BoolVar(&k.all, "all", false, "with --sizes: read all keys, as background work")
	cmd.RunE = k.runKeys
	return cmd
}

// runKeys checks the arguments of dynamo keys, and runs it.
func (k *keyList) runKeys(cmd *cobra.Command, args []string) error {
	switch {
	case k.limit < 0 || k.limit == 0 && cmd.Flags().Changed("limit"):
		return cli.Usagef(cmd, "limit is %d; it must be at least 1", k.limit)
	case k.limit > 0 && k.count:
		return cli.Usagef(cmd, "--limit and --count are mutually exclusive")
	case k.values && k.count:
		return cli.Usagef(cmd, "--values and --count are mutually exclusive")
	case k.all && !k.sizes:
		return cli.Usagef(cmd, "--all needs --sizes")
	case len(args) > 0 && cmd.Flags().Changed("prefix"):
		return cli.Usagef(cmd, "there are two prefixes; use either the argument or --prefix")
	}
	if len(args) > 0 {
		k.prefix = args[0]
	}
	if k.sizes {
		return k.runSizes(cmd)
	}
	return k.run(cmd)
}

// keysPage is the answer of /v1/keys.
type keysPage struct {
	Keys   []listedKey
	Cursor string
}

// fetched is an answer with a page, or why there is none.
type fetched struct {
	answer nodehttp.Answer
	err    error
}

// run prints or counts the keys. It fetches the next page while it decodes and prints one.
func (k *keyList) run(cmd *cobra.Command) error {
	k.shown = cli.FlaggedProgress(cmd.ErrOrStderr(), "auto")
	k.shown.Off = k.shown.Off || !k.count && !k.deletes && cli.IsTerminal(cmd.OutOrStdout()) // where the keys are
	k.shown.Begin("keys")
	k.from = rules.CursorShare(k.cursor)
	defer k.shown.End()
	for next := k.fetch(cmd, k.cursor); ; {
		got := <-next
		if got.err != nil {
			return k.stopped(cmd, got.err)
		}
		early := ""
		if k.limit == 0 { // otherwise the number of keys in this page matters
			early = lastCursor(got.answer.Body)
		}
		if early != "" {
			next = k.fetch(cmd, early)
		}
		var page keysPage
		if err := k.Decode(got.answer, &page); err != nil {
			return k.stopped(cmd, err)
		}
		if err := k.take(cmd, &page); err != nil {
			return err
		}
		switch {
		case page.Cursor == "" || k.limit > 0 && k.found >= k.limit:
			return k.finish(cmd)
		case page.Cursor != early:
			next = k.fetch(cmd, page.Cursor)
		}
		k.showProgress()
	}
}

// take prints, counts or deletes the keys of a page.
func (k *keyList) take(cmd *cobra.Command, page *keysPage) (err error) {
	switch {
	case k.dryRun:
	case k.deletes:
		err = k.deleteAll(cmd, page.Keys)
	case !k.count:
		err = cli.Write(cmd, k.text(page.Keys))
	}
	if err != nil {
		return err
	}
	k.found += len(page.Keys)
	k.cursor = page.Cursor
	return nil
}

// lastCursor returns the cursor at the end of an answer before the answer is decoded, or nothing if it is not
// there. Quotes in keys are escaped, so it cannot be a part of a key.
func lastCursor(body []byte) string {
	_, cursor, _ := strings.Cut(string(body[max(0, len(body)-maxCursor):]), `],"cursor":"`)
	cursor, _, _ = strings.Cut(cursor, `"`)
	return cursor
}

// maxCursor is the size of the longest cursor in an answer, with some space around it.
const maxCursor = 4 << 10

// fetch asks for a page, and returns a channel that receives the answer.
func (k *keyList) fetch(cmd *cobra.Command, cursor string) <-chan fetched {
	query := queryOf(cmd)
	query.Del("w") // it is for the deletes
	if k.prefix != "" {
		query.Set("prefix", k.prefix)
	}
	if cursor != "" {
		query.Set("cursor", cursor)
	}
	if k.limit > 0 {
		query.Set("limit", strconv.Itoa(k.limit-k.found))
	}
	r := requestOf(cmd, http.MethodGet, "/v1/keys", "", query)
	if k.guarded {
		r.Path = nodehttp.GuardedKeysPath
	}
	if k.deletes && !k.dryRun {
		confirmDeletes(cmd, r)
	}
	out := make(chan fetched, 1)
	go func() {
		var f fetched
		f.answer, f.err = k.Do(cmd.Context(), r)
		out <- f
	}()
	return out
}

// text returns the lines for some keys.
func (k *keyList) text(keys []listedKey) []byte {
	var b bytes.Buffer
	lines := json.NewEncoder(&b)
	for i := range keys {
		if key := &keys[i]; k.JSON {
			_ = lines.Encode(key) // cannot fail for a plain struct
		} else {
			b.WriteString(key.line() + "\n")
		}
	}
	return b.Bytes()
}

// keyText returns a key as one line that does not disturb a terminal. A line that begins with a quote is a
// key in quotes.
func keyText(key string) string {
	special := func(r rune) bool { return !unicode.IsPrint(r) }
	if !utf8.ValidString(key) || strings.HasPrefix(key, `"`) || strings.ContainsFunc(key, special) {
		return strconv.Quote(key)
	}
	return key
}

// showProgress shows how far the list is. Cursors tell it, because keys are spread evenly.
func (k *keyList) showProgress() {
	if !k.shown.Due() {
		return
	}
	share, text := rules.CursorShare(k.cursor), fmt.Sprintf("%d keys", k.found)
	if share > k.from {
		text += fmt.Sprintf(", %.0f %%, %v left", 100*share, k.shown.Left(k.from, share))
	}
	k.shown.Show(share, text)
}

// finish prints the count, or how to go on if the limit was reached.
func (k *keyList) finish(cmd *cobra.Command) error {
	k.shown.End()
	switch {
	case k.deletes: // the collections follow
	case k.count:
		return cli.PrintResult(cmd, k.JSON, map[string]int{"count": k.found}, fmt.Sprintln(k.found))
	case k.cursor != "":
		k.shown.Say("There may be more keys: " + k.rest(cmd))
	}
	return nil
}

// stopped returns the error of a list that has not come to its end, with the command for the rest.
func (k *keyList) stopped(cmd *cobra.Command, err error) error {
	e, ok := errors.AsType[*cli.Error](err)
	if !ok || k.cursor == "" || k.deletes || e.Code == cli.ExitUsage {
		return err
	}
	done := "printed"
	if k.count {
		done = "counted"
	}
	e.Hint = strings.TrimSpace(fmt.Sprintf("%s\n%s %s. To continue: %s", e.Hint, cli.Plural(k.found, "key"), done, k.rest(cmd)))
	return e
}

// rest returns the command for the keys that are not printed yet.
func (k *keyList) rest(cmd *cobra.Command) string {
	text := "dynamo keys"
	if k.prefix != "" {
		text += " " + shell.Argument(k.prefix, "PREFIX")
	}
	if k.guarded {
		text += fmt.Sprint(" --guarded --db ", k.database)
	}
	if k.count {
		text += " --count"
	}
	if k.values {
		text += " --values"
	}
	if queryOf(cmd).Has("latest") {
		text += " --latest"
	}
	return text + " --cursor " + shell.Word(k.cursor) + remote.GivenFlags(cmd)
}
