package top

import (
	"time"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Report is the body of /v1/top. It covers the last minute at all nodes that have answered.
type Report struct {
	Seconds  float64 `json:"seconds"`  // the time that the counts cover; at most 60
	Requests uint64  `json:"requests"` // of all clients; a command with several keys counts once for each key
	Bytes    uint64  `json:"bytes"`    // of the keys and values that these requests have read or written
	CPU      uint64  `json:"cpu_us"`   // the estimated CPU time of these requests, in microseconds
	// Nodes has all members: first those that have not answered, and then the others, the slowest disk first.
	Nodes             []Node       `json:"nodes"`
	KeysByRequests    []BusyKey    `json:"keys_by_requests"`
	KeysByBytes       []BusyKey    `json:"keys_by_bytes"`
	ClientsByRequests []BusyClient `json:"clients_by_requests"`
	ClientsByBytes    []BusyClient `json:"clients_by_bytes"`
	ClientsByCPU      []BusyClient `json:"clients_by_cpu"`
	// Slow has requests that took 10 ms or more: those of the last minute, slowest first, and then older ones, latest first.
	Slow []SlowRequest `json:"slow"`
}

// Node is the load of a member.
type Node struct {
	ID       string  `json:"id"`
	Error    string  `json:"error,omitempty"` // why the member has not answered; its figures are then 0
	Requests uint64  `json:"requests"`        // that clients have sent to this member
	Bytes    uint64  `json:"bytes"`
	Slow     uint64  `json:"slow"`    // the number of its requests that took 10 ms or more
	Sync     float64 `json:"sync_ms"` // the mean time for a sync of its disk in the last 5 to 10 seconds; 0 if there was none
	// Read is the same for reading a key, from the disk or from a cache of its blocks. It is absent if there was no read.
	Read float64 `json:"read_ms,omitzero"`
	// DiskHangs means that its disk does not answer at all.
	DiskHangs bool `json:"disk_hangs,omitzero"`
	// Background describes its background work in the last 5 to 10 seconds, such as "backup".
	Background []string `json:"background,omitempty"`
}

// Key names what a request was for. All its fields are absent if a request had no key.
type Key struct {
	Kind     string           `json:"kind,omitempty"`       // key, guarded, or collection, under which all its rows count
	Database kvstore.Database `json:"database,omitzero"`    // of a guarded key
	Text     string           `json:"key,omitempty"`        // the name
	Base64   []byte           `json:"key_base64,omitempty"` // instead of key, if the name is not UTF-8
	Hidden   bool             `json:"hidden,omitzero"`      // the name is absent, because the user may not read the key
}

// The kinds of keys.
const (
	KindKey        = "key"
	KindGuarded    = "guarded"
	KindCollection = "collection"
)

// Name returns the name of the key, or nothing if it is hidden.
func (k *Key) Name() string { return k.Text + string(k.Base64) }

// Hide removes the name of the key, unless mayRead allows it.
func (k *Key) Hide(mayRead func(database kvstore.Database, name string) bool) {
	if k.Kind != "" && !mayRead(k.Database, k.Name()) {
		*k = Key{Kind: k.Kind, Database: k.Database, Hidden: true}
	}
}

// keyOf returns the key of a target. It copies the name.
func keyOf(t Target) Key {
	k := Key{Kind: KindKey}
	switch {
	case len(t.Name) == 0:
		return Key{}
	case t.Space == Collections:
		k.Kind = KindCollection
	case !t.Space.IsOrdinary():
		k.Kind = KindGuarded
		k.Database = t.Space
	}
	if utf8.Valid(t.Name) {
		k.Text = string(t.Name)
	} else {
		k.Base64 = append(k.Base64, t.Name...)
	}
	return k
}

// Load counts requests. The counts are estimates, which are good for a key or client with a large share.
type Load struct {
	Requests uint64 `json:"requests"`
	Bytes    uint64 `json:"bytes"`
	CPU      uint64 `json:"cpu_us"`     // estimated CPU time in microseconds
	Size     uint64 `json:"size_bytes"` // the largest value, set, map or page that one of the requests has worked on
}

// BusyKey is a key with its load.
type BusyKey struct {
	Key
	Load
}

// BusyClient is a client with the load of all its connections.
type BusyClient struct {
	Client
	Load
}

// SlowRequest is a request that took long.
type SlowRequest struct {
	ID        uint64    `json:"id"`   // grows with each slow request that its node keeps
	Node      string    `json:"node"` // to which the client has sent it
	Time      time.Time `json:"time"` // of its end
	Age       float64   `json:"age_seconds"`
	Took      float64   `json:"took_ms"`
	Operation string    `json:"operation"` // as in the metrics, or an upper-case Redis command
	Key
	Size   uint64 `json:"size_bytes"` // of the value, set, map or page that it has worked on
	Client Client `json:"client"`
	Error  string `json:"error,omitempty"` // its error code
	// Cause is where most of the time went: queue, cpu, disk, peer, held_key or unknown.
	Cause string `json:"cause"`
	Peer  string `json:"peer,omitempty"` // the node that it has waited for, with the cause peer
	// WaitedFor is the cause as human-readable text, such as "the disk of n2".
	WaitedFor string `json:"waited_for"`
}
