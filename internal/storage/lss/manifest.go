package lss

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

const (
	manifestName       = "MANIFEST"
	manifestMagic      = "lss manifest"
	manifestVersion    = 1
	manifestHeadBytes  = len(manifestMagic) + 4 + 4
	manifestEntryBytes = 4 + 4 + 8
)

// manifestEntry describes one segment. A reused file gets a new ID and a new salt.
type manifestEntry struct {
	id   uint32
	end  uint32 // offset of the end of a sealed segment; 0 if it is not sealed
	salt uint64 // random number for the checksums of the segment
}

// syncedEnd returns the offset up to which the segment must have valid frames.
func (u manifestEntry) syncedEnd(marks synced.Marks) uint32 {
	if u.end != 0 {
		return u.end
	}
	return uint32(marks.Of(segmentName(u.id)).End)
}

// lostFrom returns the refusal for a segment whose keys are known only up to an offset.
func (u manifestEntry) lostFrom(off uint32) error {
	if u.end == 0 {
		return storage.LostEnd(segmentName(u.id), int64(off))
	}
	what := fmt.Sprintf("the bytes after %d are unreadable, so the keys that were written there are unknown", off)
	return &storage.Refusal{File: segmentName(u.id), What: what, Remedy: storage.ReplaceDirectory}
}

// manifest lists all segments in log order. The file is always replaced as a whole.
// Segment files that are not in it have no data.
type manifest []manifestEntry

var errManifest = errors.New("manifest is malformed")

// encode returns two copies of the manifest, so that one damaged byte does not make the
// store unreadable.
func (m manifest) encode() []byte {
	b := append(make([]byte, 0, 2*(manifestHeadBytes+len(m)*manifestEntryBytes+4)), manifestMagic...)
	b = binary.LittleEndian.AppendUint32(b, manifestVersion)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(m)))
	for _, u := range m {
		b = binary.LittleEndian.AppendUint32(b, u.id)
		b = binary.LittleEndian.AppendUint32(b, u.end)
		b = binary.LittleEndian.AppendUint64(b, u.salt)
	}
	b = binary.LittleEndian.AppendUint32(b, synced.Checksum(0, b))
	return append(b, b...)
}

// decodeManifest decodes the first copy that is valid. damaged reports that one of the
// two copies is invalid.
func decodeManifest(b []byte) (m manifest, damaged bool, err error) {
	first, errFirst := decodeManifestCopy(b[:len(b)/2])
	second, errSecond := decodeManifestCopy(b[len(b)/2:])
	switch {
	case errFirst == nil:
		return first, errSecond != nil, nil
	case errSecond == nil:
		return second, true, nil
	default:
		return nil, true, errFirst
	}
}

func decodeManifestCopy(b []byte) (manifest, error) {
	if len(b) < manifestHeadBytes+4 || string(b[:len(manifestMagic)]) != manifestMagic {
		return nil, errManifest
	}
	body := b[:len(b)-4]
	if synced.Checksum(0, body) != binary.LittleEndian.Uint32(b[len(body):]) {
		return nil, errManifest
	}
	f := body[len(manifestMagic):]
	if v := binary.LittleEndian.Uint32(f); v != manifestVersion {
		return nil, fmt.Errorf("%w: the log has format %d, and this program supports format %d",
			storage.ErrForeign, v, manifestVersion)
	}
	count, entries := binary.LittleEndian.Uint32(f[4:]), f[8:]
	if uint64(len(entries)) != uint64(count)*manifestEntryBytes {
		return nil, errManifest
	}
	m := make(manifest, 0, count)
	for ; len(entries) > 0; entries = entries[manifestEntryBytes:] {
		u := manifestEntry{
			id:   binary.LittleEndian.Uint32(entries),
			end:  binary.LittleEndian.Uint32(entries[4:]),
			salt: binary.LittleEndian.Uint64(entries[8:]),
		}
		if len(m) > 0 && u.id <= m[len(m)-1].id || u.end != 0 && u.end < logframe.SegmentHeaderBytes {
			return nil, errManifest
		}
		m = append(m, u)
	}
	return m, nil
}

// folder is the directory with the engine's files.
type folder struct {
	fs   vfs.FS
	path string
}

func (d folder) join(name string) string { return d.fs.PathJoin(d.path, name) }

func segmentName(id uint32) string { return fmt.Sprintf("%08x.seg", id) }
func hintName(id uint32) string    { return fmt.Sprintf("%08x.hint", id) }
func freeName(id uint32) string    { return fmt.Sprintf("%08x.free", id) }

// isOwnFile reports whether the engine may have created a file other than the manifest.
func isOwnFile(name string) bool {
	return slices.Contains([]string{".free", ".seg", ".hint", ".tmp"}, path.Ext(name))
}

// files returns the names of the files that are in use, as a set.
func (m manifest) files() map[string]bool {
	names := map[string]bool{manifestName: true}
	for _, u := range m {
		names[segmentName(u.id)], names[hintName(u.id)] = true, true
	}
	return names
}

// readHint reads the hint file of a sealed segment.
func (d folder) readHint(u manifestEntry) (hint, error) {
	b, err := d.read(hintName(u.id))
	if err != nil {
		return hint{}, err
	}
	return u.decodeHint(b)
}

// replace replaces a file atomically.
func (d folder) replace(name string, b []byte) error {
	return vfs.ReplaceFile(d.fs, d.path, name, b)
}

// sync makes created, renamed and removed files durable.
func (d folder) sync() error { return vfs.SyncDir(d.fs, d.path) }

// read returns the content of a file.
func (d folder) read(name string) ([]byte, error) {
	f, err := d.fs.Open(d.join(name))
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	b := make([]byte, info.Size())
	n, err := f.ReadAt(b, 0)
	if errors.Is(err, io.EOF) && n == len(b) {
		err = nil
	}
	return b[:n], errors.Join(err, f.Close())
}

// dropCache removes a file from the page cache, so that the next read reads the disk.
func (d folder) dropCache(name string) {
	f, err := d.fs.Open(d.join(name))
	if err != nil {
		return // the read that follows returns the error
	}
	if info, err := f.Stat(); err == nil {
		vfs.DropCache(f, 0, info.Size())
	}
	_ = f.Close() // the file was only read
}

// readDisk returns the content of a file from the disk, not from the page cache.
func (d folder) readDisk(name string) ([]byte, error) {
	d.dropCache(name)
	return d.read(name)
}
