package rules

import (
	"log/slog"
	"math/rand/v2"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// MaxLoggedPath limits the bytes of a path or a key in a log line.
const MaxLoggedPath = 128

// KeyAttr returns the name of a key, or of a row's collection, for a log line.
func KeyAttr(key kvstore.Key) slog.Attr {
	name := key.Name()
	return slog.String("key", string(name[:min(len(name), MaxLoggedPath)]))
}

// NewRequestID returns a random ID of 16 hexadecimal digits.
func NewRequestID() string {
	var b [16]byte
	return string(strconv.AppendUint(b[:0], rand.Uint64()|1<<63, 16)) // setting the highest bit gives exactly 16 digits
}
