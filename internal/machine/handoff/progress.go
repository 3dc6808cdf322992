package handoff

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/invariant"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// oldVotesTime is how long after the start of this process a member may still count a vote of the disk that this node
// had before: the longest time of a request, and that of a message.
const oldVotesTime = 2 * id.MaxMessageAge

// progressFormat is the version of the stored progress.
const progressFormat = 1

// progress is the record of a partition at kvstore.PullKey, as JSON. It is written with the chunks that it describes, in the
// same batch.
type progress struct {
	Format  int
	Cluster uint64
	// Filled says that the disk has copied the partition, and this node has owned it ever since.
	Filled bool
	// From and Gain are those of the latest pull. Cursors say how far it is, and are empty when it is complete.
	From, Gain ring.Name
	Cursors    []cursor `json:",omitempty"`
}

// cursor is the stored part of a source.
type cursor struct {
	Node           id.Node
	After          []byte
	Row            bool `json:",omitempty"` // After is a row
	Done, Unfilled bool
	Kept           bool `json:",omitempty"`
}

// CheckProgress returns an error if a value is no valid record at kvstore.PullKey.
func CheckProgress(value []byte) error {
	_, err := decodeProgress(value)
	return err
}

func (p progress) encode() []byte {
	p.Format = progressFormat
	value, err := json.Marshal(p)
	invariant.Require(err == nil, "the progress of a partition can be encoded")
	return value
}

func decodeProgress(value []byte) (p progress, err error) {
	if err := json.Unmarshal(value, &p); err != nil {
		return progress{}, fmt.Errorf("the progress of a partition cannot be read: %w", err)
	}
	if p.Format != progressFormat {
		return progress{}, fmt.Errorf("the progress of a partition has the format version %d; this program reads only %d", p.Format, progressFormat)
	}
	if slices.ContainsFunc(p.Cursors, func(c cursor) bool { return len(c.After) > id.MaxKeyBytes }) {
		return progress{}, fmt.Errorf("the progress of a partition has a key of more than %d bytes", id.MaxKeyBytes)
	}
	return p, nil
}

// loadProgress reads what earlier starts have copied in this node's cluster. A partition whose record cannot be read is
// copied again.
func (q *puller) loadProgress(now core.Now, out *core.Out) {
	q.progress, q.oldVotesEnd, q.fill = make(map[ring.Partition]progress), now.Mono+oldVotesTime, refills{}
	for _, p := range q.shardPartitions() {
		value := q.local.PullRecord(p, out)
		if value == nil {
			continue
		}
		if stored, err := decodeProgress(value); err == nil && stored.Cluster == q.view.Cluster {
			q.progress[p] = stored
		}
	}
}

// resume gives a new pull its sources. It goes on from the stored cursors, if they are those of the same pull.
func (p *pull) resume() {
	stored := p.puller.progress[p.partition]
	if len(stored.Cursors) == 0 || stored.From != p.from.Name() || stored.Gain != p.gain {
		p.beginStage(firstHints)
		return
	}
	p.beginStage(replicas)
	for i := range p.sources {
		s := &p.sources[i]
		if j := slices.IndexFunc(stored.Cursors, func(c cursor) bool { return c.Node == s.node }); j >= 0 {
			c := stored.Cursors[j]
			s.done, s.unfilled, s.kept = c.Done, c.Unfilled, c.Kept
			s.after, _ = kvstore.ParseKeyOrRow(c.After, c.Row) // none if it is empty
			p.share = max(p.share, p.shareOf(s))
		}
	}
	// The source that was being read goes on.
	slices.SortStableFunc(p.sources, func(a, b source) int { return b.after.Compare(a.after) })
}

// saveCursors stores how far a pull has read its sources. The stages before the last one begin again after a restart.
func (p *pull) saveCursors(out *core.Out) {
	if p.stage != replicas {
		return
	}
	stored := progress{Filled: p.puller.progress[p.partition].Filled}
	for i := range p.sources {
		s := &p.sources[i]
		stored.Cursors = append(stored.Cursors, cursor{Node: s.node, After: s.after.Bytes(), Row: s.after.IsRow(), Done: s.done, Unfilled: s.unfilled, Kept: s.kept})
	}
	p.saveProgress(stored, out)
}

// saveFilled ends a pull whose chunks are all durable. If a crash loses this record, the cursors say the same.
func (p *pull) saveFilled(out *core.Out) {
	invariant.Require(p.stage == replicas, "a partition is filled only after the hints of the members are copied")
	invariant.Require(p.hasEnoughFilled() || p.hasReadAllOwners(), "a partition is filled only from N-W+1 filled owners, or from all owners")
	p.local.SetFilled(p.partition, true)
	p.saveProgress(progress{Filled: true}, out)
}

func (p *pull) saveProgress(stored progress, out *core.Out) {
	stored.Cluster, stored.From, stored.Gain = p.view.Cluster, p.from.Name(), p.gain
	p.puller.progress[p.partition] = stored
	if p.puller.config.InMemory {
		// No later start reads the record. In a full cluster, the records would take the space of data that the node had before.
		return
	}
	out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.PullKey(p.partition), Value: stored.encode()})
}

// removeProgress removes the record of a partition, if there is one.
func (q *puller) removeProgress(p ring.Partition, out *core.Out) {
	if _, ok := q.progress[p]; ok {
		delete(q.progress, p)
		out.Writes = append(out.Writes, kvstore.Write{Key: kvstore.PullKey(p), Delete: true})
	}
}
