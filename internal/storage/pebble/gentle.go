package pebble

import (
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// compactionCategory is the category of the tables that pebble's compactions write.
const compactionCategory vfs.Category = "pebble-compaction"

const (
	// workTime is how long a gentle compaction works between two pauses.
	workTime = 5 * time.Millisecond
	// pauseShare is how many times as long a pause takes as the work before it.
	pauseShare = 3
	// longestPause limits a pause after a slow write.
	longestPause = 200 * time.Millisecond
)

// gentlePacer decides whether compactions pause. With the zero value they never do.
type gentlePacer struct {
	reclaiming atomic.Bool     // a compaction of the reclaimer runs
	closing    <-chan struct{} // see Engine.closing
}

// pause waits in proportion to the time that a compaction has worked.
func (p *gentlePacer) pause(worked time.Duration) {
	if !p.reclaiming.Load() {
		return
	}
	select {
	case <-time.After(min(longestPause, pauseShare*worked)):
	case <-p.closing:
		// Close waits for the compaction, and no requests are left that need the core.
	}
}

// gentleFS slows down compactions while the reclaimer works. Otherwise a compaction would use a whole core
// for a second or more, and requests would wait. Nobody waits for the reclaimer.
type gentleFS struct {
	vfs.FS
	pacer *gentlePacer
}

// Create implements vfs.FS.
func (g gentleFS) Create(name string, c vfs.Category) (vfs.File, error) {
	f, err := g.FS.Create(name, c)
	if err != nil || c != compactionCategory {
		return f, err
	}
	return &gentleFile{File: f, pacer: g.pacer, began: time.Now()}, nil
}

// Unwrap returns the underlying file system.
func (g gentleFS) Unwrap() vfs.FS { return g.FS }

type gentleFile struct {
	vfs.File
	pacer *gentlePacer
	began time.Time // of the work since the last pause
}

// Write implements vfs.File.
func (f *gentleFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	if worked := time.Since(f.began); worked >= workTime {
		f.pacer.pause(worked)
		f.began = time.Now()
	}
	return n, err
}
