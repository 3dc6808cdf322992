package logframe

import "github.com/dynamo-kv/dynamo/internal/storage/vfs"

const (
	// FlushBytes is how much data a log gathers before it writes, if no commit waits.
	FlushBytes = 128 << 10
	// GroupBytes is the size of a full group of frames.
	GroupBytes = 1 << 20
	// keptBuffers is how many buffers of groups are kept for reuse.
	keptBuffers = 4
)

// Group is a list of frames that go to a segment with one write.
type Group struct {
	Start  Position
	Salt   Salt
	Frames []byte
}

// Append appends a frame, like AppendFrame.
func (g *Group) Append(writes []Write) { g.Frames = AppendFrame(g.Frames, g.Salt, g.End(), writes) }

// End returns the offset after the last frame.
func (g *Group) End() uint32 { return g.Start.Off + uint32(len(g.Frames)) }

// Writer writes the groups of a log in order. The zero value is ready to use.
type Writer struct {
	durable Position // the log is durable up to here
	dirty   bool     // there are writes after the latest sync
}

// Write writes a group to the file of its segment, which must belong to a vfs.FailStop. sync must be set for the last group of
// a segment. Write reports whether more of the log has become durable.
func (w *Writer) Write(file vfs.File, g *Group, sync bool) (synced bool) {
	if len(g.Frames) > 0 {
		setDurablePosition(g.Frames, g.Salt, g.Start.Off, w.durable)
		_, _ = file.WriteAt(g.Frames, int64(g.Start.Off)) // the FailStop records a failure
		w.dirty = true
	}
	if !sync || !w.dirty {
		return false
	}
	_ = file.SyncData() // the FailStop records a failure
	w.durable, w.dirty = Position{g.Start.Segment, g.End()}, false
	return true
}

// Buffers has the memory of written groups, for new ones.
type Buffers [][]byte

// Take returns an empty buffer.
func (b *Buffers) Take() (frames []byte) {
	if n := len(*b); n > 0 {
		frames, *b = (*b)[n-1], (*b)[:n-1]
	}
	return frames
}

// Keep keeps a buffer, unless it is large or there are enough.
func (b *Buffers) Keep(frames []byte) {
	if cap(frames) <= 2*GroupBytes && len(*b) < keptBuffers {
		*b = append(*b, frames[:0])
	}
}
