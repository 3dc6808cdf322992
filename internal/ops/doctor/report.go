package doctor

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Report is the result of a check.
type Report struct {
	Dir      string `json:"dir"`
	Engine   string `json:"engine"`
	Format   int    `json:"format"`
	Node     string `json:"node"`
	Instance string `json:"instance"` // 16 hexadecimal digits

	Encrypted bool `json:"encrypted,omitempty"`

	Cluster string     `json:"cluster,omitempty"` // 16 hexadecimal digits; empty if the node has not joined a cluster
	Stamped *time.Time `json:"stamped,omitempty"` // when the disk was last in use
	Members []Member   `json:"members,omitempty"`
	Layout  *Layout    `json:"layout,omitempty"`

	Data    Data     `json:"data"`
	Guarded Guarded  `json:"guarded,omitzero"`
	Hints   Hints    `json:"hints"`
	Trees   Trees    `json:"trees"`
	Aside   []string `json:"aside,omitempty"` // files and folders that were set aside

	// Healthy reports that there is no damage.
	Healthy bool `json:"healthy"`
	// Damage lists up to MaxDamage damaged places. MoreDamage is the number of the
	// others.
	Damage     []Damage `json:"damage,omitempty"`
	MoreDamage int      `json:"more_damage,omitempty"`
	// Worst is the highest cost of all damage, including damage that is not listed.
	Worst Cost `json:"worst,omitempty"`
	// Notes are up to MaxNotes facts that are worth knowing but no damage. MoreNotes is
	// the number of the others.
	Notes     []string `json:"notes,omitempty"`
	MoreNotes int      `json:"more_notes,omitempty"`
}

const (
	// MaxDamage limits the list of damage. It is enough for a script that reads the
	// lost keys again.
	MaxDamage = 1000
	// MaxNotes limits the notes. There can be one for each file or partition.
	MaxNotes = 100
)

// Cost says what damage means for a node that starts from the directory.
type Cost string

// The costs, from the lowest to the highest.
const (
	// CostNothing means that no data is lost, because there is a second copy or the
	// bytes are unused.
	CostNothing Cost = "nothing"
	// CostRecord means that one record is lost. The node gets it from the other owners.
	CostRecord Cost = "record"
	// CostStore means that the node cannot start, or that it stops when it reads the
	// damaged data.
	CostStore Cost = "store"
)

// Damage is a damaged place.
type Damage struct {
	File      string           `json:"file,omitempty"`    // in the engine's folder
	Offset    *int64           `json:"offset,omitempty"`  // in the file; nil if unknown
	Record    string           `json:"record,omitempty"`  // description of the record, with its key escaped
	Key       string           `json:"key,omitempty"`     // the client's key, escaped as in Go; empty if the record has none
	Row       string           `json:"row,omitempty"`     // the sort key, escaped too, if Key is the name of a collection
	Database  kvstore.Database `json:"database,omitzero"` // of a guarded key
	Partition *uint32          `json:"partition,omitempty"`
	What      string           `json:"what"`
	Cost      Cost             `json:"cost"`

	position *ring.Position // of the key, which gives the partition when the layout is known; nil if there is no key
}

// Member is a member of the cluster, as the node knew it.
type Member struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	State   string `json:"state"`
}

// Layout is the newest layout that the node uses.
type Layout struct {
	Name       string `json:"name"`
	Phase      string `json:"phase"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Owned      int    `json:"owned"` // partitions that the node owns in any live layout
}

// Data has the numbers of sibling sets.
type Data struct {
	Keys        uint64     `json:"keys"`          // with a value
	Rows        uint64     `json:"rows,omitzero"` // those of them that are rows
	Deleted     uint64     `json:"deleted"`       // with tombstones only
	Tombstones  uint64     `json:"tombstones"`    // versions that are tombstones
	Bytes       uint64     `json:"bytes"`         // size of keys and records
	Siblings    []Siblings `json:"siblings,omitempty"`
	UnownedKeys uint64     `json:"leftovers"`
}

// Guarded has the numbers of the records of guarded keys. They are this node's votes, which may be behind or undecided.
type Guarded struct {
	Guard    string `json:"guard"`    // name of the decision that says which disks vote
	Changing bool   `json:"changing"` // new owners copy guarded keys
	Keys     uint64 `json:"keys"`     // with a value
	Deleted  uint64 `json:"deleted"`  // without one
	Bytes    uint64 `json:"bytes"`    // size of keys and records
}

// Siblings is the number of keys that have From to To versions.
type Siblings struct {
	From int    `json:"from"`
	To   int    `json:"to"`
	Keys uint64 `json:"keys"`
}

// Hints has the numbers of hints and markers for other nodes.
type Hints struct {
	Records uint64    `json:"records"`
	Bytes   uint64    `json:"bytes"`
	Pending []Pending `json:"pending,omitempty"`
}

// Pending is the number of keys that are stored for one owner.
type Pending struct {
	Target string `json:"target"`
	Keys   uint64 `json:"keys"`   // all
	Marked uint64 `json:"marked"` // keys of which only a marker is stored
}

// Trees has the numbers of saved hash trees.
type Trees struct {
	Saved int `json:"saved"`
	Equal int `json:"equal"` // trees that match the data of their partitions
}
