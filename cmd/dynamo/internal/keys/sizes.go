package keys

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/server/sizes"
)

// With --all, a page after the first one gets several tries, so that the restart of a node does not waste hours of reading.
const (
	sizesTries = 30
	sizesPause = time.Second
)

// runSizes runs dynamo keys --sizes.
func (k *keyList) runSizes(cmd *cobra.Command) error {
	for _, name := range []string{"count", "values", "latest", "cursor"} {
		if cmd.Flags().Changed(name) {
			return cli.Usagef(cmd, "--sizes and --%s are mutually exclusive", name)
		}
	}
	switch {
	case k.guarded:
		return cli.Usagef(cmd, "--sizes includes the guarded keys of all databases; omit --guarded")
	case k.limit > sizes.MaxLimit:
		return cli.Usagef(cmd, "limit is %d; with --sizes it must be between 1 and %d", k.limit, sizes.MaxLimit)
	}
	query := queryOf(cmd)
	query.Set("prefix", k.prefix)
	read := k.sampleSizes
	if k.all {
		read = k.sumSizes
	}
	report, err := read(cmd, query, cmp.Or(k.limit, sizes.DefaultLimit))
	if err != nil {
		return err
	}
	return cli.PrintResult(cmd, k.JSON, report, k.sizesText(&report))
}

func (k *keyList) sampleSizes(cmd *cobra.Command, query url.Values, limit int) (sizes.Report, error) {
	query.Set("limit", strconv.Itoa(limit))
	return k.fetchSizes(cmd.Context(), requestOf(cmd, http.MethodGet, sizes.Path, "", query), 1)
}

// sumSizes adds up the pages of all keys.
func (k *keyList) sumSizes(cmd *cobra.Command, query url.Values, limit int) (sizes.Report, error) {
	progress := cli.FlaggedProgress(cmd.ErrOrStderr(), "auto")
	defer progress.End()
	query.Set("all", "true")
	query.Set("limit", strconv.Itoa(sizes.MaxLimit)) // a prefix can be small in one page, and large in the sum
	sum := sizes.NewSum(limit)
	keys := uint64(0)
	for tries := 1; ; tries = sizesTries {
		page, err := k.fetchSizes(cmd.Context(), requestOf(cmd, http.MethodGet, sizes.Path, "", query), tries)
		if err != nil {
			return sizes.Report{}, err
		}
		sum.Add(&page)
		if page.Cursor == "" {
			return sum.Report(), nil
		}
		query.Set("cursor", page.Cursor)
		keys += page.Total.Keys
		cursor, _ := sizes.ParseCursor(page.Cursor) // only the progress depends on it
		progress.Update("sizes", cursor.Share(), func() string { return cli.Plural(keys, "key") })
	}
}

// fetchSizes sends a request until the node answers or refuses it, at most so many times.
func (k *keyList) fetchSizes(ctx context.Context, r *nodehttp.Request, tries int) (report sizes.Report, err error) {
	for try := 1; ; try++ {
		answer, err := k.Do(ctx, r)
		if err == nil {
			err = k.Decode(answer, &report)
			return report, err
		}
		isTemporary := answer.Status == 0 || answer.Status == http.StatusTooManyRequests || answer.Status >= http.StatusInternalServerError
		if !isTemporary || try == tries {
			return report, err
		}
		select {
		case <-ctx.Done():
			return report, err
		case <-time.After(sizesPause):
		}
	}
}

// sizesText returns a report for people. Names are in the last column, because they can be very long.
func (k *keyList) sizesText(r *sizes.Report) string {
	var page cli.Page
	page.Linef("%s", k.sizesSummary(r))
	if r.Deleted.Keys > 0 {
		page.Linef("deleted or expired, but still stored: %s with %s", cli.Plural(r.Deleted.Keys, "key"), space.Size(r.Deleted.Bytes))
	}
	for _, warning := range r.Warnings {
		page.Linef("warning: %s", cli.Visible(warning))
	}

	prefixes := [][]string{{"BYTES", "SHARE", "KEYS", "READ", "NO TTL", "KIND", "PREFIX"}}
	addLine := func(u sizes.Usage, kind, name string) {
		prefixes = append(prefixes, []string{
			space.Size(u.Bytes), percent(u.Bytes, r.Total.Bytes), fmt.Sprint(u.Keys), fmt.Sprint(u.KeysRead), percent(u.BytesWithoutTTL, u.Bytes), kind, name,
		})
	}
	for _, p := range r.Prefixes {
		addLine(p.Usage, kindText(p.Kind, p.Database), cmp.Or(keyText(p.Name()), "(no prefix)"))
	}
	if r.Other.Keys > 0 {
		addLine(r.Other, "-", "(other prefixes)")
	}
	page.Section(prefixes)

	largest := [][]string{{"BYTES", "TYPE", "TTL", "KIND", "LARGEST KEYS SEEN"}}
	for _, key := range r.Largest {
		name := keyText(key.Name())
		if key.Kind == sizes.Rows {
			name += ", row " + keyText(key.SortKey())
		}
		ttl := "no"
		if key.HasTTL {
			ttl = "yes"
		}
		largest = append(largest, []string{space.Size(key.Bytes), key.Type, ttl, kindText(key.Kind, key.Database), name})
	}
	page.Section(largest)
	return page.String()
}

// sizesSummary returns the total, and says how much was read.
func (k *keyList) sizesSummary(r *sizes.Report) string {
	total := fmt.Sprintf("%s with %s in each replica", cli.Plural(r.Total.Keys, "key"), space.Size(r.Total.Bytes))
	switch {
	case r.Exact:
		return total + "; all keys were read"
	case k.all: // a warning follows
		return total
	case r.Total.Keys == 0:
		return "the sample has no such key; --all reads all keys"
	}
	return fmt.Sprintf("about %s, estimated from %s of them; --all reads all keys", total, percent(r.Total.KeysRead, r.Total.Keys))
}

func kindText(kind string, database kvstore.Database) string {
	if kind == sizes.Guarded {
		return fmt.Sprint("guarded, db ", database.Number())
	}
	return kind
}

// percent returns a share as text. Only nothing is 0 %, and only the whole is 100 %.
func percent(part, whole uint64) string {
	share := 100 * cli.ShareOf(part, whole)
	switch {
	case part == 0 || part >= whole:
		return fmt.Sprintf("%.0f %%", share)
	case share < 0.1:
		return "<0.1 %"
	}
	return fmt.Sprintf("%.1f %%", min(share, 99.9))
}
