package pebble

import (
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// retryPause is the pause in each repetition of failed background work.
const retryPause = 100 * time.Millisecond

// retryPacer slows down background work that fails again and again. If a compaction or the first collection of statistics
// cannot read a table, pebble repeats it at once, and would use a whole core until the failed engine is closed.
type retryPacer struct {
	opened  atomic.Bool     // false while the store opens, which must fail without a delay
	due     atomic.Bool     // background work has failed since the latest pause
	closing <-chan struct{} // see Engine.closing
}

// newRetryPacer adds a pacer to the options of a store.
func newRetryPacer(library *pebble.Options, closing <-chan struct{}) *retryPacer {
	p := &retryPacer{closing: closing}
	library.FS = &pacedFS{watchedFS{library.FS, func(string, error) { p.pause() }}, p}
	listener := *library.EventListener
	library.EventListener.DataCorruption = func(i pebble.DataCorruptionInfo) {
		listener.DataCorruption(i)
		p.pause()
	}
	library.EventListener.BackgroundError = func(err error) {
		listener.BackgroundError(err)
		// Pebble holds the mutex of the store here, so a pause would block all its callers. The next try pauses instead.
		p.due.Store(true)
	}
	return p
}

// pause is called when a table cannot be read. It waits once for each failure of background work.
func (p *retryPacer) pause() {
	if !p.opened.Load() || !p.due.Swap(false) {
		return
	}
	select {
	case <-time.After(retryPause):
	case <-p.closing:
		// Close waits for the statistics of all tables, and must not pause for each table of a broken disk.
	}
}

// pacedFS calls the pacer when a file cannot be opened, or a table cannot be read.
type pacedFS struct {
	watchedFS
	pacer *retryPacer
}

// Open implements vfs.FS.
func (p *pacedFS) Open(path string, options ...pebblevfs.OpenOption) (vfs.File, error) {
	f, err := p.watchedFS.Open(path, options...)
	if err != nil {
		p.pacer.pause()
	}
	return f, err
}
