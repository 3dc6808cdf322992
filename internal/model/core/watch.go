package core

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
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

// Survey says of which rows a Follow asks for marks. The numbers are part of the protocol.
type Survey uint8

// The kinds of surveys. Each also covers the Keys of its Follow.
const (
	NoSurvey      Survey = iota // the Follow asks for the rows themselves
	SurveyKeys                  // no further rows
	SurveyChanges               // the next rows that have changed after After
	SurveyList                  // the next rows behind Listed
)

// Mark stands for the state of a row at one owner.
type Mark struct {
	SortKey string
	Digest  uint64 // equal for the same versions; 0: the owner has no record
	Number  uint64 // of its latest change, or 0
}

// The messages of watches.
type (
	// Follow asks an owner for the next durable states of rows, and leaves a lease on the collection. Reply: Followed.
	Follow struct {
		Collection kvstore.Collection
		Prefix     []byte
		// Continues says that the sender has all changes up to After, of the rows up to Listed if that is not empty.
		Continues bool
		After     Arrival
		Listed    []byte
		// Root, unless it is zero, asks whether the receiver has the same rows as a source that has sent it with NextExpiry.
		Root       TreeHash
		NextExpiry int64

		Reached  uint64   // as in Source
		Keys     []string // sort keys; without a survey, the answer has only the first of these rows, changed or not
		Survey   Survey   // is answered unless Root is the same
		Repairs  []Item   // what a quorum has of the next rows of a list; the receiver merges them first
		ByPrefix bool     // the lease has the topic PrefixTopic
	}
	// Followed has what follows the arrival of a Follow. The answer to a comparison has no Items, and Current if the roots
	// are the same.
	Followed struct {
		Reset      bool // the sender cannot continue, and begins a list
		Listing    bool
		Items      []Item
		Through    Arrival // for the next Follow
		Listed     []byte  // too
		Current    bool
		Root       TreeHash // of the partition at Through, if Current is set; may be zero
		NextExpiry int64    // the earliest expiry in the partition whose data the sender has not dropped; 0: not known
		Owners     int
		Full       bool // the sender has no disk space, so it misses writes

		Marks  []Mark // of a survey; those of some Keys are missing if the rows are large
		Latest uint64 // with them: the number of the sender's latest change
	}

	// Lease asks an owner for one Changed when it next writes the key at a position. It has no reply.
	Lease struct{ Topic ring.Position }
	// Changed says that a key or a collection may have changed, and ends the lease. It has no reply.
	Changed struct{ Topic ring.Position }
)

// Compares reports whether m is a part of a comparison. Then it leaves no lease.
func (m *Follow) Compares() bool { return m.Root != TreeHash{} || m.Survey != NoSurvey }

func (*Follow) message()   {}
func (*Followed) message() {}
func (*Lease) message()    {}
func (*Changed) message()  {}
