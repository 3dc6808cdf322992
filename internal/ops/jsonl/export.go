package jsonl

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/ops/backup"
	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
)

// bufferBytes is the size of reads and writes of files.
const bufferBytes = 64 << 10

// ExportOptions has the options of Export.
type ExportOptions struct {
	// Read calls each with all blocks of keys. It returns Exported.Partial.
	Read       func(each func(*backup.Block) error) (partial int, err error)
	Partitions int    // the number of blocks that are the last of their partitions
	Prefix     []byte // of the keys to export
	Datacentre string // that Read uses
	Database0  string // the meaning of Redis database 0 that the lines record; empty: none
	Progress   func(backup.Progress)
}

// Exported is the result of an export.
type Exported struct {
	Keys    uint64 `json:"keys"`
	Guarded uint64 `json:"guarded"` // among Keys
	Bytes   int64  `json:"bytes"`   // before compression
	// Partial is the number of partitions that were read from too few filled owners.
	Partial int `json:"partial_partitions"`
	// Datacentre is the one that was used. It is empty if all nodes share one set of replicas.
	Datacentre string `json:"datacentre,omitempty"`
}

// Export writes a line for each key, in no particular order.
func Export(o *ExportOptions, to io.Writer) (e Exported, err error) {
	out, partitions := bufio.NewWriterSize(to, bufferBytes), 0
	lines := &marker{out: out}
	e.Datacentre = o.Datacentre
	e.Partial, err = o.Read(func(b *backup.Block) error {
		for i := range b.Records {
			if r := &b.Records[i]; bytes.HasPrefix(r.Key.Name(), o.Prefix) {
				if err := e.add(lines, r, o.Database0); err != nil {
					return err
				}
			}
		}
		if b.Last() {
			partitions++
		}
		o.Progress(backup.Progress{Partitions: partitions, TotalPartitions: o.Partitions, Keys: e.Keys, Bytes: lines.bytes})
		return out.Flush()
	})
	if err == nil {
		err = cmp.Or(lines.end(e.Partial == 0), out.Flush())
	}
	e.Bytes = lines.bytes
	return e, err
}

// add writes and counts a record.
func (e *Exported) add(lines *marker, r *backup.Record, database0 string) error {
	text, err := encode(r, database0)
	if err != nil {
		return err
	}
	e.Keys++
	if !r.Database.IsOrdinary() {
		e.Guarded++
	}
	return lines.add(text)
}

// ExportFile is Export into a file that only its owner can read. The file gets its name when it is complete.
// A name that ends in .gz turns on compression.
func ExportFile(o *ExportOptions, path string) (e Exported, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.partial")
	if err != nil {
		return e, err
	}
	if strings.HasSuffix(path, ".gz") {
		packed := gzip.NewWriter(f)
		if e, err = Export(o, packed); err == nil {
			err = packed.Close()
		}
	} else {
		e, err = Export(o, f)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return e, errors.Join(err, os.Remove(f.Name()))
	}
	return e, safefile.Rename(f.Name(), path)
}
