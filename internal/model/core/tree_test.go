package core_test

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

func TestTreeReportsAddUp(t *testing.T) {
	a := core.TreeReport{Building: 1, Pairs: 10, Compared: 4, Since: 0, Exchanges: 1, Differing: 2, Repaired: 3, Built: 4, Loaded: 5, Wrong: 6}
	b := core.TreeReport{Building: 2, Pairs: 5, Compared: 5, Since: time.Hour, Exchanges: 10, Differing: 20, Repaired: 30, Built: 40, Loaded: 50, Wrong: 60}
	want := core.TreeReport{Building: 3, Pairs: 15, Compared: 9, Since: 0, Exchanges: 11, Differing: 22, Repaired: 33, Built: 44, Loaded: 55, Wrong: 66}
	if got := a.Plus(b); got != want || b.Plus(a) != want {
		t.Errorf("%+v; want %+v", got, want)
	}
	later := core.TreeReport{Pairs: 1, Since: 2 * time.Hour}
	if got := b.Plus(later).Since; got != time.Hour {
		t.Errorf("compared since %v; want the earlier time", got)
	}
	// The report of a shard without pairs does not change Since.
	none := core.TreeReport{}
	if b.Plus(none) != b || none.Plus(b) != b {
		t.Error("an empty report changes another")
	}
}
