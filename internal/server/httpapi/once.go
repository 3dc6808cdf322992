package httpapi

import (
	"hash/maphash"
	"net/http"
	"strings"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// If a reused connection breaks, a browser sends the request again by itself, and the page sees only the second answer. A guarded
// increment would count twice, and a conditional write would report a conflict with itself.

// oncePrefix begins the request ID of a guarded write that the node must not execute twice. It is a part of the ID and not a header,
// because a browser would not send a new header to a node of an earlier release.
const oncePrefix = "once-"

// maxOnceIDs is the size of a generation of onceIDs. Two take about 2 MiB.
const maxOnceIDs = 1 << 16

// onceIDs has the hashes of the latest request IDs with oncePrefix, in two generations.
type onceIDs struct {
	mu           sync.Mutex
	seed         maphash.Seed
	newer, older map[uint64]bool
}

// isRepeat reports whether the node has already got a request with this ID, and remembers the ID.
func (o *onceIDs) isRepeat(id string) bool {
	if !strings.HasPrefix(id, oncePrefix) {
		return false
	}
	hash := maphash.String(o.seed, id)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.newer[hash] || o.older[hash] {
		return true
	}
	if o.newer == nil || len(o.newer) >= maxOnceIDs {
		o.newer, o.older = make(map[uint64]bool), o.newer
	}
	o.newer[hash] = true
	return false
}

// acceptOnce reports whether a guarded write may be executed. It answers a repeated one with the outcome unknown.
func (s *Server) acceptOnce(w http.ResponseWriter, r *http.Request) bool {
	if !s.once.isRepeat(w.Header().Get(HeaderRequestID)) {
		return true
	}
	f := newFailure(contract.CodeTimeout, "the node has already got this write, and its answer was lost; read the key to learn the outcome")
	f.Outcome = clientop.Unknown.String()
	s.fail(w, r, f)
	return false
}
