package nodestatus

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// differentValues returns a setting of each live member, or nil if they all have the same value.
func differentValues[T comparable](st *telemetry.ClusterStatus, setting func(*core.Member) T) map[string]T {
	values, distinct := map[string]T{}, map[T]bool{}
	for i := range st.Members {
		// A record without a stamp comes from this node's disk, which does not store settings.
		if m := &st.Members[i]; m.Status != core.Dead && m.State != core.Left && !m.Stamp.IsZero() {
			value := setting(&m.Member)
			values[string(m.ID)] = value
			distinct[value] = true
		}
	}
	if len(distinct) < 2 {
		return nil
	}
	return values
}

// describeByValue groups the nodes by their values of a setting, as in "2=1GiB at n1, n2; none at n3".
func describeByValue[T any](values map[string]T) string {
	nodes := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(values)) {
		text := cmp.Or(fmt.Sprint(values[node]), "none")
		nodes[text] = append(nodes[text], node)
	}
	var groups []string
	for _, text := range slices.Sorted(maps.Keys(nodes)) {
		groups = append(groups, text+" at "+strings.Join(nodes[text], ", "))
	}
	return strings.Join(groups, "; ")
}
