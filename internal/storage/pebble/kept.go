package pebble

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// The names of kept tables in the engine's folder. Pebble and older programs ignore them.
const (
	// keptFolder has a numbered folder for each discard, with links to the tables and their index.
	keptFolder = "kept"
	// keptIndex is an excerpt as JSON. gzip gives it a checksum.
	keptIndex = "index.json.gz"
	// unfinishedFolder is being created or removed.
	unfinishedFolder = "kept.tmp"
	// salvagedPrefix and the time are the name of keptFolder after a salvage.
	salvagedPrefix = "salvaged-"
)

// keptTables manages keptFolder.
type keptTables struct{ o Options }

func (k keptTables) path(names ...string) string {
	return k.o.FS.PathJoin(append([]string{k.o.Folder}, names...)...)
}

// add keeps the tables of an excerpt, in one atomic and durable step. Without hard links it copies them.
func (k keptTables) add(x *excerpt) error {
	disk, unfinished := k.o.FS, k.path(unfinishedFolder)
	earlier, err := k.load()
	if err = cmp.Or(err, disk.RemoveAll(unfinished), disk.MkdirAll(unfinished, 0o700), disk.MkdirAll(k.path(keptFolder), 0o700)); err != nil {
		return err
	}
	for _, table := range x.tables() {
		if err := pebblevfs.LinkOrCopy(disk, k.path(table), k.path(unfinishedFolder, table)); err != nil {
			return err
		}
	}
	var index bytes.Buffer
	zip := gzip.NewWriter(&index)
	if err := cmp.Or(json.NewEncoder(zip).Encode(x), zip.Close()); err != nil {
		return err
	}
	if err := cmp.Or(vfs.WriteFile(disk, k.path(unfinishedFolder, keptIndex), index.Bytes()), vfs.SyncDir(disk, unfinished)); err != nil {
		return err
	}
	if err := disk.Rename(unfinished, k.path(keptFolder, fmt.Sprintf("%06d", len(earlier)+1))); err != nil {
		return err
	}
	return cmp.Or(vfs.SyncDir(disk, k.path(keptFolder)), vfs.SyncDir(disk, k.o.Folder))
}

// load returns the excerpts that are kept, the newest first.
func (k keptTables) load() (all []*excerpt, err error) {
	names, err := k.o.FS.List(k.path(keptFolder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	names = slices.DeleteFunc(names, storage.IsSystemEntry)
	slices.Sort(names)
	for _, name := range slices.Backward(names) {
		x := &excerpt{o: k.o, folder: k.path(keptFolder, name)}
		if err := k.readIndex(x); err != nil {
			return nil, fmt.Errorf("cannot read %s in %s: %w; if the error persists, move the folder %s away, which gives up its data",
				keptIndex, x.folder, err, k.path(keptFolder))
		}
		all = append(all, x)
	}
	return all, err
}

func (k keptTables) readIndex(x *excerpt) error {
	f, err := k.o.FS.Open(k.o.FS.PathJoin(x.folder, keptIndex))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was only read
	zip, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	index, err := io.ReadAll(zip)
	return cmp.Or(err, json.Unmarshal(index, x))
}

// report calls Options.OnKept if tables are kept.
func (k keptTables) report() error {
	if k.o.OnKept == nil {
		return nil
	}
	all, err := k.load()
	if err = cmp.Or(err, k.o.FS.RemoveAll(k.path(unfinishedFolder))); err != nil || len(all) == 0 {
		return err
	}
	kept := &storage.Kept{Each: k.each, Folder: k.path(keptFolder), Remove: k.remove, SetAside: k.setAside}
	for _, x := range all {
		kept.Lost = kept.Lost.Join(x.Lost)
	}
	return k.o.OnKept(kept)
}

// each implements kvstore.Discarded.Each.
func (k keptTables) each(from, to []byte, f func(key, value []byte) error) error {
	all, err := k.load()
	for _, x := range all {
		if err := x.each(from, to, f); err != nil {
			return err
		}
	}
	return err
}

// remove implements storage.Kept.Remove.
func (k keptTables) remove() error {
	if err := k.rename(unfinishedFolder); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return k.o.FS.RemoveAll(k.path(unfinishedFolder))
}

// setAside implements storage.Kept.SetAside.
func (k keptTables) setAside() (string, error) {
	name := salvagedPrefix + time.Now().UTC().Format("20060102-150405.000")
	return k.path(name), k.rename(name)
}

// rename gives keptFolder another name durably.
func (k keptTables) rename(name string) error {
	if err := k.o.FS.Rename(k.path(keptFolder), k.path(name)); err != nil {
		return err
	}
	return vfs.SyncDir(k.o.FS, k.o.Folder)
}
