package metrics

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/osutil/self"
)

// Process has the figures of the node's process that client_golang does not provide.
type Process struct {
	Started time.Time // identifies the process
	Peak    int64     // highest use of memory so far, in bytes; 0 if unknown
}

// ReadProcess returns the figures of this process.
func ReadProcess() Process {
	_, peak := self.Memory()
	return Process{Started: self.Started(), Peak: peak}
}

func processFamilies(r *Reading) []family {
	started := 0.0
	if !r.Process.Started.IsZero() {
		started = float64(r.Process.Started.UnixNano()) / 1e9
	}
	return []family{
		gauge("process_start_time_seconds", started, "Start time of the process, in seconds since 1970. Nodes with the same value run in one process."),
		gauge("process_memory_peak_bytes", r.Process.Peak, "Highest memory use of the process since its start; 0 means unknown."),
	}
}
