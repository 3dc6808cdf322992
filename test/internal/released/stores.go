package released

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/klauspost/compress/zstd"
)

// Store is a recorded cluster with the data directories of its nodes.
type Store struct {
	Name      string // of the archive
	Engine    string
	Encrypted bool // with the keys in DiskKeyFile
	// Datacentres has that of each node, if each has its own copies.
	Datacentres []string
	// Fallbacks is the limit of fallbacks, if the release has such limits. 0: there is none.
	Fallbacks int
}

// Stores returns the clusters that are recorded for a release. Of the first release, only those are that differ in
// nothing but the engine.
func Stores() []Store {
	return []Store{
		{Name: "pebble", Engine: "pebble"},
		{Name: "lss", Engine: "lss", Fallbacks: 1},
		{Name: "bolt", Engine: "bolt"},
		{Name: "badger", Engine: "badger"},
		{Name: "pebble-encrypted", Engine: "pebble", Encrypted: true, Fallbacks: 1},
		{Name: "pebble-datacentres", Engine: "pebble", Datacentres: []string{"eu", "eu", "us"}},
	}
}

// LayoutChangeArchive has the data directories of three nodes with pebble, in the middle of a layout change.
const LayoutChangeArchive = "layout-change"

// ClusterTransactionsArchive has the data directories of three nodes with pebble and large guarded keys. The nodes were killed
// together during transactions.
const ClusterTransactionsArchive = "cluster-transactions"

// The archives that have the data directory of a single node with guarded keys.
const (
	TransactionsArchive      = "transactions"       // the node was killed during transactions across two keys
	LargeTransactionsArchive = "large-transactions" // the same with more than 128 keys per transaction
	ForcedDecisionArchive    = "forced-decision"    // an operator has accepted the loss of all voters
	CacheArchive             = "cache"              // the node has evicted keys from a limited database
	LargeValuesArchive       = "large-values"       // the node was killed with guarded values above 1 MiB
)

// The files of an archive besides the data directories.
const (
	KeysFile    = "keys.json"    // the keys with their copies
	GuardedFile = "guarded.json" // the guarded keys, if the release has some
	LayoutFile  = "layout.json"  // the layout of the cluster, as /v1/status returns it
	DiskKeyFile = "disk.key"     // the keys of encrypted data
)

// The recorded backups. The streamed one has everything except rows, and each of the others is based on those before it. Only
// releases with guarded keys or rows have those that are named after them.
const (
	FullBackup         = "full.bak"
	LaterBackup        = "later.bak"
	GuardedBackup      = "guarded.bak"
	LaterGuardedBackup = "later-guarded.bak"
	RowsBackup         = "rows.bak"
	LaterRowsBackup    = "later-rows.bak"
	StreamedBackup     = "streamed.bak"
)

// sizeRecord is the tar record with the original size of a file. Engines preallocate many
// megabytes of zeros, which the archive leaves out.
const sizeRecord = "DYNAMO.size"

// ArchiveSuffix ends the names of new archives. Those of the first release end with .tar.gz.
const ArchiveSuffix = ".tar.zst"

// window is how far back the compression looks for equal data. The nodes of a cluster have much in common.
const window = 8 << 20

// Pack writes the files in a folder, such as data directories, into a small archive.
func Pack(archive, folder string) (err error) {
	out, err := os.Create(archive)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	compressed, err := zstd.NewWriter(out, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(window))
	if err != nil {
		return err
	}
	files := tar.NewWriter(compressed)
	err = filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name, err := filepath.Rel(folder, path)
		if err != nil {
			return err
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		size := strconv.Itoa(len(content))
		content = bytes.TrimRight(content, "\x00")
		if err := files.WriteHeader(&tar.Header{
			Name: filepath.ToSlash(name), Mode: 0o600, Size: int64(len(content)),
			PAXRecords: map[string]string{sizeRecord: size},
		}); err != nil {
			return err
		}
		_, err = files.Write(content)
		return err
	})
	return errors.Join(err, files.Close(), compressed.Close())
}

// Unpack extracts an archive into a folder.
func Unpack(archive, folder string) error {
	packed, err := os.ReadFile(archive)
	if err != nil {
		return err
	}
	var content io.Reader
	if filepath.Ext(archive) == ".gz" {
		content, err = gzip.NewReader(bytes.NewReader(packed))
	} else {
		content, err = zstd.NewReader(bytes.NewReader(packed), zstd.WithDecoderConcurrency(1)) // has no goroutines to stop
	}
	if err == nil {
		err = extract(content, folder)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", archive, err)
	}
	return err
}

// extract writes the files of a tar archive into a folder.
func extract(archive io.Reader, folder string) error {
	for files := tar.NewReader(archive); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && h.Typeflag == tar.TypeReg {
			err = extractFile(filepath.Join(folder, filepath.FromSlash(h.Name)), h, files)
		}
		if err != nil {
			return err
		}
	}
}

// extractFile writes a file, with the zeros that Pack has left out.
func extractFile(path string, h *tar.Header, content io.Reader) error {
	whole, err := strconv.ParseInt(cmp.Or(h.PAXRecords[sizeRecord], fmt.Sprint(h.Size)), 10, 64)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Truncate(whole), f.Close())
}
