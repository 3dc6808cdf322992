package rules

import (
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/id"
	"github.com/dynamo-kv/dynamo/internal/version"
)

// MaxHeldBytes limits the memory of a server's running requests and unsent replies: their keys, values and contexts.
// It is enough for 16 of the largest values. Further requests are refused as overloaded.
const MaxHeldBytes = 16 * id.MaxValueBytes

// Memory counts these bytes. It is safe for concurrent use.
type Memory struct{ held atomic.Int64 }

// Reserve reserves n bytes and reports whether there were enough. own is the number of
// bytes that the caller's session already holds. After the reservation at least as many
// must be left for other sessions. So clients that do not read their replies cannot block
// the others: each of them leaves half of the free memory.
func (m *Memory) Reserve(own, n int64) bool {
	if left := MaxHeldBytes - m.held.Add(n); left < own {
		m.held.Add(-n)
		return false
	}
	return true
}

// Release releases n bytes.
func (m *Memory) Release(n int64) { m.held.Add(-n) }

// Held returns the bytes that are reserved.
func (m *Memory) Held() int64 { return m.held.Load() }

// DataBytes returns the number of bytes of all values in a set.
func DataBytes(set version.Siblings) (n int64) {
	for i := range set.Versions {
		n += int64(len(set.Versions[i].Data))
	}
	return n
}
