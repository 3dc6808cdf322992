package pebble

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

const (
	// scrubParts is the number of parts of an interval. Each has a few GB of a terabyte.
	scrubParts = 256
	// scrubStepBytes is how much scrubbing reads between two requests for admission.
	scrubStepBytes = 1 << 20
)

// scrubber verifies the checksums of each table once in an interval. So damage is found while the other owners have the
// data, and not when a refill needs this copy. If the damage cannot be discarded, the engine goes on until a read meets it.
//
// The number of a table says in which part of the interval it is read, and the wall clock at the start says which part is
// the first. So no progress must be stored.
type scrubber struct {
	db   *pebble.DB
	disk *vfs.FailStop
	o    Options

	part  int64       // the next one
	ends  time.Time   // when it is due
	timer *time.Timer // fires at ends

	mu    sync.Mutex // guards stats
	stats storage.Scrub
}

func newScrubber(db *pebble.DB, disk *vfs.FailStop, o Options) *scrubber {
	s := &scrubber{db: db, disk: disk, o: o, stats: storage.Scrub{Found: o.damage.found}} // so that the alert outlasts the restart
	if length := o.ScrubInterval / scrubParts; length > 0 {
		now := time.Now()
		left := length - time.Duration(now.UnixNano())%length
		s.part, s.ends, s.timer = now.UnixNano()/int64(length)%scrubParts, now.Add(left), time.NewTimer(left)
	}
	return s
}

// due returns a channel that says when to call scrubPart. It is nil if scrubbing is off.
func (s *scrubber) due() <-chan time.Time {
	if s.timer == nil {
		return nil
	}
	return s.timer.C
}

// scrubPart verifies the tables of the part that is due, until ctx ends.
func (s *scrubber) scrubPart(ctx context.Context) {
	defer s.o.Background.Done()
	for _, name := range s.tables() {
		if s.scrubTable(ctx, name); ctx.Err() != nil {
			return
		}
	}
	s.part, s.ends = (s.part+1)%scrubParts, s.ends.Add(s.o.ScrubInterval/scrubParts)
	s.timer.Reset(time.Until(s.ends))
	s.count(func(c *storage.Scrub) {
		if c.Done = float64(s.part) / scrubParts; s.part == 0 {
			c.Passes++
		}
	})
}

// tables returns the file names of the present tables of the part that is due.
func (s *scrubber) tables() (names []string) {
	levels, _ := s.db.SSTables() // only its options can cause an error
	for _, level := range levels {
		for i := range level {
			if n := level[i].BackingSSTNum; int64(n%scrubParts) == s.part {
				names = append(names, n.String()+tableSuffix)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// scrubTable verifies a table, unless a compaction has replaced it meanwhile.
func (s *scrubber) scrubTable(ctx context.Context, name string) {
	pin, err := s.db.NewIter(nil) // pebble removes no table while it is open; on Windows that would fail
	if err != nil {
		return
	}
	defer func() { _ = pin.Close() }() // it has read nothing
	used, path := usedKeys(s.db)[name], s.o.FS.PathJoin(s.o.Folder, name)
	if used == nil {
		return
	}
	err = s.verify(ctx, path, used)
	if err != nil && ctx.Err() == nil { // an error that does not repeat is not worth a restart
		err = s.verify(ctx, path, used)
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	s.count(func(c *storage.Scrub) { c.Found++ })
	if s.o.Discard != nil && !slices.Contains(s.o.damage.staying, name) && !errors.Is(err, fs.ErrNotExist) {
		s.o.failTable(s.disk, path, err)
		return
	}
	s.o.Logger.Error("scrubbing found damage, and the node will stop when it reads it; replace the disk when dynamo status --may-stop allows it",
		"table", path, "error", err)
}

// verify reads a table from the disk, and returns its damage. The page cache may have the correct data long after the disk has
// damaged it.
func (s *scrubber) verify(ctx context.Context, path string, used kvstore.Lost) error {
	f, err := s.o.FS.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err != nil { // such as too many open files
		s.o.Logger.Warn("scrubbing skips a table that it cannot open", "table", path, "error", err)
		return nil
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	vfs.DropCache(f, 0, info.Size())
	admit := func() bool { return s.o.Background.Step(int(min(info.Size(), scrubStepBytes)), ctx.Done()) }
	paced := &pacedFile{File: f, admit: admit}
	_, err = verifyTable(ctx, paced, used)
	s.count(func(c *storage.Scrub) { c.Bytes += uint64(paced.read) })
	return err
}

// count changes the statistics.
func (s *scrubber) count(change func(*storage.Scrub)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.stats)
}

// progress returns the statistics.
func (s *scrubber) progress() storage.Scrub {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// knowsDamage reports whether a table has damage that was not discarded.
func (s *scrubber) knowsDamage() bool {
	return len(s.o.damage.staying) > 0 || s.progress().Found > s.o.damage.found
}

// pacedFile waits for admission before each scrubStepBytes that it reads.
type pacedFile struct {
	vfs.File
	admit          func() bool // false: the engine closes
	read, admitted int64
}

// ReadAt implements vfs.File.
func (f *pacedFile) ReadAt(p []byte, off int64) (int, error) {
	for f.read += int64(len(p)); f.admitted < f.read; f.admitted += scrubStepBytes {
		if !f.admit() {
			return 0, storage.ErrClosed
		}
	}
	return f.File.ReadAt(p, off)
}
