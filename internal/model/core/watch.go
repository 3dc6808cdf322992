package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// WatchInterval is the time after which a watcher asks again without a notice, which may have been lost. A lease lasts at
// least twice as long.
const WatchInterval = 5 * time.Second

// Arrival is a place in the order in which the changes of a partition's rows have reached one owner.
type Arrival struct {
	Run    uint64 // the start of the process that has numbered the change; a disk that goes back uses numbers again
	Number uint64 // 0: before all changes
}

// Source is an owner whose changes after an arrival turn a watcher's rows into its own.
type Source struct {
	Node id.Node
	Arrival
}

// Cursor says what a watcher has. The zero Cursor has nothing.
type Cursor struct {
	// Sources has the owner that the watcher follows, and then those that were found to have the same rows. Each is enough
	// by itself. An event removes all but the first, because the others may never get it.
	Sources []Source
	// Listed is the last sort key of a list that is not complete, and otherwise empty.
	Listed []byte
}

// Watch is the argument of an OpWatch.
type Watch struct {
	Collection Collection
	Prefix     []byte // of the sort keys
	Cursor     Cursor
	// Idle says that nothing has changed for WatchInterval. Then other owners are compared with the source.
	Idle bool
}

// Events is the result of an OpWatch.
type Events struct {
	Reset   bool   // the watcher must drop its rows, and a list of all follows
	Listing bool   // Items are a part of this list
	Items   []Item // the states of rows, also of deleted ones
	Current bool   // the source has no further changes
	Owners  int    // how many owners the source reaches, with itself
	Cursor  Cursor
}

// The messages of watches. They need FormatRows.
type (
	// Follow asks an owner for the next durable states of rows, and leaves a lease on the collection. Reply: Followed.
	Follow struct {
		Collection Collection
		Prefix     []byte
		// Continues says that the sender has all changes up to After, of the rows up to Listed if that is not empty.
		Continues bool
		After     Arrival
		Listed    []byte
		// Root, unless it is zero, only asks whether the receiver has the same rows as a source that has sent it with NextEnd.
		Root    TreeHash
		NextEnd int64
	}
	// Followed has what follows the arrival of a Follow. The answer to a comparison has only Through, and Current if the rows
	// are the same.
	Followed struct {
		Reset   bool // the sender cannot continue, and begins a list
		Listing bool
		Items   []Item
		Through Arrival // for the next Follow
		Listed  []byte  // too
		Current bool
		Root    TreeHash // of the partition at Through, if Current is set; may be zero
		NextEnd int64    // the earliest end in the partition whose data the sender has not dropped; 0: not known
		Owners  int
		Full    bool // the sender has no disk space, so it misses writes
	}

	// Lease asks an owner for one Changed when it next writes the key at a position. It has no reply.
	Lease struct{ Topic ring.Position }
	// Changed says that a key or a collection may have changed, and ends the lease. It has no reply.
	Changed struct{ Topic ring.Position }
)

func (*Follow) message()   {}
func (*Followed) message() {}
func (*Lease) message()    {}
func (*Changed) message()  {}
