package pebble

import (
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/timeshare"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// compactionCategory is the category of the tables that pebble's compactions write.
const compactionCategory vfs.Category = "pebble-compaction"

const (
	// workTime is how long the writer of a table works between two rests. A request may wait so long for its core.
	workTime = 500 * time.Microsecond
	// l0BehindTables is the number of overlapping tables in level 0 at which compactions no longer rest. They begin at half
	// as many, and commits wait only at l0StopTables.
	l0BehindTables = l0CompactionTables
)

// pacer keeps compactions and write-backs within their share of the time. Otherwise each would use a whole core for a second or
// more, and requests would wait. With the zero value they never rest.
type pacer struct {
	share   func() float64  // see storage.Options.TimeShare
	closing <-chan struct{} // see Engine.closing

	// keepsUp is set if level 0 has few tables. It is not set before the log has begun, because
	// commits without the log fill that level unnoticed.
	keepsUp atomic.Bool
}

// noteLevel0 is called when the log begins, and before each write-back adds to the overlapping tables in level 0.
func (p *pacer) noteLevel0(tables int32) { p.keepsUp.Store(tables < l0BehindTables) }

func (p *pacer) isBehind() bool { return !p.keepsUp.Load() }

// pace returns a file whose writer rests, unless isUrgent returns true. Pebble has no other place at which a compaction can wait.
func (p *pacer) pace(f vfs.File, isUrgent func() bool) vfs.File {
	if p.share == nil {
		return f
	}
	return &restingFile{File: f, pacer: p, isUrgent: isUrgent, created: time.Now()}
}

// restingFS paces the tables that compactions write.
type restingFS struct {
	vfs.FS
	pacer *pacer
}

// Create implements vfs.FS.
func (p restingFS) Create(name string, c vfs.Category) (vfs.File, error) {
	f, err := p.FS.Create(name, c)
	if err != nil || c != compactionCategory {
		return f, err
	}
	return p.pacer.pace(f, p.pacer.isBehind), nil
}

// Unwrap returns the underlying file system.
func (p restingFS) Unwrap() vfs.FS { return p.FS }

type restingFile struct {
	vfs.File
	pacer    *pacer
	isUrgent func() bool

	budget    timeshare.Budget
	created   time.Time
	stepBegan time.Duration // since created
}

// Write implements vfs.File.
func (f *restingFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	if now := time.Since(f.created); now-f.stepBegan >= workTime {
		f.rest(now)
		f.stepBegan = time.Since(f.created)
	}
	return n, err
}

// rest waits in proportion to the step that has just ended.
func (f *restingFile) rest(now time.Duration) {
	if f.isUrgent() {
		return
	}
	f.budget.Worked(now, now-f.stepBegan, f.pacer.share())
	rest := f.budget.Rest(now)
	if rest == 0 {
		return
	}
	select {
	case <-time.After(rest):
	case <-f.pacer.closing:
		// Close waits for the table, and no requests are left that need the core.
	}
}
