package rules

import (
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// MaxHeldBytes limits the memory of a server's running requests and unsent replies: their keys, values and contexts.
// It is enough for 16 of the largest values. Further requests are refused as overloaded.
const MaxHeldBytes = 16 * id.MaxValueBytes

// MaxArrivingBytes limits the memory of a server's requests that have not arrived completely. The first SmallBytes of each
// connection do not count, so that large requests cannot keep small ones out.
const (
	MaxArrivingBytes = MaxHeldBytes
	SmallBytes       = 64 << 10
)

// spareBytes is the part of MaxHeldBytes that clients which do not read their replies must leave to the others.
const spareBytes = MaxHeldBytes / 4

// A server checks once in StallInterval whether a client reads its replies. If the client has read nothing for MaxStall
// and Memory.IsShort, the server closes the connection.
const (
	StallInterval = time.Second
	MaxStall      = 10 * time.Second
)

// Memory counts bytes up to MaxHeldBytes. It is safe for concurrent use.
type Memory struct{ held atomic.Int64 }

// Reserve reserves n bytes and reports whether there were enough. own is the number of
// bytes that the caller's session already holds. After the reservation at least as many
// must be left for other sessions. So a single client cannot block the others: it leaves half
// of the free memory.
func (m *Memory) Reserve(own, n int64) bool {
	if left := MaxHeldBytes - m.held.Add(n); left < own {
		m.held.Add(-n)
		return false
	}
	return true
}

// Add counts n bytes that are in use already, whatever is left.
func (m *Memory) Add(n int64) { m.held.Add(n) }

// IsShort reports whether a session that holds own bytes has more than its share. That is the case before Reserve fails: at
// 96 MiB for the only session, and for all sessions when they have 192 MiB together.
func (m *Memory) IsShort(own int64) bool { return MaxHeldBytes-m.held.Load() < own+spareBytes }

// Release releases n bytes.
func (m *Memory) Release(n int64) { m.held.Add(-n) }

// Held returns the bytes that are reserved.
func (m *Memory) Held() int64 { return m.held.Load() }

// DataBytes returns the number of bytes of all values in a set.
func DataBytes(set version.Siblings) int64 {
	return int64(set.DataBytes())
}
