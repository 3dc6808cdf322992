package rules

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// unconfirmedRows is a rowLister whose rows are all on fewer than W nodes. Each confirmation ends with a code.
type unconfirmedRows struct {
	*rowLister
	code      contract.Code
	confirmed []string // sort keys
}

func (b *unconfirmedRows) Do(ctx context.Context, q *clientop.Request, timeout time.Duration) clientop.Result {
	if q.Update.IsTransaction() && q.Options.W == 3 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.confirmed = append(b.confirmed, string(q.Key.SortKey()))
		return clientop.Result{Code: b.code}
	}
	r := b.rowLister.Do(ctx, q, timeout)
	if q.Options.ForWrite && q.Options.W == 3 {
		r.UnconfirmedItems = r.Page.Items
	}
	return r
}

// An earlier call has failed after one node had stored the deletes of two rows.
func TestDeleteRowsConfirmsEarlierDeletes(t *testing.T) {
	for code, rows := range map[contract.Code]int{contract.CodeOK: 1, contract.CodeQuorum: 0} {
		b := &unconfirmedRows{rowLister: newRowLister(t, map[string]string{"c": "-x-"}), code: code}
		q := RangeQuery{Collection: "c", Options: clientop.Options{W: 3}}
		limits := Limits{Timeout: time.Minute, Replicas: func() int { return 3 }, Partitions: func() int { return 2 }}
		swept, result, err := DeleteRows(t.Context(), b, limits, q)
		slices.Sort(b.confirmed)
		if err != nil || result.Code != code || swept.Rows != rows || !slices.Equal(b.confirmed, []string{"0000", "0002"}) {
			t.Errorf("confirmations end with %v: the call deletes %d rows, confirms %q, and ends with %v, %v", code, swept.Rows, b.confirmed, result.Code, err)
		}
	}
}
