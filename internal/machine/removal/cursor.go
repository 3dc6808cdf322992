package removal

import (
	"bytes"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// scanEntries and scanBytes limit what one step reads of the due index. Client requests of the same shard wait until it ends.
	scanEntries = 1024
	scanBytes   = 256 << 10

	// entryCost is the cost of an entry of the due index, whose record is not read.
	entryCost = admission.ItemCost / 32
)

// span is a range [from, to) of the due index.
type span struct{ from, to []byte }

func spanOf(p ring.Partition, kind kvstore.DueKind, first, last int64) span {
	from, to := kvstore.DueRange(p, kind, first, last)
	return span{from, to}
}

func (s span) contains(entry []byte) bool {
	return bytes.Compare(s.from, entry) <= 0 && bytes.Compare(entry, s.to) < 0
}

// cursor reads some spans of the due index, in steps.
type cursor struct {
	spans   []span   // that are left; the entries are from the first one
	entries [][]byte // read, and not yet taken
}

func (c *cursor) isDone() bool { return len(c.spans) == 0 }

// read reads the next entries, unless some are left. It may find none, even if the cursor is not done.
func (rm *Remover) read(now core.Now, c *cursor, out *core.Out) {
	for len(c.entries) == 0 && !c.isDone() {
		s := &c.spans[0]
		if s.from == nil {
			c.spans = c.spans[1:]
			continue
		}
		c.entries, s.from = rm.local.DueEntries(s.from, s.to, kvstore.Limit{Keys: scanEntries, Bytes: scanBytes}, out)
		rm.budget.charge(now.Mono, admission.ItemCost+entryCost*len(c.entries))
		if s.from != nil {
			return
		}
	}
}

// take returns the next entry and its key.
func (c *cursor) take() (entry []byte, key kvstore.Key) {
	entry, c.entries = c.entries[0], c.entries[1:]
	_, _, _, record, _ := kvstore.ParseDueKey(entry)
	return entry, kvstore.KeyAt(record)
}
