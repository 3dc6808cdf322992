package backup

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// newID returns a random ID of a backup.
func newID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// writer writes a backup. It is safe for concurrent use.
type writer struct {
	codec *Codec
	head  Head
	// stream says that the output can be written only once, so that its start must have the version of all blocks.
	stream bool

	mu     sync.Mutex // guards the fields below
	out    io.Writer
	err    error // of the first write that failed
	offset int64
	places []place
	parts  []part
	left   int // partitions that are not complete
	totals Totals
	// format is the version that the file needs, and marked the one that it says it has.
	format, marked byte
}

// newWriter returns a writer for a file that has nothing yet.
func newWriter(c *Codec, h *Head) *writer {
	return &writer{codec: c, head: *h, parts: make([]part, h.Partitions), left: h.Partitions, format: formatValues, marked: formatValues}
}

// writeHead writes the start of the file.
func (w *writer) writeHead() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.marked = w.format
	return w.write(w.codec.encodeHead(&w.head, w.format))
}

// mark changes the version in the start of the file if the file needs a newer one. The caller holds w.mu, or no one
// else has the writer yet.
func (w *writer) mark() error {
	if w.format == w.marked || w.err != nil {
		return w.err
	}
	if w.stream {
		w.err = errors.New("the cluster received its first guarded keys during the backup, and the start of the output cannot be changed")
		return w.err
	}
	_, w.err = w.out.(io.WriterAt).WriteAt([]byte{w.format}, int64(len(signature)))
	w.marked = w.format
	return w.err
}

// write writes bytes. The caller holds w.mu.
func (w *writer) write(b []byte) error {
	if err := w.mark(); err != nil {
		return err
	}
	_, w.err = w.out.Write(b)
	w.offset += int64(len(b))
	return w.err
}

// add writes the next block of a partition, and returns how far the partition is written.
func (w *writer) add(f *frame, p ring.Partition) (part, error) {
	b, counts, err := w.codec.keys(&f.header, f.section(0))
	if err != nil {
		return part{}, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.note(f, b, counts, p); err != nil {
		return part{}, err
	}
	if err := w.write(f.bytes); err != nil {
		return part{}, &localError{err}
	}
	return w.parts[p], nil
}

// note adds a block to the index. The caller holds w.mu, or no one else has the writer yet.
func (w *writer) note(f *frame, b *Block, counts []int, p ring.Partition) error {
	if !f.kind.isBlock() {
		return errMalformed
	}
	if err := w.parts[p].add(b, p, len(w.parts)); err != nil {
		return err
	}
	if streamedRows := w.stream && f.kind == kindRows; !streamedRows { // see formatRows
		w.format = max(w.format, f.kind.format())
	}
	if !w.stream && b.HasGuardedZero() {
		w.format = formatGuardedZero
	}
	if f.isPartial() && !w.parts[p].partial {
		w.parts[p].partial = true
		w.totals.Partial++
	}
	if b.Last() {
		w.left--
	}
	for i, n := range counts {
		if n == 0 {
			w.totals.Gone++
			continue
		}
		w.totals.Keys++
		if !b.Records[i].Database.IsOrdinary() {
			w.totals.Guarded++
		}
		if b.Records[i].Database == kvstore.GuardedZero {
			w.totals.GuardedZero++
		}
	}
	w.places = append(w.places, place{offset: w.offset, partition: p, size: uint32(f.size())})
	return nil
}

// finish writes the end of the file.
func (w *writer) finish(now time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.left > 0 {
		return fmt.Errorf("%d partitions are not complete", w.left)
	}
	w.totals.Ended = now
	return w.write(w.codec.appendEnd(nil, &w.totals, w.places))
}

// Progress says how far a backup is.
type Progress struct {
	// Resuming is set while Take checks what an interrupted backup has.
	Resuming                    bool
	Partitions, TotalPartitions int
	Keys                        uint64
	Bytes                       int64 // of the file
}

func (w *writer) progress() Progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return Progress{Partitions: len(w.parts) - w.left, TotalPartitions: len(w.parts), Keys: w.totals.Keys, Bytes: w.offset}
}
