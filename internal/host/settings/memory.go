package settings

import "math"

const (
	// processBytes is the memory that a small node needs without any requests.
	processBytes = 96 << 20
	// Requests get a quarter of the remaining memory. A value also has copies in buffers, messages and the log, and leaves garbage.
	requestShare = 4
	// minRequestBytes is the smallest budget. It is enough for 16,000 small requests.
	minRequestBytes = 16 << 20
)

// DefaultRequestMemory returns the budget for the requests of a node with some memory, in bytes. It returns 0 if the
// memory is not known, which is 0 or math.MaxInt64.
func DefaultRequestMemory(memory int64) int64 {
	if memory == 0 || memory == math.MaxInt64 {
		return 0
	}
	return max(minRequestBytes, (memory-processBytes)/requestShare)
}
