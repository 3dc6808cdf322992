package debugapi

import (
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// The paths of the requests.
const (
	GetPath    = "/rpc/get"
	PutPath    = "/rpc/put"
	GossipPath = "/rpc/gossip"
	SyncPath   = "/rpc/sync"
	HintPath   = "/rpc/hint"
)

// Key is the key of a request, in one of the fields. key_base64 is for keys that are not
// UTF-8.
type Key struct {
	Key       *string `json:"key,omitempty"`
	KeyBase64 *string `json:"key_base64,omitempty"`
}

// Versions has either one version or a whole sibling set with its clock.
type Versions struct {
	Value    *Version  `json:"value,omitempty"`
	Versions []Version `json:"versions,omitempty"`
	Clock    *Clock    `json:"clock,omitempty"`
}

// GetRequest asks a node for its own replica of a key.
type GetRequest struct{ Key }

// GetReply has the node's own durable replica. The node may also have an unowned key. Hints
// are not included.
type GetReply struct {
	Values []Version `json:"values"` // empty if there is none
	Clock  Clock     `json:"clock"`
	Error  string    `json:"error,omitempty"`
}

// PutRequest asks a node to merge versions into its own replica of a key.
type PutRequest struct {
	Key
	Versions
}

// PutReply says whether the node durably stores the versions of a put or a hint, or newer ones
// that replace them.
type PutReply struct {
	Success bool   `json:"success"`
	Error   string `json:"error,omitempty"`
}

// HintRequest asks a node to store a hint for another node. If the other node is the same
// one, the request is a put.
type HintRequest struct {
	OriginalNode string `json:"original_node"`
	Key
	Versions
}

// GossipRequest sends member records to a node. FromNode need not be a member.
type GossipRequest struct {
	FromNode string   `json:"from_node"`
	Cluster  string   `json:"cluster,omitempty"` // 16 hexadecimal digits
	Members  []Member `json:"members"`
	// Format is the newest format that FromNode reads. If it is missing, the node reads the
	// first one.
	Format core.Format `json:"format,omitempty"`
}

// GossipReply has all members that the node knows.
type GossipReply struct {
	Cluster string   `json:"cluster,omitempty"` // 16 hexadecimal digits; absent if there is no cluster yet
	Members []Member `json:"members"`
	// Merged says whether the node has merged the members of the request. They must have
	// complete records, belong to this cluster, and include the sender.
	Merged bool   `json:"merged"`
	Error  string `json:"error,omitempty"`
}

// Member is a member of the cluster. Status and Tokens come from the node that answers, and
// the other fields from the member itself.
type Member struct {
	NodeID  string `json:"node_id"`
	Address string `json:"address"`
	// Status is alive, suspected or dead, or none for a member that has left.
	Status    string `json:"status"`
	Heartbeat uint64 `json:"heartbeat"`
	// Tokens has the partitions that the member owns in the newest layout.
	Tokens []uint32 `json:"tokens"`
	// Timestamp is the wall clock of the node that answers.
	Timestamp Time `json:"timestamp,omitzero"`
	// Record has the rest of the member's record. Members without it are not merged.
	Record *Record `json:"record,omitempty"`
}

// Record is the part of a member's record that is mainly for other nodes.
type Record struct {
	Zone        string `json:"zone"`
	Datacentre  string `json:"datacentre"`
	Weight      uint32 `json:"weight"`
	Instance    string `json:"instance"` // 16 hexadecimal digits
	Start       string `json:"start"`    // 16 hexadecimal digits
	Incarnation uint64 `json:"incarnation"`
	Changed     uint64 `json:"changed"`
	State       string `json:"state"` // joining, active, leaving, left
	Layout      Layout `json:"layout"`
	Phase       string `json:"phase"`  // none, copying, moved, stable
	Synced      Layout `json:"synced"` // the layout for which it has copied all new partitions
	// Renewed and Copied have 16 hexadecimal digits, and are absent if they are 0; see core.Member.
	Renewed string `json:"renewed,omitempty"`
	Copied  string `json:"copied,omitempty"`
}

// Layout is the name of a layout.
type Layout struct {
	Number uint64 `json:"number"`
	Digest string `json:"digest"` // 16 hexadecimal digits
}

// SyncRequest compares the data in a range of the ring.
type SyncRequest struct {
	KeyRange KeyRange `json:"key_range"`
	// TreeRoot is the hash of the caller's data, from an earlier answer or another node. If
	// it is empty, nothing is compared.
	TreeRoot string `json:"tree_root"`
}

// KeyRange is a range of key hashes, including both ends, as 16 hexadecimal digits each. An
// empty end means that of the ring.
type KeyRange struct {
	Start string `json:"start"`
	End   string `json:"end"`
}

// SyncReply has the result of a comparison.
type SyncReply struct {
	// TreeRoot is the hash of the node's data in the range, as 32 hexadecimal digits. It is
	// zero if there is no data.
	TreeRoot string `json:"tree_root"`
	// Differences has all keys that the node stores in the range, if TreeRoot differs from
	// that of the request. Keys that are not UTF-8 are in DifferencesBase64.
	Differences       []string `json:"differences"`
	DifferencesBase64 []string `json:"differences_base64,omitempty"`
	// Next is the start of the next range, if there are more keys than one answer can have.
	Next  string `json:"next,omitempty"`
	Error string `json:"error,omitempty"`
}

// Version is one value or tombstone, with the writes that it has seen.
type Version struct {
	Data Data `json:"data"` // empty for a tombstone, and if IsDropped
	// VectorClock is the largest vector within the clock of the set that covers the dot of
	// no other sibling, by actor. It includes the version's own dot if that follows the
	// covered ones without a gap. It is empty in a counter, set or map with more than 100
	// versions and 1,000 clock entries.
	VectorClock map[string]uint64 `json:"vector_clock"`
	// Timestamp is the wall clock of the coordinator, in RFC 3339 format with nanoseconds,
	// in UTC. It does not order versions.
	Timestamp   Time `json:"timestamp"`
	IsTombstone bool `json:"is_tombstone"`
	// Expires is when the value expires. It is missing if the value never expires.
	Expires Time `json:"expires,omitzero"`
	// IsDropped says that the value has expired, and that this copy has no data any more.
	IsDropped bool `json:"is_dropped,omitempty"`
	// Kind is "part" for a part of a set or map, "count" for one that counts, "end" for a tombstone that says when a life
	// expires, and missing for a value.
	Kind string `json:"kind,omitempty"`
	// Life names the life of the key that a part, count or expiry belongs to. It has 16 hexadecimal digits.
	Life string `json:"life,omitempty"`
	// Born is when that life began, in Unix nanoseconds.
	Born int64 `json:"born,omitempty,string"`
	// Dot is the dot of the version. It may be missing in a request with a single version that was not dropped.
	Dot *Dot `json:"dot,omitempty"`
	// WriteID is the same for all retries of a client's write. It has 32 hexadecimal
	// digits.
	WriteID string `json:"write_id,omitempty"`
}

// Dot is the unique name of a version of a key.
type Dot struct {
	Actor   string `json:"actor"` // node~epoch
	Counter uint64 `json:"counter"`
}

// Clock says which versions a sibling set has seen.
type Clock struct {
	Vector map[string]uint64 `json:"vector"`
	Dots   []Dot             `json:"dots,omitempty"` // single dots above the vector
}

// Data is bytes in base64 with padding. Its decoder refuses lists of numbers, which package
// json would also accept for bytes.
type Data []byte

// UnmarshalText decodes base64. Its error has the type that describe converts.
func (d *Data) UnmarshalText(text []byte) (err error) {
	if *d, err = base64.StdEncoding.AppendDecode(nil, text); err != nil {
		return typeError[Data](strconv.Quote(excerpt(text)))
	}
	return nil
}

// Time is a time in RFC 3339 format with nanoseconds.
type Time struct{ time.Time }

// UnmarshalJSON decodes a time. Its error has the type that describe converts.
func (t *Time) UnmarshalJSON(text []byte) error {
	if len(text) > maxTimeBytes || t.Time.UnmarshalJSON(text) != nil {
		return typeError[Time](excerpt(text))
	}
	return nil
}

// excerpt returns the start of a text for an error.
func excerpt[T ~string | ~[]byte](text T) string { return wire.Excerpt(text, maxExcerpt) }

// typeError returns the error for a text that is not a valid T.
func typeError[T any](text string) error {
	return &json.UnmarshalTypeError{Value: text, Type: reflect.TypeFor[T]()}
}
