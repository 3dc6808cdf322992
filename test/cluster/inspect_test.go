//go:build long

package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// inspected is a node's own replica of a key, as /rpc/get returns it.
type inspected struct {
	Values []struct {
		Data        []byte            `json:"data"`
		VectorClock map[string]uint64 `json:"vector_clock"`
		IsTombstone bool              `json:"is_tombstone"`
		Dot         struct {
			Actor   string `json:"actor"`
			Counter uint64 `json:"counter"`
		} `json:"dot"`
	} `json:"values"`
	Error string `json:"error"`
}

// inspect returns the node's own replica of a key.
func (p *process) inspect(key string) inspected {
	p.t.Helper()
	got, err := p.tryInspect(key)
	if err != nil {
		p.t.Fatal(err)
	}
	return got
}

// tryInspect is inspect for a node that may not answer.
func (p *process) tryInspect(key string) (got inspected, err error) {
	body, err := json.Marshal(map[string]string{"key": key})
	if err != nil {
		return got, err
	}
	if err = p.api().JSON(p.t.Context(), http.MethodPost, "/rpc/get", body, &got); err != nil {
		err = fmt.Errorf("/rpc/get of %s at %s: %w", key, p.ID, err)
	}
	return got, err
}

// lacks returns an error unless the node's own replica of a key is this value. There may be two equal
// ones: see readContext.
func (p *process) lacks(key, value string) error {
	got, err := p.tryInspect(key)
	if err != nil {
		return err
	}
	var values []string
	for _, v := range got.Values {
		values = append(values, string(v.Data))
	}
	return unless(len(values) > 0 && slices.Max(values) == value && slices.Min(values) == value, "%s has %.50q of %s", p.ID, values, key)
}

// TestInspect checks that each owner returns its own replica over /rpc/get, and that the metrics
// count the members.
func TestInspect(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	put, err := nodes[0].do(http.MethodPut, "/v1/kv/cart?w=3", []byte("milk"))
	if err != nil || put.Status != http.StatusNoContent {
		t.Fatalf("put: status %d, %v", put.Status, err)
	}
	first := nodes[0].inspect("cart")
	if len(first.Values) != 1 || string(first.Values[0].Data) != "milk" || first.Values[0].VectorClock[first.Values[0].Dot.Actor] != 1 {
		t.Errorf("n1 holds %+v", first)
	}
	for _, p := range nodes[1:] {
		if diff := cmp.Diff(first, p.inspect("cart")); diff != "" {
			t.Errorf("%s has another replica (-n1 +%s):\n%s", p.ID, p.ID, diff)
		}
	}
	if got := nodes[0].inspect("nothing"); len(got.Values) != 0 {
		t.Errorf("a key that does not exist has %+v", got)
	}
	if code, _, context, err := nodes[0].get("nothing", ""); err != nil || code != http.StatusNotFound || context != "" {
		t.Errorf("a read of a key that does not exist: status %d, context %q, %v", code, context, err)
	}
	nodes[2].awaitMetric(`dynamo_cluster_members{status="alive"}`, 3)
}
