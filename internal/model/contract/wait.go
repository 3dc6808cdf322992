package contract

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"
)

// MaxWait limits how long a read waits for a change. Proxies close connections that are silent for longer.
const MaxWait = time.Minute

// CheckWait returns an error if a read may not wait for d.
func CheckWait(d time.Duration) error {
	if d < 0 || d > MaxWait {
		return fmt.Errorf("wait is %v; it must be between 0s and %v", d, MaxWait)
	}
	return nil
}

// AddToTag returns the tag of some values with a further one, whose times are in Unix nanoseconds. The tag of no values is 0.
// Contexts cannot tell whether a key has changed: each one covers a key whose tombstone is removed.
func AddToTag(tag uint64, data []byte, timestamp, expires int64) uint64 {
	b := make([]byte, 0, 4*8)
	for _, n := range [...]uint64{tag, xxhash.Sum64(data), uint64(timestamp), uint64(expires)} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return max(1, xxhash.Sum64(b))
}
