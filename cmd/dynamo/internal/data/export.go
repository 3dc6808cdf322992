package data

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/ops/jsonl"
	"github.com/dynamo-kv/dynamo/internal/ops/salvage"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// export has the flags of dynamo export.
type export struct {
	remote.Node
	prefix      string
	skipGuarded bool
	partial     bool

	aside, since string
	storage      storage.Options
}

// newExport returns the command dynamo export.
func newExport() *cobra.Command {
	var e export
	cmd := &cobra.Command{
		Use:   "export [FILE|-]",
		Short: "Write the cluster's keys as JSON Lines",
		Long: `Write each key of the cluster as a line of JSON, in no particular order, without
interrupting clients. Keys are read as for a backup: from a quorum, with
siblings and expiry times, and with the guarded keys of all databases. The help
of 'dynamo import' describes the lines.

The file must not exist yet, and gets its name only when it is complete. If the
name ends in .gz, it is compressed. Without a file, the lines go to standard
output. The last line has the number of lines, so an import notices if some are
missing.

With --prefix, a user needs the read right only for that prefix. The nodes still
read all their keys.

With --set-aside, the command does not contact any node. It reads the ordinary
keys and rows from a folder that a node has set aside, even while that node
runs. Such a folder can have keys that the cluster has deleted since, so check
the lines before you import them. Run the command as the node's user.`,
		Example: `  dynamo export all.jsonl.gz --addr 10.0.0.1:7171
  dynamo export --prefix cart/ | jq -r .value
  dynamo export --addr old:7171 | dynamo import --addr new:7171
  dynamo export --set-aside aside-5f0c2a91d4e7b386-pebble`,
		Args: cli.Arguments(0, 1),
	}
	e.Register(cmd, "print the numbers of keys and bytes as JSON")
	cmd.Flags().StringVar(&e.prefix, "prefix", "", "export only keys that begin with this text")
	cmd.Flags().BoolVar(&e.skipGuarded, "skip-guarded", false, "omit guarded keys")
	registerPartial(cmd, &e.partial)
	cmd.Flags().StringVar(&e.aside, "set-aside", "", "read this folder with data that a node has set aside, instead of the cluster")
	cmd.Flags().StringVar(&e.since, "since", "", "with --set-aside, export only keys that were written at this time or later, such as 2026-12-30T08:00:00Z")
	cmd.Flags().StringVar(&e.storage.KeyFile, "encryption-key-file", "", "with --set-aside, the key file for encrypted data")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		path, err := fileOf(cmd, args)
		if err == nil && path != stdStream {
			err = cli.Exit(cli.ExitUsage, checkNew(path))
		}
		if err != nil {
			return err
		}
		return e.run(cmd, path)
	}
	return cmd
}

// fileOf returns the only argument, or stdStream if there is none.
func fileOf(cmd *cobra.Command, args []string) (string, error) {
	switch {
	case len(args) == 0:
		return stdStream, nil
	case args[0] == "":
		return "", cli.Usagef(cmd, "the file name is empty")
	}
	return args[0], nil
}

// checkNew returns an error if a file exists, or its folder does not.
func checkNew(path string) error {
	switch _, err := os.Lstat(path); {
	case err == nil:
		return fmt.Errorf("%s already exists; remove it, name another file, or use - for standard output", path)
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	_, err := os.Stat(filepath.Dir(path))
	return err
}

// run exports the keys and prints the result.
func (e *export) run(cmd *cobra.Command, path string) error {
	p := cli.NewProgress(cmd.ErrOrStderr())
	defer p.End()
	p.Off = path == stdStream && cli.IsTerminal(cmd.OutOrStdout()) // it would stand between the lines
	switch {
	case cmd.Flags().Changed("set-aside"):
		return e.exportAside(cmd, path, p)
	case e.since != "" || e.storage.KeyFile != "":
		return cli.Usagef(cmd, "--since and --encryption-key-file need --set-aside")
	}
	st, nodes, err := nodesOf(cmd.Context(), &e.Node, p)
	if err != nil {
		return err
	}
	defer nodes.Close()
	nodes.Partial = e.partial
	var database0 string
	if st.RedisDatabase0.Decided { // otherwise the nodes may differ
		database0 = st.RedisDatabase0.Meaning
	}
	return e.write(cmd, path, p, &jsonl.ExportOptions{
		Database0: database0,
		Read: func(each func(*backup.Block) error) (int, error) {
			return backup.ReadRecords(cmd.Context(), nodes, st, []byte(e.prefix), e.skipGuarded, each)
		},
		Partitions: st.Layout.Partitions,
		Datacentre: st.Home(),
		Progress:   func(now backup.Progress) { ofBackup(p, now) },
	})
}

// exportAside exports the keys of a folder that was set aside.
func (e *export) exportAside(cmd *cobra.Command, path string, p *cli.Progress) (err error) {
	var since time.Time
	if e.since != "" {
		if since, err = time.Parse(time.RFC3339, e.since); err != nil {
			return cli.Usagef(cmd, "--since is %q; it must be a time such as 2026-12-30T08:00:00Z", e.since)
		}
	}
	store, err := engines.OpenAside(e.storage, e.aside)
	if err != nil {
		return &cli.Error{Code: cli.ExitNotDone, Err: err}
	}
	defer func() { err = cmp.Or(err, store.Close()) }()
	return e.write(cmd, path, p, &jsonl.ExportOptions{
		Database0: salvage.Database0Of(store),
		Read: func(each func(*backup.Block) error) (int, error) {
			return 0, salvage.ReadAside(cmd.Context(), store, since, each)
		},
		Progress: func(now backup.Progress) {
			p.Update("reading", 0, func() string { return keysText(now.Keys, 0) + " exported" })
		},
	})
}

// write writes the lines and prints the result.
func (e *export) write(cmd *cobra.Command, path string, p *cli.Progress, o *jsonl.ExportOptions) (err error) {
	o.Prefix = []byte(e.prefix)
	var result jsonl.Exported
	if path == stdStream {
		err = cli.PrintSecret(cmd, func() (err error) {
			result, err = jsonl.Export(o, cmd.OutOrStdout())
			return err
		})
		cmd.SetOut(cmd.ErrOrStderr())
	} else {
		result, err = jsonl.ExportFile(o, path)
	}
	p.End()
	if err != nil {
		return transferError(err, "the export is not complete")
	}
	text := fmt.Sprintf("%s exported%s, %s\n", keysText(result.Keys, result.Guarded), inDatacentre(result.Datacentre), storage.Size(uint64(result.Bytes)))
	return cli.PrintResult(cmd, e.JSON, &result, text)
}
