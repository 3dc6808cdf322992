package store

import "time"

// Version is one value of a key.
type Version struct {
	// Data is a copy, which the caller may change.
	Data []byte
	// VectorClock covers the write of this value, and the writes that it has seen.
	VectorClock VectorClock
	// Timestamp is the time of the node that coordinated the write. The database does not use it to order siblings.
	Timestamp time.Time
	// Expires is when the value expires, or zero if it never does.
	Expires time.Time
}

// GetResult is the result of a read.
type GetResult struct {
	// Values are the siblings: the values that no other value has replaced. There is usually one, and there are several
	// after writes that had not seen each other. Siblings with equal data are listed once.
	Values []Version
	// Context covers all Values. A write with this context replaces them.
	Context *Context
	// Quorum counts the nodes that answered.
	Quorum QuorumMet
}

// QuorumMet counts the nodes that answered a request. A request that has succeeded has fewer Replicas than Required only
// if no more could be reached, and the setting min-r or min-w of the node allowed that.
type QuorumMet struct {
	Replicas  int // nodes that stored the write or answered the read
	Hinted    int // fallbacks among them that stored the write for an owner
	Fallbacks int // fallbacks among them that answered the read for an owner
	Required  int // W or R of this request
}
