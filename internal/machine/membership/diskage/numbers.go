package diskage

import (
	"cmp"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// maxFormer limits the removed nodes whose numbers are kept.
const maxFormer = 64

// numbers has the highest stamp, or number of a vote, of each node over all its disks.
//
// It keeps those of removed nodes. A node that joins again must go on above them, because its clock may have been ahead.
// Otherwise a copy of an earlier disk would look newer than the present one.
type numbers map[id.Node]uint64

// trim deletes the lowest numbers of removed nodes, until the rest fits into a record.
func (m numbers) trim(r *roster.Roster) {
	var former []id.Node
	for n := range m {
		if _, member := r.Peer(n); !member {
			former = append(former, n)
		}
	}
	slices.SortFunc(former, func(a, b id.Node) int { return cmp.Or(cmp.Compare(m[b], m[a]), cmp.Compare(a, b)) })
	for _, n := range former[min(len(former), maxFormer, max(0, id.MaxMembers-len(r.Peers))):] {
		delete(m, n)
	}
}
