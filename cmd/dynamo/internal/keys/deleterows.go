package keys

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
)

const rowsLeftHint = "Rows may remain. Repeat the command to delete them."

// deleteCollection is dynamo delete --all-rows.
func (q *request) deleteCollection(cmd *cobra.Command, args []string) error {
	if err := cmp.Or(oneCollection(cmd, args), excludeFlags(cmd, "all-rows", "row", "context", "idempotency-key", "guarded")); err != nil {
		return err
	}
	rows, err := q.sweep(cmd.Context(), cmd, http.MethodDelete, args[0], queryOf(cmd))
	if err != nil {
		return withHint(err, rowsLeftHint)
	}
	return cli.PrintResult(cmd, q.JSON, map[string]int{"rows_deleted": rows}, cli.Plural(rows, "row")+" deleted\n")
}

// collections runs a list of the collections with the prefix of the deleted keys. method is that of a collectionList.
func (k *keyList) collections(cmd *cobra.Command, method string) (*collectionList, error) {
	l := &collectionList{request: &k.request, prefix: k.prefix, method: method}
	if k.guarded || len(k.prefix) > id.MaxCollectionBytes {
		return l, nil
	}
	return l, l.run(cmd)
}

// deleteCollections deletes the collections with the prefix after its keys, and prints the numbers of both.
func (k *keyList) deleteCollections(cmd *cobra.Command) error {
	keys := cli.Plural(k.found, "key")
	method := http.MethodDelete
	if k.dryRun {
		method = http.MethodGet
	}
	l, err := k.collections(cmd, method)
	if err != nil {
		if k.dryRun {
			return err
		}
		return withHint(err, keys+" deleted. "+rowsLeftHint)
	}
	return cli.PrintResult(cmd, k.JSON, map[string]int{"deleted": k.found, "collections_deleted": l.found, "rows_deleted": l.rows},
		fmt.Sprintf("%s and %s with %s %s\n", keys, cli.Plural(l.found, "collection"), cli.Plural(l.rows, "row"), k.deletedText()))
}

// deletedText returns the end of the summary.
func (k *keyList) deletedText() string {
	if k.dryRun {
		return "would be deleted"
	}
	return "deleted"
}

// reportDeleted prints the number of deleted keys, and warns of the collections with the prefix. If it cannot list those, the
// command still succeeds, because it has done what it was asked to do.
func (k *keyList) reportDeleted(cmd *cobra.Command) error {
	result, warning := map[string]int{"deleted": k.found}, ""
	switch left, err := k.collections(cmd, ""); {
	case err != nil:
		warning = fmt.Sprintf("Collections with this prefix may remain; only --collections deletes them. They could not be listed: %v\n", err)
	case left.found > 0:
		result["collections_left"] = left.found
		warning = fmt.Sprintf("The rows of %s with this prefix remain. To delete them: dynamo delete --prefix %s --collections%s\n",
			cli.Plural(left.found, "collection"), shell.Argument(k.prefix, "PREFIX"), remote.GivenFlags(cmd))
	}
	if err := cli.PrintResult(cmd, k.JSON, result, cli.Plural(k.found, "key")+" "+k.deletedText()+"\n"); err != nil || warning == "" {
		return err
	}
	_, err := fmt.Fprint(cmd.ErrOrStderr(), warning)
	return err
}
