package bench

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

// DefaultPrefix begins the keys of a load whose options have no prefix.
const DefaultPrefix = "user"

// keyName returns the key with number i. All keys with one prefix have the same length.
func keyName(prefix string, i uint64) string {
	return fmt.Sprintf("%s%012d", cmp.Or(prefix, DefaultPrefix), i)
}

// KeyName returns the key with number i and DefaultPrefix.
func KeyName(i uint64) string { return keyName("", i) }

// valueOffsets is the number of offsets in the random bytes at which a value can begin. It
// is large, so that two values are rarely equal.
const valueOffsets = 1 << 20

// values generates values of random bytes, which engines cannot compress.
type values struct {
	bytes []byte
	size  int
}

func newValues(size int, random *rand.ChaCha8) values {
	v := values{bytes: make([]byte, size+valueOffsets), size: size}
	_, _ = random.Read(v.bytes) // it never fails
	return v
}

// next returns a value. It shares its memory with other values.
func (v values) next(random *rand.Rand) []byte {
	from := random.IntN(valueOffsets)
	return v.bytes[from : from+v.size : from+v.size]
}

// inserts assigns numbers to new keys. It knows up to which number all inserts have ended,
// so that reads only ask for keys that exist.
type inserts struct {
	next atomic.Uint64 // number of the next key
	done atomic.Uint64 // all inserts below this number have ended, even if they failed

	mu    sync.Mutex      // guards ended, and changes of done
	ended map[uint64]bool // ended inserts from done on; at most one for each caller
}

func newInserts(from uint64) *inserts {
	n := &inserts{ended: map[uint64]bool{}}
	n.next.Store(from)
	n.done.Store(from)
	return n
}

// begin returns the number of a new key.
func (n *inserts) begin() uint64 { return n.next.Add(1) - 1 }

// end ends the insert of key i.
func (n *inserts) end(i uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ended[i] = true
	for ; n.ended[n.count()]; n.done.Add(1) {
		delete(n.ended, n.count())
	}
}

// count returns the number below which all inserts have ended.
func (n *inserts) count() uint64 { return n.done.Load() }
