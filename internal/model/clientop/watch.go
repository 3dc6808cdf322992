package clientop

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// WatchInterval is the time after which a watcher asks again without a notice, which may have been lost. A lease lasts at
// least twice as long.
const WatchInterval = 5 * time.Second

// Arrival is a place in the order in which the changes of a partition's rows have reached one owner.
type Arrival struct {
	Run    uint64 // the start of the process that has numbered the change; a disk that goes back uses numbers again
	Number uint64 // 0: before all changes
}

// Source is an owner whose changes after an arrival turn a watcher's rows into its own. For each row, the watcher has the
// owner's state, or the row has changed there after the arrival. The other fields name exceptions.
type Source struct {
	Node id.Node
	Arrival
	// Reached, unless it is 0, is a higher number of the same run. The cursor relies on changes up to it.
	Reached uint64
	// Differs has the sort keys of rows that the watcher may have in another state, in order. It has each row of which the owner
	// may have an older state than the watcher. It is immutable.
	Differs []string
	// Lags says that each row may differ, too, that the followed owner has changed after Since.
	Lags  bool
	Since Arrival
	// Partial says that only the rows up to the sort key Compared were compared.
	Partial  bool
	Compared []byte
}

// IsReady reports whether a watcher can continue at the owner.
func (s *Source) IsReady() bool { return !s.Lags && !s.Partial }

// IsExact reports whether s has no exceptions.
func (s *Source) IsExact() bool { return s.IsReady() && len(s.Differs) == 0 && s.Reached == 0 }

// Cursor says what a watcher has. The zero Cursor has nothing.
type Cursor struct {
	// Sources has the owner that the watcher follows, and then its standbys: the owners that were compared with it.
	Sources []Source
	// Listed is the last sort key of a list that is not complete, and otherwise empty.
	Listed []byte
	// CompareAt is when the standbys are compared next, in Unix seconds; 0: in the next step.
	CompareAt int64
}

// Watch is the argument of an OpWatch.
type Watch struct {
	Collection kvstore.Collection
	Prefix     []byte // of the sort keys
	Cursor     Cursor
	// Idle says that nothing has changed for WatchInterval. Then other owners are compared with the source.
	Idle bool
	// OnlyCurrent says that the watcher keeps only the cursors of steps that are current.
	OnlyCurrent bool
	// Resumes says that such a watcher has connected again. It may have got rows after Cursor, from any of its sources.
	Resumes bool
}

// Events is the result of an OpWatch.
type Events struct {
	Reset   bool   // the watcher must drop its rows, and a list of all follows
	Listing bool   // Items are a part of this list
	Items   []Item // the states of rows, also of deleted ones
	Current bool   // the source has no further changes
	Owners  int    // how many owners the source reaches, with itself
	CutOff  bool   // these are no majority, so the source may miss acknowledged writes
	Cursor  Cursor
	// Interim is the cursor of a watcher that has taken any number of Items. It has no sources if the cursor before the step
	// serves for that, or after Reset.
	Interim Cursor

	Comparing bool // the next step goes on with a comparison, so it should not wait for a notice
	Improved  bool // the cursor continues at one more owner, so the client should get it at once
}
