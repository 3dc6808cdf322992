package data

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/jsonl"
)

// importHelp is the reference of the format. A test imports its examples.
const importHelp = `Write keys from JSON or CSV into a cluster, without interrupting clients.
Without a file, they are read from standard input. Without --key, the input has
JSON Lines as dynamo export writes them, with one key per line:

  {"key":"greeting","value":"hello"}
  {"key":"visits","value":42,"ttl":"30m"}
  {"key":"photo","value_base64":"/9j/4A==","expires":"2099-01-31T10:00:00Z"}
  {"key":"cart","siblings":[{"value":"milk"},{"value":"tea","ttl":"7d"}]}
  {"key":"tags","members":["new","red"]}
  {"key":"user","fields":{"name":"Ada","logins":3}}
  {"key":"seat","db":1,"value":"ann"}
  {"key":"jobs","db":1,"elements":["first","second"]}
  {"key":"log","db":1,"stream":{"entries":[{"id":"1-0","fields":["n",1]}]}}

  key        1 to 2048 bytes; for a row, the name of its collection
  row        the sort key of a row
  value      a string, or other JSON as it is written; a number for a counter
  siblings   concurrent values, each with its own ttl, expires and timestamp;
             in a key with several types, one may have members, and one fields
  members    a set
  fields     a map, or a Redis hash; with db, a small one keeps its order
  scores     a Redis sorted set, such as {"ann":1.5,"bob":"inf"}; needs db
  elements   a Redis list, from the left; needs db
  stream     a Redis stream, with the groups that an export shows; needs db
  ttl        the time to live, counted from the import: 1800, 30m or 00:30:00
  expires    when the key expires, as a date or in Unix seconds or milliseconds
  timestamp  when it was written, in the same format; by default now
  db         the Redis database, 0 to 15; without it, the key is an ordinary one
  version    of a guarded key; the imported key gets a higher one
  redis_db0  what Redis database 0 was in the exported cluster
  more       true in each line of an export but the last one
  total      in the last line of an export: the number of its lines

Bytes that are not UTF-8 go into key_base64, row_base64, value_base64,
members_base64, scores_base64, elements_base64 and fields_base64, which has
names and values in base64. A field that is null counts as missing. The file may
be compressed with gzip, be in UTF-16 with a byte order mark, have a JSON array,
or spread objects over several lines.

If the input is empty or lacks lines of an export, the command imports what is
there, and exits with 2. Add --partial if you have filtered or split the export.

With --key, the input has plain records: any JSON objects, or CSV with a header.
In a template such as 'user/{id}', {id} stands for that field or column; write
{{ and }} for braces. The value is the whole record as JSON, unless you give
--value or --map. CSV cells are strings, and empty cells are null. Commas,
semicolons, tabs or bars may separate them. If a table can be read in two ways,
the command stops, and names the flag that decides. Other records need --format:

  postgres   the text of COPY with a header: tabs, backslashes and no quoting
  mysql      the output of mysql -B, which is similar
  dynamodb   an export in DynamoDB JSON; its items become plain JSON

A date begins with the year, as in 2030-01-31T10:00:00Z or 2030-01-31 10:00+01.
If it has no time zone, you must give --timezone. A ttl or expiry of -1 means
that the key does not expire.

The import stops at an exported key that Redis clients had in database 0, and
would not find there in this cluster. Exports of release 0.9 do not record this,
so they stop in a new cluster whose database 0 has never been set. --db 0 moves
such keys, and the ordinary ones, into this cluster's Redis database 0. Of
several siblings, a guarded key gets the newest.

Keys that are missing, deleted or expired are written. If a key exists with
other values or another expiry, the command leaves it, names it, and exits with
9. Repeat the command with --keep to accept such keys, or with --replace to give
them the content of their lines: it neither adds to counters nor merges sets or
maps, and it also replaces locks. Lines that have expired change nothing. A key
does not differ if only its ttl has begun earlier. So if the command is
interrupted, run it again: nothing is duplicated.

A bad line, such as one with an unknown field or with the key of an earlier one,
is listed with its number and cause. The other lines are imported, and the exit
code is 2. The command stops at the 1000th bad line. It also stops at invalid
JSON if it cannot tell where the next object begins.
--dry-run finds bad lines before anything is written.

To find repeated keys, the command uses a temporary file of up to 100 bytes per
key.`

// importation has the flags of dynamo import.
type importation struct {
	remote.Node
	choice
	prefix    string
	zone      string
	separator string
	database  int
	options   jsonl.ImportOptions
}

