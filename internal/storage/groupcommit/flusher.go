package groupcommit

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// maxBuffered is how much data may wait for the flusher before commits block. It is twice the size of the largest sibling set.
const maxBuffered = 64 << 20

// Options say how an engine writes its groups, whose content has the type T.
type Options[T any] struct {
	// Lock is the engine's lock of commits. It guards the Flusher too.
	Lock sync.Locker
	// FlushBytes is the size from which a group is written although no commit waits for it.
	FlushBytes int
	// GroupBytes is the size of a full group. A larger batch gets a group of its own.
	GroupBytes int
	// Failed returns the engine's failure, or nil.
	Failed func() error
	// New returns the content of a new group. It is called with the lock.
	New func() T
	// Write writes a group, without the lock. It reports errors through Failed.
	Write func(*Group[T])
	// Written is called with the lock after Write, when the group has left the queue.
	Written func(*Group[T])
}

// Group has the batches of one write.
type Group[T any] struct {
	Content T
	Sync    bool // Write must make this group and all earlier ones durable
	Sealed  bool // see Flusher.Seal

	bytes       int
	spaceWanted bool // a commit waits for the memory of the group
	flushing    bool // the flusher writes the group, so it accepts no more batches
	done        []completion
}

// completion is a committed batch whose done function the flusher must call.
type completion struct {
	err  error // set if the batch has already failed
	done func(error)
}

// Flusher has the groups that are not written yet. Callers must hold Options.Lock, except for Run, Hold, Flush and Close.
type Flusher[T any] struct {
	o          Options[T]
	queue      []*Group[T] // oldest first
	buffered   int         // bytes in the queue
	closing    bool
	writing    bool // a goroutine writes the oldest group, or calls its done functions
	stalls     storage.Stalls
	work       sync.Cond    // is signalled when the flusher may have something to do
	spaceFreed sync.Cond    // is signalled when commits that wait for space must check again
	pending    atomic.Int64 // completions whose done function has not returned; grows only with the lock
	held       atomic.Bool  // a call of Flush will follow
	speed      speed
	ended      chan struct{}
}

// New returns a Flusher. The caller must start Run.
func New[T any](o Options[T]) *Flusher[T] {
	f := &Flusher[T]{o: o, ended: make(chan struct{})}
	f.work.L, f.spaceFreed.L = o.Lock, o.Lock
	return f
}

// WaitForSpace waits until size more bytes may be buffered, and fits returns true for them. fits may be nil. WaitForSpace
// unlocks the lock meanwhile. It returns an error if the engine has failed.
func (f *Flusher[T]) WaitForSpace(size int, fits func(size int) bool) error {
	for waited := false; ; waited = true {
		switch err := f.o.Failed(); {
		case err != nil:
			return err
		case f.buffered > 0 && f.buffered+size > maxBuffered:
			f.queue[len(f.queue)-1].spaceWanted = true
		case fits == nil || fits(size):
			return nil
		}
		f.held.Store(false) // the caller of Hold may be the one that waits here
		f.work.Signal()
		if !waited {
			f.stalls.Count++
		}
		began := time.Now()
		f.spaceFreed.Wait()
		f.stalls.Spent += time.Since(began)
	}
}

// SpaceFreed lets the callers of WaitForSpace check again.
func (f *Flusher[T]) SpaceFreed() { f.spaceFreed.Broadcast() }

// Add returns the group to whose content the caller must add a batch of this size.
func (f *Flusher[T]) Add(size int) *Group[T] {
	if n := len(f.queue); n == 0 || !f.accepts(f.queue[n-1], size) {
		f.queue = append(f.queue, &Group[T]{Content: f.o.New()})
	}
	g := f.queue[len(f.queue)-1]
	g.bytes += size
	f.buffered += size
	if g.bytes >= f.o.FlushBytes {
		f.work.Signal()
	}
	return g
}

func (f *Flusher[T]) accepts(g *Group[T], size int) bool {
	fits := size == 0 || g.bytes == 0 || g.bytes+size <= f.o.GroupBytes
	return fits && !g.flushing && !g.Sealed
}

