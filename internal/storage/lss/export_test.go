package lss

import (
	"errors"
	stdfs "io/fs"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Unseal changes a closed store so that it looks as if the power was cut while all its
// segments were in use. It removes the hint files, and the ends of the segments from
// the manifest. Only the frames of the next segment say where a segment ends.
func Unseal(t testing.TB, fs vfs.FS, dir string) (segments int) {
	t.Helper()
	d := folder{fs: fs, path: dir}
	b, err := d.read(manifestName)
	if err != nil {
		t.Fatal(err)
	}
	m, _, err := decodeManifest(b)
	if err != nil {
		t.Fatal(err)
	}
	for i := range m {
		if m[i].end != 0 {
			segments++
			err = errors.Join(err, fs.Remove(d.join(hintName(m[i].id))))
		}
		m[i].end = 0
	}
	if err := errors.Join(err, d.replace(manifestName, m.encode())); err != nil {
		t.Fatal(err)
	}
	return segments
}

// End returns the offset at which the last frame of a segment file ends, or 0 if the
// file belongs to no segment.
func End(t testing.TB, fs vfs.FS, dir, file string) int {
	t.Helper()
	b, err := folder{fs: fs, path: dir}.read(manifestName)
	if err != nil {
		t.Fatal(err)
	}
	m, _, err := decodeManifest(b)
	if err != nil {
		t.Fatal(err)
	}
	for _, u := range m {
		if segmentName(u.id) == file {
			b, err := folder{fs: fs, path: dir}.read(file)
			if err != nil {
				t.Fatal(err)
			}
			found, _ := logframe.ParseFrames(b, logframe.NewSalt(u.salt), u.end)
			end := logframe.SegmentHeaderBytes
			for _, f := range found {
				if !f.Unreadable {
					end = int(f.End)
				}
			}
			return end
		}
	}
	return 0
}

// Names reports whether the manifest lists a segment file. It returns false if there is
// no manifest.
func Names(t testing.TB, fs vfs.FS, dir, file string) bool {
	t.Helper()
	b, err := folder{fs: fs, path: dir}.read(manifestName)
	if errors.Is(err, stdfs.ErrNotExist) {
		return false
	}
	if err != nil {
		t.Error(err)
		return false
	}
	m, _, err := decodeManifest(b)
	if err != nil {
		t.Error(err)
	}
	return slices.ContainsFunc(m, func(u manifestEntry) bool { return segmentName(u.id) == file })
}

// Settle waits until all full segments are sealed.
func Settle(e *Engine) { e.files.settle() }

// SettleMerged waits until all full segments are sealed and all mergeable ones are
// merged. The engine's options must admit all background work.
func SettleMerged(e *Engine) {
	for merges := ^uint64(0); merges != e.merges.Load(); {
		merges = e.merges.Load()
		e.files.settle()
		e.merger.settle()
	}
}

// settle waits until the worker has completed two turns that began after the call. wake
// has a capacity of one, so each further signal is accepted only when the next turn has
// begun.
func (w *worker) settle() {
	for range 4 {
		w.wake <- struct{}{}
	}
}