// newImport returns the command dynamo import.
func newImport() *cobra.Command {
	var m importation
	cmd := &cobra.Command{
		Use:   "import [FILE|-]",
		Short: "Write keys from JSON or CSV into a cluster",
		Long:  importHelp,
		Example: `  dynamo import all.jsonl.gz --addr 10.0.0.1:7171
  dynamo import changed.jsonl --replace --dry-run
  dynamo import users.json --key 'user/{id}'
  dynamo import orders.csv --key 'orders/{customer}' --row '{id}' --map
  dynamo import items.json.gz --format dynamodb --key '{id}' --expires '{ttl}'`,
		Args: cli.Arguments(0, 1),
	}
	m.Register(cmd, "print the result as JSON")
	cmd.Flags().StringVar(&m.prefix, "prefix", "", "import only keys that begin with this text")
	m.register(cmd)
	cmd.Flags().BoolVar(&m.options.DryRun, "dry-run", false, "only check the lines and count the keys, and change nothing")
	cmd.Flags().BoolVar(&m.options.Partial, "partial", false, "accept an empty input, and an export that lacks lines")
	cmd.Flags().BoolVar(&m.options.SkipGuarded, "skip-guarded", false, "omit guarded keys")
	cmd.Flags().IntVar(&m.database, "db", 0, "move the ordinary keys and those of the file's Redis database 0 into this Redis database (default: move none)")
	registerDatabase0(cmd, &m.options.Database0)
	m.registerMapping(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := errors.Join(m.check(), m.checkMapping(cmd), m.loadZone()); err != nil {
			return cli.Usagef(cmd, "%v", err)
		}
		if err := cmp.Or(checkPrefix(cmd), checkDatabases(cmd, m.database, m.options.Database0)); err != nil {
			return err
		}
		if cmd.Flags().Changed("db") {
			m.options.MoveTo = new(kvstore.DatabaseNumber(m.database))
		}
		path, err := fileOf(cmd, args)
		switch {
		case err != nil:
			return err
		case path == stdStream && cli.IsTerminal(cmd.InOrStdin()):
			return cli.Usagef(cmd, "standard input is a terminal; name a file, or redirect the input")
		case path == stdStream:
			return m.run(cmd, "standard input", cmd.InOrStdin())
		}
		f, err := os.Open(path)
		if err != nil {
			return cli.Exit(cli.ExitUsage, err)
		}
		defer func() { _ = f.Close() }() // it was only read
		return m.run(cmd, path, f)
	}
	return cmd
}

// run imports an input with a name, and prints the result.
func (m *importation) run(cmd *cobra.Command, name string, in io.Reader) error {
	p := cli.NewProgress(cmd.ErrOrStderr())
	defer p.End()
	_, nodes, err := nodesOf(cmd.Context(), &m.Node, p)
	if err != nil {
		return err
	}
	defer nodes.Close()
	o, size, show := &m.options, sizeOf(in), ofWriting(p, "importing", m.options.DryRun)
	o.Nodes, o.Prefix, o.Progress = nodes, []byte(m.prefix), func(keys uint64, read int64) { show(keys, read, size) }
	o.Replace = m.replace
	result, err := jsonl.Import(cmd.Context(), o, in)
	p.End()
	if errors.Is(err, jsonl.ErrNotText) {
		return cli.Exitf(cli.ExitUsage, "%s %w", name, err)
	}
	for _, warning := range result.Warnings {
		p.Say("warning: " + name + ": " + warning)
	}
	err = errors.Join(err, cli.PrintResult(cmd, m.JSON, result, m.text(result)))
	switch {
	case errors.Is(err, jsonl.ErrIncomplete):
		return &cli.Error{
			Code: cli.ExitUsage, Err: fmt.Errorf("%s %w", name, err), Hint: "Repeat the command with the whole file, or add --partial if it is as you want it.",
		}
	case err != nil:
		return transferError(err, "run the same command again to continue")
	case len(result.Bad) > 0:
		return badLinesError(name, result)
	case result.Written+result.Same+result.Different+result.Expired+result.Skipped == 0:
		p.Say("warning: " + name + " has no keys")
	}
	return m.judge(result.Different, result.DifferentKeys)
}

// badLinesError names the first bad line of an input, for those who do not see standard output.
func badLinesError(name string, result *jsonl.Imported) error {
	hint := cli.Plural(len(result.Bad)+result.MoreBad, "bad line") + " left out"
	if result.StoppedAt != 0 {
		hint += fmt.Sprintf(", and nothing read after line %d", result.StoppedAt)
	}
	first := result.Bad[0]
	return &cli.Error{
		Code: cli.ExitUsage, Err: fmt.Errorf("%s: line %d: %s", name, first.Line, first.Message), Hint: hint + ". Correct the input, and repeat the command.",
	}
}

// sizeOf returns the size of an input, or 0 if it is not a regular file.
func sizeOf(in io.Reader) int64 {
	if f, ok := in.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size()
		}
	}
	return 0
}

// text returns the result as text.
func (m *importation) text(result *jsonl.Imported) string {
	var b cli.Page
	listWritten(&b, result.Written, m.options.DryRun, result.Datacentre)
	listCount(&b, result.Same, "not changed: same values as in the file")
	listDifferent(&b, result.Different, result.DifferentKeys)
	listCount(&b, result.Expired, "left out: expired")
	listCount(&b, result.Skipped, "left out by --prefix or --skip-guarded")
	listSome(&b, result.Bad, result.MoreBad, jsonl.MaxBad, func(l *jsonl.BadLine) { b.Linef("line %d: %s", l.Line, l.Message) })
	return b.String()
}
