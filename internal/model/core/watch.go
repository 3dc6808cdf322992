package core

import (
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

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
		After     clientop.Arrival
		Listed    []byte
		// Root, unless it is zero, asks whether the receiver has the same rows as a source that has sent it with NextExpiry.
		Root       TreeHash
		NextExpiry int64

		Reached  uint64          // as in Source
		Keys     []string        // sort keys; without a survey, the answer has only the first of these rows, changed or not
		Survey   Survey          // is answered unless Root is the same
		Repairs  []clientop.Item // what a quorum has of the next rows of a list; the receiver merges them first
		ByPrefix bool            // the lease has the topic PrefixTopic
	}
	// Followed has what follows the arrival of a Follow. The answer to a comparison has no Items, and Current if the roots
	// are the same.
	Followed struct {
		Reset      bool // the sender cannot continue, and begins a list
		Listing    bool
		Items      []clientop.Item
		Through    clientop.Arrival // for the next Follow
		Listed     []byte           // too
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
