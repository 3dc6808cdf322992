package bolt

import (
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// checkStart returns a storage.Refusal if the store has lost a transaction or pages. It reads the meta pages, the list of
// free pages, and storage.StartCheckBytes of the tree.
func (o Options) checkStart() error {
	f, size, err := openToRead(vfs.OS(), filepath.Join(o.Folder, fileName))
	if err != nil {
		return fmt.Errorf("%w; make the file readable, or %s", err, storage.ReplaceDirectory)
	}
	defer func() { _ = f.Close() }() // it was only read
	marks, err := synced.Read(vfs.OS(), o.Folder, o.LogNote)
	if err != nil {
		return err
	}
	x := &startExaminer{log: o.Logger}
	c := checker{x: x, file: f, size: size, limit: storage.StartCheckBytes}
	if !c.checkMetas() {
		return x.refusal
	}
	if err := c.checkPages(); err != nil {
		return fmt.Errorf("%s: %w", fileName, err)
	}
	if x.refusal != nil {
		return x.refusal
	}
	return c.checkSynced(marks)
}

// checkSynced returns a storage.Refusal if the valid meta page is older than the last synced transaction.
func (c *checker) checkSynced(marks synced.Marks) error {
	if last := marks.Of(fileName).End; c.meta.transaction < last {
		return storage.LostTransactions(fileName, c.meta.transaction, last)
	}
	return nil
}

// startExaminer turns the first damaged page into a refusal. It only logs a damaged pair, which a read notices.
type startExaminer struct {
	log     *slog.Logger
	refusal error
}

// Fault implements storage.Examiner.
func (x *startExaminer) Fault(f storage.Fault) {
	x.log.Error("store is damaged", "file", f.File, "offset", f.Offset, "what", f.What)
	pageLost := f.Cost == storage.CostStore && f.Key == nil
	if pageLost && x.refusal == nil {
		x.refusal = &storage.Refusal{File: f.File, What: f.What, Remedy: storage.ReplaceDirectory}
	}
}

func (*startExaminer) Note(_, _ string)    {}
func (*startExaminer) Pair(_, _ []byte)    {}
func (*startExaminer) Progress(_, _ int64) {}
