package self

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// started is read once, so that all callers get the same time.
var started = time.Now() //nolint:gochecknoglobals // constant for the process

// Started returns when this process was started. The nanoseconds distinguish it from other
// processes.
func Started() time.Time { return started }

// Memory returns the present and the highest resident memory of this process in bytes, or 0 on
// systems without /proc.
func Memory() (rss, peak int64) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, 0
	}
	return kibibytes(string(status), "VmRSS:"), kibibytes(string(status), "VmHWM:")
}

// kibibytes returns a field of /proc/PID/status in bytes, or 0 if it is missing.
func kibibytes(status, field string) int64 {
	for line := range strings.Lines(status) {
		if rest, ok := strings.CutPrefix(line, field); ok {
			n, err := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(rest), "kB")), 10, 64)
			if err == nil {
				return n << 10
			}
		}
	}
	return 0
}
