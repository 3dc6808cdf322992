package keys

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// maxDeletes limits the deletes of --prefix that run at once. They share syncs, and leave room for other clients.
const maxDeletes = 8

// newDelete returns the command dynamo delete.
func newDelete() *cobra.Command {
	k := keyList{deletes: true}
	cmd := &cobra.Command{
		Use:   "delete KEY | --prefix PREFIX",
		Short: "Delete a key or a collection, or all with a prefix",
		Long: `Delete a key of any type. With --context, delete only the values that the
context covers. Values that were written later remain.

It is not an error if the key does not exist.

--prefix deletes the keys that 'dynamo keys PREFIX' lists, and prints their
number. It stops at the first failure; repeat the command to delete the rest.
Keys that are written meanwhile may remain. --dry-run only counts.

Collections are separate from keys. --all-rows deletes the collection KEY, and
leaves a key with that name. --prefix alone deletes no rows, and says how many
collections remain; add --collections to delete them too.

With --guarded it prints the version of the delete. If the condition of
--if-version or --if-exists does not hold, nothing is written, and the exit code
is 9.`,
		Example: `  dynamo delete greeting
  dynamo delete --prefix session/ --dry-run
  dynamo delete --prefix session/
  dynamo delete inbox/ada --all-rows
  dynamo delete --prefix user/7/ --collections
  dynamo delete lock --guarded --if-version "$token"`,
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("prefix") {
				return cli.Usage(cmd, cli.Require(len(args) == 0, "KEY and --prefix are mutually exclusive; use one of them"))
			}
			return cli.Arguments(1, 1)(cmd, args)
		},
	}
	k.register(cmd, `print the context that covers the delete, or the version, as JSON; with --prefix {"deleted"} and, if any remain, "collections_left"; --collections adds "collections_deleted" and "rows_deleted"; with --all-rows {"rows_deleted"}`)
	k.registerGuarded(cmd)
	cmd.Flags().String("context", "", "delete only the values that this context covers")
	registerWrite(cmd)
	k.registerConditions(cmd)
	cmd.Flags().StringVar(&k.prefix, "prefix", "", "delete all keys that begin with this text, which must not be empty")
	collections := cmd.Flags().Bool("collections", false, "with --prefix: also delete the collections whose names begin with it")
	cmd.Flags().BoolVar(&k.dryRun, "dry-run", false, "with --prefix: only count what would be deleted")
	allRows := cmd.Flags().Bool("all-rows", false, "delete all rows; KEY is then the name of their collection")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) == 0 && *allRows:
			return cli.Usagef(cmd, "--all-rows is for a single collection; use --collections with --prefix")
		case len(args) == 0:
			return k.deletePrefix(cmd, *collections)
		case k.dryRun:
			return cli.Usagef(cmd, "--dry-run needs --prefix")
		case *collections:
			return cli.Usagef(cmd, "--collections needs --prefix; use --all-rows for a single collection")
		case *allRows:
			return k.deleteCollection(cmd, args)
		}
		return k.write(cmd, http.MethodDelete, args[0], nil)
	}
	return cmd
}

// deletePrefix deletes all keys with the prefix. It deletes the collections too, or else says how many remain.
func (k *keyList) deletePrefix(cmd *cobra.Command, collections bool) error {
	if k.prefix == "" { // as from a variable that is not set
		return cli.Usagef(cmd, "the prefix is empty, which would delete all keys; specify a non-empty prefix")
	}
	for _, name := range []string{"row", "context", "idempotency-key", "if-missing", "if-exists", "if-version"} {
		if cmd.Flags().Changed(name) {
			return cli.Usagef(cmd, "--%s is for a single key; leave it out with --prefix", name)
		}
	}
	if collections && k.guarded {
		return cli.Usagef(cmd, "--collections and --guarded are mutually exclusive; run the command once for each")
	}
	if err := k.run(cmd); err != nil {
		if k.dryRun {
			return err
		}
		return withHint(err, "Keys with the prefix may remain. Repeat the command to delete them.")
	}
	if collections {
		return k.deleteCollections(cmd)
	}
	return k.reportDeleted(cmd)
}

// confirmDeletes makes a list complete the deletes that an earlier run has left on too few nodes, and makes the node log the
// delete.
func confirmDeletes(cmd *cobra.Command, list *nodehttp.Request) {
	list.Header["Dynamo-Confirm-Deletes"] = cmp.Or(queryOf(cmd).Get("w"), "default")
}

// withHint adds a line to the hint of an error, unless the command was used wrongly.
func withHint(err error, hint string) error {
	if e, ok := errors.AsType[*cli.Error](err); ok && e.Code != cli.ExitUsage {
		e.Hint = strings.TrimSpace(e.Hint + "\n" + hint)
	}
	return err
}

// deleteAll deletes some keys. After a failure it begins no further delete.
func (k *keyList) deleteAll(cmd *cobra.Command, keys []listedKey) error {
	path, query := nodehttp.GuardedPath, queryOf(cmd)
	if !k.guarded {
		path = valuesPath
		query.Set("overwrite", "true")
	}
	deletes, ctx := errgroup.WithContext(cmd.Context())
	deletes.SetLimit(maxDeletes)
	for i := 0; i < len(keys) && ctx.Err() == nil; i++ {
		r := requestOf(cmd, http.MethodDelete, path, keys[i].name(), query)
		deletes.Go(func() error {
			if _, err := k.Do(ctx, r); err != nil {
				return fmt.Errorf("delete %q: %w", r.Key, err)
			}
			return nil
		})
	}
	if err := deletes.Wait(); err != nil || cmd.Context().Err() == nil {
		return err
	}
	return cli.Exitf(cli.ExitNotDone, "interrupted")
}
