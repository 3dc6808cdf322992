package rules

import (
	"math/rand/v2"
	"strconv"
)

// MaxLoggedPath limits the bytes of a path or a key in a log line.
const MaxLoggedPath = 128

// NewRequestID returns a random ID of 16 hexadecimal digits.
func NewRequestID() string {
	var b [16]byte
	return string(strconv.AppendUint(b[:0], rand.Uint64()|1<<63, 16)) // setting the highest bit gives exactly 16 digits
}