// Seal ends the open group, which is written and synced soon. An engine calls it at the end of a file.
func (f *Flusher[T]) Seal() {
	g := f.Add(0)
	g.Sealed, g.Sync = true, true
	f.work.Signal()
}

// Complete lets the flusher call done when the batches so far have a durability. err is set if the caller's batch has failed.
// If there is nothing to wait for, Complete returns false, and the caller must call done after it has unlocked the lock.
func (f *Flusher[T]) Complete(d kvstore.Durability, err error, done func(error)) (later bool) {
	if d == kvstore.NoSync && f.pending.Load() == 0 {
		return false
	}
	g := f.Add(0)
	g.done = append(g.done, completion{err, done})
	g.Sync = g.Sync || d == kvstore.Sync
	f.pending.Add(1)
	if !f.held.Load() {
		f.work.Signal()
	}
	return true
}

// Groups returns the groups that are not written yet. They are valid while the caller holds the lock.
func (f *Flusher[T]) Groups() []*Group[T] { return f.queue }

// Buffered returns the size of these groups.
func (f *Flusher[T]) Buffered() int { return f.buffered }

// Stalls returns how often and how long callers of WaitForSpace have waited.
func (f *Flusher[T]) Stalls() storage.Stalls { return f.stalls }

// Run writes groups until Close.
func (f *Flusher[T]) Run() {
	defer close(f.ended)
	f.o.Lock.Lock()
	defer f.o.Lock.Unlock()
	for !f.closing || f.writing || len(f.queue) > 0 {
		if f.writing || !f.hasDueGroup() || f.held.Load() && !f.closing {
			f.work.Wait()
			continue
		}
		f.writing = true
		f.o.Lock.Unlock()
		runtime.Gosched() // concurrent commits join the group
		f.o.Lock.Lock()
		f.writeOldest()
	}
}

// Hold implements storage.Log.
func (f *Flusher[T]) Hold() {
	if f.speed.isFast() {
		f.held.Store(true)
	}
}

// Flush implements storage.Log.
func (f *Flusher[T]) Flush() {
	if !f.held.Swap(false) {
		return
	}
	f.o.Lock.Lock()
	defer f.o.Lock.Unlock()
	if !f.writing && f.hasDueGroup() && f.queue[0].bytes < f.o.FlushBytes {
		f.writing = true
		f.writeOldest()
	}
	if f.hasDueGroup() || f.closing {
		f.work.Signal()
	}
}

// Close makes all groups durable, and waits until Run has returned.
func (f *Flusher[T]) Close() {
	f.o.Lock.Lock()
	f.Add(0).Sync, f.closing = true, true
	f.work.Signal()
	f.o.Lock.Unlock()
	<-f.ended
}

// hasDueGroup reports whether the oldest group must be written without waiting for more batches.
func (f *Flusher[T]) hasDueGroup() bool {
	if len(f.queue) != 1 {
		return len(f.queue) > 1
	}
	g := f.queue[0]
	return g.Sync || g.spaceWanted || len(g.done) > 0 || g.bytes >= f.o.FlushBytes
}

// writeOldest writes the oldest group, and calls its done functions. The caller has set f.writing, and holds the lock, which is
// unlocked meanwhile.
func (f *Flusher[T]) writeOldest() {
	g := f.queue[0]
	g.flushing = true
	f.o.Lock.Unlock()
	began := time.Now()
	if f.o.Write(g); g.Sync && g.bytes > 0 {
		f.speed.observe(time.Since(began))
	}
	failure := f.o.Failed()
	f.o.Lock.Lock()
	f.queue = slices.Delete(f.queue, 0, 1)
	f.buffered -= g.bytes
	f.o.Written(g)
	f.spaceFreed.Broadcast()
	f.o.Lock.Unlock()
	for _, c := range g.done {
		if failure != nil {
			c.err = failure
		}
		c.done(c.err)
		f.pending.Add(-1)
	}
	f.o.Lock.Lock()
	f.writing = false
}
