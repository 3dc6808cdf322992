package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// Info describes a complete backup.
type Info struct {
	File string `json:"file"`
	Head
	Totals
	Bytes int64 `json:"bytes"` // size of the file
}

// Damage is a part of a file that cannot be read.
type Damage struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
	Bytes  int64  `json:"bytes"`
	Why    string `json:"why"`
}

// file is a complete backup that is open for reading.
type file struct {
	Info
	codec  *Codec
	from   io.ReaderAt
	close  func() error
	places []place // sorted by partition, in the order of the file
}

// openFile opens a complete backup.
func openFile(c *Codec, path string) (*file, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	out := &file{codec: c, from: f, close: f.Close, File: path}
	if err := out.readIndex(f); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	return out, nil
}

// errIncomplete means that a file begins like a backup and has no end.
var errIncomplete = errors.New("the backup is not complete: it was interrupted, or the copy was cut short; " +
	"run 'dynamo backup' again")

// readIndex reads the start and the end of the file.
func (f *file) readIndex(from *os.File) error {
	stat, err := from.Stat()
	if err != nil {
		return err
	}
	f.Bytes = stat.Size()
	head, size, err := f.codec.readHead(bufio.NewReader(from))
	if err != nil {
		return err
	}
	f.Head = head
	tail := make([]byte, tailBytes)
	if _, err := from.ReadAt(tail, max(0, f.Bytes-tailBytes)); err != nil {
		return noEOF(err)
	}
	length := int64(binary.LittleEndian.Uint64(tail))
	start := f.Bytes - tailBytes - length
	if !bytes.HasSuffix(tail, []byte(endMark)) {
		return errIncomplete
	}
	if length < headerBytes || start < int64(size) {
		return errMalformed
	}
	end, err := readFrame(io.NewSectionReader(from, start, length))
	if err == nil {
		f.Totals, f.places, err = f.codec.decodeEnd(&end, int64(size))
	}
	if err != nil {
		return fmt.Errorf("its end is damaged: %w", noEOF(err))
	}
	blocksEnd := int64(size)
	for _, at := range f.places {
		blocksEnd += int64(at.size)
	}
	if blocksEnd != start {
		return fmt.Errorf("%w: its end does not fit its start; if it has several backups, name each as a file of its own", errMalformed)
	}
	slices.SortStableFunc(f.places, func(a, b place) int { return cmp.Compare(a.partition, b.partition) })
	return nil
}

// part returns the places of a partition's blocks.
func (f *file) part(p ring.Partition) []place {
	byPartition := func(a place, p ring.Partition) int { return cmp.Compare(a.partition, p) }
	from, _ := slices.BinarySearchFunc(f.places, p, byPartition)
	to, _ := slices.BinarySearchFunc(f.places, p+1, byPartition)
	return f.places[from:to]
}

// read reads a block. With keysOnly it reads no values.
func (f *file) read(at place, keysOnly bool) (*Block, error) {
	if keysOnly {
		var head [headerBytes]byte
		if _, err := f.from.ReadAt(head[:], at.offset); err != nil {
			return nil, noEOF(err)
		}
		h, err := parseHeader(head[:])
		if err != nil {
			return nil, err
		}
		section := make([]byte, h.sizes[0])
		if _, err := f.from.ReadAt(section, at.offset+headerBytes); err != nil {
			return nil, noEOF(err)
		}
		b, _, err := f.codec.keys(&h, section)
		return b, err
	}
	b, err := f.codec.ReadBlock(io.NewSectionReader(f.from, at.offset, int64(at.size)))
	return b, noEOF(err)
}
