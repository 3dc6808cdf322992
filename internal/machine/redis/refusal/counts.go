package refusal

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

const (
	// maxKinds limits the kinds that have counts of their own, and with them the series of the metric.
	maxKinds = 64
	// Other stands for the commands beyond maxKinds, and for unknown names, which may be a client's data.
	Other = "other"
)

// Counts has the refusals since the start of a node. The zero value is ready to use.
type Counts struct {
	byKind map[Kind]nodestatus.RedisRefusal
}

// Add counts a refusal for the client at an address.
func (c *Counts) Add(now time.Time, kind Kind, database kvstore.DatabaseNumber, client string) {
	if c.byKind == nil {
		c.byKind = map[Kind]nodestatus.RedisRefusal{}
	}
	if _, known := c.byKind[kind]; !known && len(c.byKind) >= maxKinds {
		kind.Command = Other
	}
	info := kind.Reason.Info()
	c.byKind[kind] = nodestatus.RedisRefusal{
		Command: kind.Command, Reason: info.Name, Helps: info.Helps, Advice: info.Advice,
		Count: c.byKind[kind].Count + 1, Last: now.UTC().Truncate(time.Second), Database: int(database), Client: client,
	}
}

// List returns the counts, the latest first.
func (c *Counts) List() (all []nodestatus.RedisRefusal) {
	for _, r := range c.byKind {
		all = append(all, r)
	}
	return nodestatus.MergeRefusals(all)
}
