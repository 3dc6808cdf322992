package backup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// MaxFiles limits the files of a chain, because each needs some MiB of memory.
const MaxFiles = 100

// chain is a backup and the later ones that are based on it, in this order.
type chain []*file

// openChain opens files, and checks that each is based on the one before.
func openChain(c *Codec, paths []string) (chain, error) {
	if len(paths) > MaxFiles {
		return nil, fmt.Errorf("there are %d files; at most %d are allowed", len(paths), MaxFiles)
	}
	var out chain
	for _, path := range paths {
		f, err := openFile(c, path)
		if err == nil {
			out = append(out, f)
			err = out.checkLink()
		}
		if err != nil {
			return nil, errors.Join(err, out.close())
		}
	}
	return out, nil
}

// checkLink checks that the last file is based on the one before.
func (c chain) checkLink() error {
	if len(c) < 2 {
		return nil
	}
	before, f := c[len(c)-2], c[len(c)-1]
	switch f.Since {
	case before.ID:
		return nil
	case "":
		return fmt.Errorf("%s is a full backup, so it must be the first file", f.File)
	}
	return fmt.Errorf("%s has the changes since the backup %s, but %s is the backup %s; name the files in the order in which they were made",
		f.File, f.Since, before.File, before.ID)
}

// openWhole is like openChain, and also checks that the first file has everything.
func openWhole(c *Codec, paths []string) (chain, error) {
	files, err := openChain(c, paths)
	if len(files) > 0 && files[0].Since != "" {
		err = fmt.Errorf("%s has only the changes since the backup %s; name that file before it", files[0].File, files[0].Since)
		return nil, errors.Join(err, files.close())
	}
	return files, err
}

func (c chain) close() (err error) {
	for _, f := range c {
		err = errors.Join(err, f.close())
	}
	return err
}

// merge has the newest records of a partition's keys, in order. It leaves out the keys that are gone, and
// those whose newest record may be damaged.
type merge []*cursor

// records returns the records of a partition behind a key; the zero name: all. See newCursor.
func (c chain) records(p ring.Partition, after Name, keysOnly bool, damaged func(Damage)) merge {
	m := make(merge, len(c))
	for i, f := range c {
		m[i] = f.newCursor(p, after, keysOnly, damaged)
	}
	return m
}

// next returns the next record. ok is false if there is none.
func (m merge) next() (r Record, ok bool) {
	for {
		if r, ok = m.lowest(); !ok || r.Digest != 0 {
			return r, ok
		}
	}
}

// lowest returns the newest record of the lowest key, and moves all cursors behind it. The digest is 0 if
// the key is gone, or if its newest record may be damaged.
func (m merge) lowest() (r Record, ok bool) {
	for _, c := range m {
		if len(c.records) > 0 && (!ok || c.records[0].Name().Compare(r.Name()) <= 0) {
			r, ok = c.records[0], true
		}
	}
	if !ok {
		return r, false
	}
	for _, c := range slices.Backward(m) {
		if c.lacks(r.Name()) {
			r.Digest = 0
		}
		if c.isAt(r.Name()) {
			break // older files do not matter
		}
	}
	for _, c := range m {
		if c.isAt(r.Name()) {
			c.next()
		}
	}
	return r, true
}
