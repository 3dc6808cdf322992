package pebble

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
	"github.com/dynamo-kv/dynamo/internal/storage/writeback"
)

// maxRecordFileBytes is more than any log or manifest has.
const maxRecordFileBytes = 4 << 30

// checkStart returns a storage.Refusal if the store has lost synced data other than tables. Pebble itself takes an invalid
// record for the end of its file, and then removes the tables and logs that it no longer knows.
func (o Options) checkStart() (*writeback.Found, error) {
	if o.Create {
		return new(writeback.Found), nil
	}
	marks, err := synced.Read(o.FS, o.Folder, o.LogNote)
	if err != nil {
		return nil, err
	}
	return startCheck{fs: o.FS, dir: o.Folder, marks: marks}.run()
}

// startCheck verifies the files that a start reads. It changes nothing.
type startCheck struct {
	fs    vfs.FS
	dir   string
	marks synced.Marks
}

// run returns the content of the log in front of pebble.
func (c startCheck) run() (*writeback.Found, error) {
	if err := c.checkPebble(); err != nil {
		return nil, err
	}
	return writeback.Read(writeback.Folder{FS: c.fs, Path: c.dir}, c.marks)
}

func (c startCheck) checkPebble() error {
	store, err := pebble.Peek(c.dir, c.fs)
	if err != nil {
		return err
	}
	if !store.Exists || store.FormatMajorVersion == pebble.FormatDefault {
		return &storage.Refusal{File: markerPrefix + "*", What: "the marker of the manifest or of the format is missing", Remedy: storage.ReplaceDirectory}
	}
	oldestLog, err := c.checkManifest(c.fs.PathBase(store.ManifestFilename))
	if err != nil {
		return err
	}
	if err := c.checkLogs(oldestLog); err != nil || store.OptionsFilename == "" {
		return err
	}
	return c.checkOptions(c.fs.PathBase(store.OptionsFilename))
}

// read returns the content of a file. If the file is missing, it returns a refusal with this remedy.
func (c startCheck) read(name, remedy string) ([]byte, error) {
	b, err := vfs.ReadFile(c.fs, c.fs.PathJoin(c.dir, name), maxRecordFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &storage.Refusal{File: name, What: "the file is missing", Remedy: remedy}
	}
	return b, err
}

// hasSynced reports whether a file has the bytes that were synced.
func (c startCheck) hasSynced(name string, content []byte) bool {
	m := c.marks.Of(name)
	return uint64(len(content)) >= m.End && synced.Checksum(0, content[:m.End]) == m.Sum
}

// checkManifest returns the number of the oldest log whose data is in no table.
func (c startCheck) checkManifest(name string) (oldestLog uint64, err error) {
	b, err := c.read(name, storage.ReplaceDirectory)
	if err != nil {
		return 0, err
	}
	end, _ := readRecords(name, b, func(edit []byte) { oldestLog = max(oldestLog, oldestLogOf(edit)) })
	// Pebble syncs the first record before it uses a manifest, and each later one before the next. So only the last can be torn.
	if end == 0 || hasManifestRecord(b[end:]) || !c.hasSynced(name, b) {
		return 0, storage.LostTables(name, end)
	}
	return oldestLog, nil
}

// checkLogs verifies the logs that pebble will replay, and that none of them is missing.
func (c startCheck) checkLogs(oldest uint64) error {
	names, err := c.fs.List(c.dir)
	if err != nil {
		return err
	}
	for _, m := range c.marks {
		names = append(names, m.Name)
	}
	logs := slices.DeleteFunc(names, func(name string) bool { return logNumber(name) < max(1, oldest) })
	slices.SortFunc(logs, func(a, b string) int { return cmp.Compare(logNumber(a), logNumber(b)) })
	logs = slices.Compact(logs)
	for i, name := range logs {
		b, err := c.read(name, storage.AcceptLoss)
		if err != nil {
			return err
		}
		end, invalid := readRecords(name, b, func([]byte) {})
		mayBeTorn := i == len(logs)-1 && errors.Is(invalid, record.ErrUnexpectedEOF)
		replayable := invalid == nil || mayBeTorn
		if !replayable || !c.hasSynced(name, b) {
			return storage.LostEnd(name, end)
		}
	}
	return nil
}

// checkOptions verifies the options of the last start, because pebble's error does not name their file.
func (c startCheck) checkOptions(name string) error {
	b, err := c.read(name, storage.RemoveFile)
	if err != nil {
		return err
	}
	if err := pebble.DefaultOptions().CheckCompatibility(c.dir, string(b)); err != nil {
		return &storage.Refusal{File: name, What: fmt.Sprintf("%.100v", err.Error()), Remedy: storage.RemoveFile}
	}
	return nil
}
