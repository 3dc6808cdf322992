package writeback

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

const (
	stateName  = "WAL"
	stateMagic = "dynamo wal 1\n"
	stateBytes = len(stateMagic) + 4 + 8 + 4
	// segmentFiles is the number of files that the segments use in turns.
	segmentFiles = 2
	// maxFileBytes is more than any segment has.
	maxFileBytes = 4 << 30
)

// Folder is the folder of an engine.
type Folder struct {
	FS   vfs.FS
	Path string
}

// state is the content of the file WAL.
type state struct {
	first uint32 // the first segment that is not retired
	salt  uint64
}

func (s state) saltOf(segment uint32) logframe.Salt {
	return logframe.NewSalt(s.salt + uint64(segment))
}

func (s state) encode() []byte {
	b := binary.LittleEndian.AppendUint32([]byte(stateMagic), s.first)
	b = binary.LittleEndian.AppendUint64(b, s.salt)
	return binary.LittleEndian.AppendUint32(b, synced.Checksum(0, b))
}

func decodeState(b []byte) (s state, valid bool) {
	if len(b) != stateBytes {
		return state{}, false
	}
	fields := b[len(stateMagic):]
	s = state{first: binary.LittleEndian.Uint32(fields), salt: binary.LittleEndian.Uint64(fields[4:])}
	return s, bytes.Equal(b, s.encode())
}

func fileOf(segment uint32) string {
	return [segmentFiles]string{"0.wal", "1.wal"}[segment%segmentFiles]
}

func markOf(p logframe.Position) synced.Mark {
	return synced.Mark{Name: fileOf(p.Segment), End: uint64(p.Segment)<<32 | uint64(p.Off)}
}

func positionOf(m synced.Mark) logframe.Position {
	return logframe.Position{Segment: uint32(m.End >> 32), Off: uint32(m.End)}
}

func (d Folder) join(name string) string { return d.FS.PathJoin(d.Path, name) }

func (d Folder) save(s state) error { return vfs.ReplaceFile(d.FS, d.Path, stateName, s.encode()) }

// read returns the content of a file, or nothing if the file is missing.
func (d Folder) read(name string) ([]byte, error) {
	b, err := vfs.ReadFile(d.FS, d.join(name), maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return b, err
}

// sync makes a file durable.
func (d Folder) sync(name string) error {
	f, err := d.FS.OpenReadWrite(d.join(name), "")
	if err != nil {
		return err
	}
	return errors.Join(f.SyncData(), f.Close())
}
