package replica

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// maxSurveyBytes limits the rows that a survey reads for its keys. It is several pages, because the keys come from several.
const maxSurveyBytes = 8 * clientop.MaxListBytes

// mergeRepairs merges what a quorum has of the next rows of a list, and reports whether this node then has all of it.
func (r *Replica) mergeRepairs(m *core.Follow, out *core.Out) bool {
	for _, it := range m.Repairs {
		if it.Key.Collection() != m.Collection {
			return false
		}
		if _, why := r.Apply(it.Key, it.Set, out); why != 0 {
			return false
		}
	}
	return true
}

// namedRows returns the first rows of m.Keys, up to about a size. A row without a record has an empty set.
func (r *Replica) namedRows(m *core.Follow, bytes int, out *core.Out) (items []clientop.Item) {
	for _, sortKey := range m.Keys {
		if bytes <= 0 {
			break
		}
		row := m.Collection.Row([]byte(sortKey))
		set, _ := r.Read(row, out)
		items = append(items, clientop.Item{Key: row, Set: set})
		bytes -= row.Len() + set.Size()
	}
	return items
}

// survey adds the marks that m asks for to an answer. It sets Reset instead if the sender cannot continue here.
func (r *Replica) survey(now core.Now, p ring.Partition, m *core.Follow, answer *core.Followed, out *core.Out) {
	a := r.rows.arrivals[p]
	answer.Latest = a.last
	if m.Continues {
		answer.Through.Number = m.After.Number
	}
	if rows, lists, _ := a.rowsFor(m); lists {
		r.followList(rows, answer, out)
	} else if m.Survey == core.SurveyChanges && m.After.Number < a.last {
		r.followChanges(p, m, answer, out)
	}
	for _, it := range slices.Concat(answer.Items, r.namedRows(m, maxSurveyBytes, out)) {
		rec, _, _, _ := r.load(it.Key.Data(), out)
		digest := watchedDigest(rec.set, r.config.Self, r.due.expiries[int(p)/r.config.Shards], int64(now.Wall))
		answer.Marks = append(answer.Marks, core.Mark{SortKey: string(it.Key.SortKey()), Digest: digest, Number: rec.arrival})
	}
	answer.Items = nil
	answer.Reset = m.Continues && !a.resumes(m) // after the reads, which may have found a loss
}

// watchedDigest returns the digest for the mark of a row. It covers what gives a row a new number: its versions, and their
// expiry. This node has reported each expiry before nextExpiry. A counter, set or map need not show whether a later one was
// reported, so until then its digest equals that of no other node.
func watchedDigest(set version.Siblings, self id.Node, nextExpiry, now int64) uint64 {
	// A deleted row differs from a missing one. An owner that lacks both a put and its delete may still get the put,
	// and would send the deleted value to the watcher.
	if len(set.Versions) == 0 {
		return 0
	}
	var b []byte
	for i := range set.Versions {
		v := &set.Versions[i]
		b = append(binary.AppendUvarint(b, uint64(len(v.Dot.Actor.Node))), v.Dot.Actor.Node...)
		for _, n := range [...]uint64{v.Dot.Actor.Epoch.Start, v.Dot.Actor.Epoch.Seq, v.Dot.Counter} {
			b = binary.AppendUvarint(b, n)
		}
		if v.Dropped {
			b = append(b, 0) // no node has an empty ID
		}
	}
	if set.CountParts() > 0 {
		left := expiry.CountUnexpired(set, now)
		b = binary.AppendUvarint(b, uint64(left))
		if left < expiry.CountUnexpired(set, nextExpiry-1) {
			b = append(b, self...)
		}
	}
	return max(1, xxhash.Sum64(b))
}
