package explain

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Report says which nodes own a key and what each of them stores.
type Report struct {
	Node      string `json:"node"`     // the node that was asked
	Position  string `json:"position"` // of the key's hash on the ring, as 16 hexadecimal digits
	Partition int    `json:"partition"`
	// Layouts has the live layouts, oldest first. There are two during a layout change.
	Layouts []Layout `json:"layouts"`
	Phase   string   `json:"phase"`
	// Equal is true if all owners in the layout for reads, in every datacentre, have answered and store the same data,
	// apart from the data of values with a TTL. It should not stay false for longer than the anti-entropy interval.
	Equal bool   `json:"equal"`
	Nodes []Node `json:"nodes"` // in the order of the preference list, and then the owners in other datacentres
}

// Layout has the owners of the partition in one layout.
type Layout struct {
	Version uint64    `json:"version"`
	Name    string    `json:"name"` // number and digest
	Owners  []id.Node `json:"owners"`
}

// Node says what one node stores for the key.
type Node struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	// Datacentre is set for an owner of another datacentre's replicas, which have their own layout.
	Datacentre string `json:"datacentre,omitempty"`
	// Role is owner, fallback, or during a layout change incoming or outgoing.
	Role   string `json:"role"`
	Status string `json:"status"`          // as seen by the node that was asked
	Error  string `json:"error,omitempty"` // why there is no answer
	// Refilling means that it is copying its partitions to an empty disk, so it may not have the key yet.
	Refilling bool `json:"refilling,omitzero"`
	// Missing is the number of versions that other nodes have and this one has not seen. It counts only those that are
	// listed.
	Missing int `json:"missing,omitempty"`
	// Held is the node's answer.
	Held *Replica `json:"held,omitempty"`
}

// Replica is a node's answer about its own replica. It has no values, except the number of a counter.
type Replica struct {
	Layout string `json:"layout"` // the node's newest layout: number and digest
	Phase  string `json:"phase"`
	Copy   Set    `json:"copy"`
	// Hint is the node's hint for the key. It is absent if there is none.
	Hint *Hint `json:"hint,omitempty"`
}

// Hint is a hint, with the owners that it is for.
type Hint struct {
	Owners []HintOwner `json:"owners"`
	Kept   Set         `json:"kept"` // what the hint stores
}

// HintOwner is an owner that missed a write, or a datacentre.
// If Data is true, the hint has the data for it. Otherwise it is a marker, and the data is in the
// node's own replica.
type HintOwner struct {
	ID    string    `json:"id"`
	Data  bool      `json:"data"`
	Since time.Time `json:"since,omitzero"` // for a marker
}

// Set is a sibling set without its values.
type Set struct {
	// Content says what the versions mean together. It is absent if they are values.
	Content  *Content          `json:"content,omitempty"`
	Siblings []Sibling         `json:"siblings"`          // includes tombstones; empty if nothing is stored
	Omitted  int               `json:"omitted,omitempty"` // number of siblings that are not listed because there are too many
	Clock    map[string]uint64 `json:"clock"`
	Dots     []Dot             `json:"dots,omitempty"` // single dots of the clock
	// Digest is a hash of the whole set, including the values without a TTL. It leaves out the data of values
	// with a TTL, because nodes drop that data at different times.
	Digest string `json:"digest,omitempty"`
}

// Content is a counter, a set or a map at one node.
type Content struct {
	Type    string `json:"type"`              // counter, set or map
	Value   *int64 `json:"value,omitempty"`   // of a counter
	Members *int   `json:"members,omitempty"` // number of members of a set
	Fields  *int   `json:"fields,omitempty"`  // number of fields of a map
	Bytes   int64  `json:"bytes"`             // of all versions
}

// Sibling is a sibling without its value.
type Sibling struct {
	Dot        Dot               `json:"dot"`
	Clock      map[string]uint64 `json:"clock"` // the largest clock that covers no other sibling
	Timestamp  time.Time         `json:"timestamp"`
	Tombstone  bool              `json:"tombstone"`
	Expires    time.Time         `json:"expires,omitzero"`   // when the value expires; absent if it never does
	SetsExpiry bool              `json:"sets_end,omitempty"` // a tombstone that only records when other versions expire
	Expired    bool              `json:"ended,omitempty"`    // the value has expired, by the node's clock
	Dropped    bool              `json:"dropped,omitempty"`  // the value has expired, and its data is removed
	Bytes      int               `json:"bytes"`
	WriteID    string            `json:"write_id,omitempty"`
}

// Dot names one write.
type Dot struct {
	Actor   string `json:"actor"` // node~epoch: the node that made the write, and an epoch that changes when it restarts
	Counter uint64 `json:"counter"`
}
