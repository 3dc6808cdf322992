package synced

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// FileName is the name of the record in an engine's folder.
const FileName = "SYNCED"

const (
	magic     = "dynamo synced 1\n"
	fileBytes = 512
	nameBytes = 28
	markBytes = nameBytes + 8 + crc32.Size
	// maxMarks is as many as fit. Pebble needs the most: one for its manifest, and one for each of up to five logs.
	maxMarks = (fileBytes - len(magic) - crc32.Size) / markBytes
)

// Mark says how far a file was durable.
type Mark struct {
	Name string // of the file; it must never be used for another one
	End  uint64 // a length or the number of a transaction, as the engine chooses
	Sum  uint32 // Checksum of the first End bytes; 0 if the engine does not need it
}

// Marks are the marks of the files that were synced last, the latest one last. The engine may have removed some of these
// files since.
type Marks []Mark

// Of returns the mark of a file. Its End is 0 if nothing is known.
func (marks Marks) Of(name string) Mark {
	for _, m := range marks {
		if m.Name == name {
			return m
		}
	}
	return Mark{Name: name}
}

// Checksum extends a checksum by more bytes. That of no bytes is 0.
func Checksum(sum uint32, b []byte) uint32 {
	return crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), b) // MakeTable returns a shared table
}

// Read returns the marks of an engine's folder. There are none if the file is missing, empty or invalid. It calls note for an
// invalid file.
func Read(files vfs.FS, dir string, note func(file, what string)) (Marks, error) {
	f, err := files.Open(files.PathJoin(dir, FileName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", FileName, err)
	}
	defer func() { _ = f.Close() }() // it was only read
	b, err := io.ReadAll(io.LimitReader(f, fileBytes))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", FileName, err)
	}
	marks, valid := decode(b)
	if !valid && len(b) > 0 {
		note(FileName, "the file is invalid, so the loss of the latest writes would not be noticed")
	}
	return marks, nil
}

func decode(b []byte) (marks Marks, valid bool) {
	if len(b) != fileBytes {
		return nil, false
	}
	body, sum := b[:fileBytes-crc32.Size], b[fileBytes-crc32.Size:]
	rest, known := bytes.CutPrefix(body, []byte(magic))
	if !known || Checksum(0, body) != binary.LittleEndian.Uint32(sum) {
		return nil, false
	}
	for ; len(rest) >= markBytes && rest[0] != 0; rest = rest[markBytes:] {
		marks = append(marks, Mark{
			Name: string(bytes.TrimRight(rest[:nameBytes], "\x00")),
			End:  binary.LittleEndian.Uint64(rest[nameBytes:]),
			Sum:  binary.LittleEndian.Uint32(rest[nameBytes+8:]),
		})
	}
	return marks, true
}

func (marks Marks) encode(b *[fileBytes]byte) {
	clear(b[:])
	copy(b[:], magic)
	for i, m := range marks {
		entry := b[len(magic)+i*markBytes:]
		if copy(entry[:nameBytes], m.Name) < len(m.Name) {
			panic("synced: the name is too long: " + m.Name)
		}
		binary.LittleEndian.PutUint64(entry[nameBytes:], m.End)
		binary.LittleEndian.PutUint32(entry[nameBytes+8:], m.Sum)
	}
	body := b[:fileBytes-crc32.Size]
	binary.LittleEndian.PutUint32(b[len(body):], Checksum(0, body))
}
