package synced

import (
	"errors"
	"slices"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Writer keeps the record of an open store. Any goroutine may call Set.
type Writer struct {
	mu    sync.Mutex // guards the fields below
	file  vfs.File
	marks Marks
	buf   [fileBytes]byte
}

// Open opens or creates the record in an engine's folder. The store must have been verified against its marks, which stay.
func Open(files vfs.FS, dir string) (*Writer, error) {
	marks, err := Read(files, dir, func(_, _ string) {})
	if err != nil {
		return nil, err
	}
	f, err := files.OpenReadWrite(files.PathJoin(dir, FileName), "")
	if err != nil {
		return nil, err
	}
	// A power cut must not bring back a record that the operator has removed.
	if err := vfs.SyncDir(files, dir); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Writer{file: f, marks: marks}, nil
}

// Set records a mark, whose data must be durable already. If the record is full, it drops the mark that was set longest ago.
func (w *Writer) Set(m Mark) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.marks = slices.DeleteFunc(w.marks, func(old Mark) bool { return old.Name == m.Name })
	if len(w.marks) == maxMarks {
		w.marks = slices.Delete(w.marks, 0, 1)
	}
	w.marks = append(w.marks, m)
	w.marks.encode(&w.buf)
	_, err := w.file.WriteAt(w.buf[:], 0)
	return err
}

// Close makes the record durable. Set must not be called any more.
func (w *Writer) Close() error { return errors.Join(w.file.Sync(), w.file.Close()) }
