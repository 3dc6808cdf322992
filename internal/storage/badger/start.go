package badger

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	badger "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// allMemLogs names the mark with the timestamp of the last transaction. The mark of a file of the value log has the timestamp
// of the last transaction that has written to it.
const allMemLogs = "*" + memLog

// startCheck verifies a store before badger opens it, and changes nothing. badger takes an invalid record for the end of its
// file, truncates the file there, and removes the tables that it no longer knows.
type startCheck struct {
	dir      string
	names    []string // of all files, in order
	marks    synced.Marks
	manifest manifest
	budget   int64 // bytes of tables whose blocks may still be verified
}

// checkStart returns a storage.Refusal if the store has lost synced data, or if badger cannot open it. Otherwise it returns
// the size of the manifest without a torn record. It verifies all blocks of the newest tables, up to budget bytes.
func checkStart(dir string, budget int64, note func(file, what string)) (manifestBytes int64, err error) {
	b, err := os.ReadFile(filepath.Join(dir, badger.ManifestFilename))
	if err != nil {
		return 0, fmt.Errorf("%w; make the file readable, or %s", err, storage.ReplaceDirectory)
	}
	c := startCheck{dir: dir, manifest: decodeManifest(b), budget: budget}
	if c.manifest.end == 0 {
		return 0, storage.LostTables(badger.ManifestFilename, 0)
	}
	if c.marks, err = synced.Read(vfs.OS(), dir, note); err != nil {
		return 0, err
	}
	if c.names, err = vfs.OS().List(dir); err != nil {
		return 0, err
	}
	slices.SortFunc(c.names, compareNames)
	torn := c.manifest.end < len(b)
	if err := cmp.Or(c.checkTransactions(torn), c.checkValueLog(), c.checkKeyRegistry()); err != nil {
		return 0, err
	}
	if torn {
		note(badger.ManifestFilename, fmt.Sprintf("offset %d has an invalid last record, without which no data is lost", c.manifest.end))
	}
	return int64(c.manifest.end), nil
}

// compareNames orders the files of one kind by their numbers.
func compareNames(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

// withExtension returns the names of the files of one kind, oldest first.
func (c *startCheck) withExtension(extension string) []string {
	return slices.DeleteFunc(slices.Clone(c.names), func(name string) bool { return filepath.Ext(name) != extension })
}

// read calls f with a file. It turns the errors that prove damage into refusals.
func (c *startCheck) read(name string, f func(*io.SectionReader) error) error {
	file, err := os.Open(filepath.Join(c.dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return &storage.Refusal{File: name, What: "the file is missing, but " + badger.ManifestFilename + " lists it", Remedy: storage.ReplaceDirectory}
	}
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	info, err := file.Stat()
	if err != nil {
		return err
	}
	err = f(io.NewSectionReader(file, 0, info.Size()))
	if errors.Is(err, errTable) || errors.Is(err, errLogHeader) {
		return &storage.Refusal{File: name, What: err.Error(), Remedy: storage.ReplaceDirectory}
	}
	return err
}

// checkTable returns the timestamp of a table's newest entry.
func (c *startCheck) checkTable(name string) (newest uint64, err error) {
	err = c.read(name, func(r *io.SectionReader) (err error) {
		newest, err = verifyTable(r, c.budget > 0)
		c.budget -= r.Size()
		return err
	})
	return newest, err
}

// lastTransaction returns the timestamp up to which the listed tables and the logs have all transactions. Timestamps have
// no gaps.
func (c *startCheck) lastTransaction() (last uint64, err error) {
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(c.manifest.tables))) {
		newest, err := c.checkTable(table.IDToFilename(id))
		if err != nil {
			return 0, err
		}
		last = max(last, newest)
	}
	advance := func(e logEntry) {
		if e.endsTransaction && e.timestamp == last+1 {
			last++
		}
	}
	for _, name := range c.withExtension(memLog) {
		if err := c.read(name, func(r *io.SectionReader) error { return readLog(r, advance) }); err != nil {
			return 0, err
		}
	}
	return last, nil
}

// checkTransactions verifies that no transaction is missing, or only in a table that the manifest does not list. A torn
// manifest loses none, because badger removes a log or a table only when the record that replaces it is synced.
func (c *startCheck) checkTransactions(tornManifest bool) error {
	last, err := c.lastTransaction()
	if err != nil {
		return err
	}
	wanted := c.marks.Of(allMemLogs).End
	if last >= wanted && !tornManifest {
		return nil
	}
	for _, name := range c.names {
		if id, isTable := table.ParseFileID(name); !isTable || c.manifest.tables[id] {
			continue
		}
		newest, err := c.checkTable(name)
		if err != nil && !errors.Is(err, storage.ErrDamaged) { // a crash leaves incomplete tables
			return err
		}
		if newest > last {
			return storage.LostTables(badger.ManifestFilename, int64(c.manifest.end))
		}
	}
	if last < wanted {
		return storage.LostTransactions(allMemLogs, last, wanted)
	}
	return nil
}

// checkValueLog verifies the headers of all files, and the entries of the newest one, which badger would truncate. If that
// file were missing, badger would use its name again, and old keys would point to new values. Reads notice other damage.
func (c *startCheck) checkValueLog() error {
	newest := ""
	for _, name := range c.withExtension(valueLog) {
		newest = name
		err := c.read(name, func(r *io.SectionReader) error {
			return readLog(io.NewSectionReader(r, 0, min(r.Size(), logHeaderBytes)), nil)
		})
		if err != nil {
			return err
		}
	}
	for _, m := range c.marks {
		if filepath.Ext(m.Name) == valueLog && compareNames(m.Name, newest) > 0 {
			return &storage.Refusal{File: m.Name, What: "the file is missing", Remedy: storage.ReplaceDirectory}
		}
	}
	last, wanted := uint64(0), c.marks.Of(newest).End
	if wanted == 0 {
		return nil
	}
	err := c.read(newest, func(r *io.SectionReader) error {
		return readLog(r, func(e logEntry) { last = max(last, e.timestamp) })
	})
	if err == nil && last < wanted {
		return &storage.Refusal{
			File: newest, What: fmt.Sprintf("the values after transaction %d are damaged or missing", last),
			Remedy: storage.AcceptLoss + ", but the node will stop when it reads one of these values",
		}
	}
	return err
}

// checkKeyRegistry verifies the list of badger's own encryption keys, which is empty. badger's error does not name the file.
func (c *startCheck) checkKeyRegistry() error {
	if _, err := badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: c.dir, ReadOnly: true}); err != nil {
		return &storage.Refusal{File: badger.KeyRegistryFileName, What: err.Error(), Remedy: storage.RemoveFile}
	}
	return nil
}
