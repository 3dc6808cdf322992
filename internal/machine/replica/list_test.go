package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// listed lists a partition in pages of this many keys.
func (h *harness) listed(p ring.Partition, keys int, m core.List) (items []clientop.Item, batch uint64) {
	h.t.Helper()
	m.Limit = kvstore.Limit{Keys: keys, Bytes: clientop.MaxListBytes}
	first, last := h.hints.span(p)
	for {
		page, f := h.List(first, last, &m, &h.out)
		if len(page.Items) > keys || h.out.Failed != nil || !page.Done && page.Through.Compare(m.After) <= 0 {
			h.t.Fatalf("after %s: %+v %v", m.After, page, h.out.Failed)
		}
		items, batch = append(items, page.Items...), max(batch, f)
		if page.Done {
			return items, batch
		}
		m.After = page.Through
	}
}

func TestList(t *testing.T) {
	h := newHintHarness(t, largeLimit)
	p := h.hints.partitionOf(newKey("a"))
	var replicas, hints []kvstore.Key // in p
	for i := range 1000 {
		key := newKey(fmt.Sprint([]string{"a", "b"}[i%2], i))
		h.Apply(key, setOf("n", "value"), &h.out)
		if h.hints.partitionOf(key) != p {
			continue
		}
		switch replicas = append(replicas, key); i % 3 {
		case 0:
			h.mustHint(key.String(), setOf("n", "value"), "o")
			hints = append(hints, key)
		case 1:
			h.Mark(core.Now{Wall: 1}, key, []id.Node{"o"}, &h.out)
		}
	}
	slices.SortFunc(replicas, kvstore.Key.Compare)
	slices.SortFunc(hints, kvstore.Key.Compare)
	if _, batch := h.listed(p, 10, core.List{}); batch == 0 {
		t.Error("writes that are not durable are listed at once")
	}
	h.commit()
	for _, gone := range replicas[3:9] { // the first page has only keys whose removal is pending
		h.Remove(gone, setOf("n", "value"), &h.out)
	}
	replicas = slices.Delete(replicas, 3, 9)

	var some []kvstore.Key
	for _, key := range replicas {
		if strings.HasPrefix(key.String(), "a") {
			some = append(some, key)
		}
	}
	for _, keys := range []int{1, 3, 1000} {
		for _, c := range []struct {
			m    core.List
			want []kvstore.Key
			data string
		}{
			{core.List{}, replicas, ""},
			{core.List{Prefix: []byte("a")}, some, ""},
			{core.List{Data: true}, replicas, "value"},
			{core.List{Hints: true}, hints, ""},
		} {
			items, _ := h.listed(p, keys, c.m)
			var got []kvstore.Key
			for _, it := range items {
				got = append(got, it.Key)
				if v := it.Set.Versions; len(v) != 1 || string(v[0].Data) != c.data {
					t.Errorf("%+v: %s has %v", c.m, it.Key, it.Set)
				}
			}
			if !slices.EqualFunc(got, c.want, kvstore.Key.Equal) {
				t.Errorf("%+v in pages of %d: %d keys; want %d", c.m, keys, len(got), len(c.want))
			}
		}
	}
	if items, _ := h.listed((p+1)%hintPartitions, 5, core.List{Hints: true}); len(items) != 0 {
		t.Errorf("a partition without hints has %v", items)
	}
	if set, _ := h.Read(replicas[0], &h.out); string(set.Versions[0].Data) != "value" || set.Clock.Equal(version.Clock{}) {
		t.Errorf("after the lists, %s has %v", replicas[0], set)
	}
}
