package transport

import (
	"fmt"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

const (
	// maxPeerBytes limits the incomplete messages of one peer, in bytes. It is enough for
	// one of the largest messages.
	maxPeerBytes = wire.MaxSplitBytes

	// maxIncompleteBytes limits the incomplete messages of all peers, in bytes. It is twice the limit
	// of one peer, which is enough for eleven sibling sets of 96 MiB.
	maxIncompleteBytes = 2 * maxPeerBytes

	// leastBytes is the smallest size that a message counts for. A correct peer does not
	// split smaller messages, and each message also costs some memory beside its bytes.
	leastBytes = wire.MaxUnsplitBytes
)

// memory limits the memory of the incomplete messages of all peers. It is safe for
// concurrent use.
type memory struct {
	mu    sync.Mutex
	taken int             // reserved bytes
	peers map[id.Node]int // reserved bytes of each peer that has any
}

// newMemory returns a memory without reservations.
func newMemory() *memory { return &memory{peers: map[id.Node]int{}} }

// take reserves memory for a message of a peer, or returns an error if there is not enough.
func (m *memory) take(peer id.Node, bytes int) error {
	bytes = max(bytes, leastBytes)
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case bytes > wire.MaxSplitBytes:
		return fmt.Errorf("the message has %d bytes; the limit is %d", bytes, wire.MaxSplitBytes)
	case m.peers[peer]+bytes > maxPeerBytes:
		return fmt.Errorf("the message has %d bytes, and other messages of the peer have %d; the limit for both is %d", bytes, m.peers[peer], maxPeerBytes)
	case m.taken+bytes > maxIncompleteBytes:
		return fmt.Errorf("the message has %d bytes, and those of all peers have %d; the limit for both is %d", bytes, m.taken, maxIncompleteBytes)
	}
	m.taken += bytes
	m.peers[peer] += bytes
	return nil
}

// release releases the memory that take has reserved for a message of this size.
func (m *memory) release(peer id.Node, bytes int) {
	bytes = max(bytes, leastBytes)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.taken -= bytes
	if m.peers[peer] -= bytes; m.peers[peer] == 0 {
		delete(m.peers, peer)
	}
}
