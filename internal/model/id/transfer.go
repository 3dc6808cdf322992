package id

import "time"

const (
	// LargeBytes is the size above which a value or sibling set is large: timeouts allow for
	// its transfer, and small ones overtake it.
	LargeBytes = 64 << 10

	// ExpectedRate is the rate of the slowest link that is expected, in bytes per second (8
	// Mbit/s).
	ExpectedRate = 1 << 20
)

// TransferTime returns how long the transfer of this number of bytes may take over the slowest
// link that is expected. Up to LargeBytes the time is not worth counting.
func TransferTime(bytes int) time.Duration {
	if bytes <= LargeBytes {
		return 0
	}
	return time.Duration(float64(bytes) / ExpectedRate * float64(time.Second))
}
