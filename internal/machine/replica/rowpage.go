package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// A page is split above pageKeys keys or pageBytes in them. Each new row writes its page again, and a range reads one page
	// for dozens of rows.
	pageKeys  = 64
	pageBytes = 8 << 10

	pageFormat = 1
	// pageKeyBytes is the memory of a key in a page, beside its bytes.
	pageKeyBytes = 24
)

// page is a node of the B+ tree that has the order of a partition's rows. It is stored as these unsigned varints:
//
//	format, next, number of keys, 1 if it has children
//	for each key: the length that it shares with the previous one, the length of the rest, the rest, its child
type page struct {
	keys     []string // sorted; with children, each is the lowest that its child may have, and the first is empty
	children []uint64 // the numbers of pages; nil in a leaf
	next     uint64   // the highest number of a page; only the root has it
}

// childFor returns the index of the child that may have a key.
func (pg *page) childFor(key string) int {
	i, found := slices.BinarySearch(pg.keys, key)
	if found {
		return i
	}
	return i - 1
}

func (pg *page) size() (bytes int) {
	for _, key := range pg.keys {
		bytes += len(key)
	}
	return bytes
}

// split moves the upper half to a new page, and returns the lowest key that this may have.
func (pg *page) split() (lowest string, upper *page) {
	half := len(pg.keys) / 2
	lowest, upper = pg.keys[half], &page{keys: slices.Clone(pg.keys[half:])}
	pg.keys = slices.Delete(pg.keys, half, len(pg.keys))
	if pg.children != nil {
		upper.keys[0], upper.children, pg.children = "", slices.Clone(pg.children[half:]), pg.children[:half]
	}
	return lowest, upper
}

func (pg *page) encode() []byte {
	var few [2 << 10]byte
	b := binary.AppendUvarint(append(few[:0], pageFormat), pg.next)
	b = append(binary.AppendUvarint(b, uint64(len(pg.keys))), byte(min(1, len(pg.children))))
	previous := ""
	for i, key := range pg.keys {
		shared := 0
		for shared < min(len(key), len(previous)) && key[shared] == previous[shared] {
			shared++
		}
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(shared)), uint64(len(key)-shared))
		if b, previous = append(b, key[shared:]...), key; pg.children != nil {
			b = binary.AppendUvarint(b, pg.children[i])
		}
	}
	return slices.Clone(b)
}

// decodePage reads the format that is described at page. All keys share one string, which saves an allocation for each.
func decodePage(value []byte) (*page, error) {
	d := decode.NewReader(value)
	if format := d.Byte("format"); format != pageFormat {
		return nil, fmt.Errorf("a page of rows has the format %d; this program reads format %d", format, pageFormat)
	}
	pg := &page{next: d.Uvarint(math.MaxUint64)}
	ends := make([]int, d.Uvarint(pageKeys)) // where each key ends in joined
	hasChildren := d.Uvarint(1) == 1
	joined, previous := make([]byte, 0, 3*len(value)), 0 // the keys, and where the latest one begins
	for i := range ends {
		prefix := joined[previous:][:d.Uvarint(uint64(len(joined)-previous))]
		previous = len(joined)
		joined = append(append(joined, prefix...), d.Bytes(id.MaxKeyBytes)...)
		ends[i] = len(joined)
		if hasChildren {
			pg.children = append(pg.children, d.Uvarint(math.MaxUint64))
		}
	}
	if err := d.End(); err != nil {
		return nil, fmt.Errorf("a page of rows: %w", err)
	}
	pg.keys = make([]string, len(ends), len(ends)+1)
	text, begin := string(joined), 0
	for i, end := range ends {
		pg.keys[i], begin = text[begin:end], end
	}
	if len(ends) == 0 || hasChildren && pg.keys[0] != "" || !slices.IsSorted(pg.keys) {
		return nil, errors.New("the keys in a page of rows are not in order")
	}
	return pg, nil
}

// pageCache keeps pages in two generations. A page that is used moves to the newer one.
type pageCache struct {
	newer, older map[pageName]*page
	bytes        int // of newer, as the pages were when they came
}

func (c *pageCache) get(name pageName) *page {
	pg := c.newer[name]
	if pg == nil {
		if pg = c.older[name]; pg != nil {
			c.put(name, pg)
		}
	}
	return pg
}

func (c *pageCache) put(name pageName, pg *page) {
	if c.newer == nil {
		c.newer = make(map[pageName]*page)
	}
	if c.newer[name] != pg {
		c.bytes += pg.size() + pageKeyBytes*pageKeys
	}
	c.newer[name] = pg
}

// trim keeps the cache within a limit. It must only be called between batches, because the store lacks the pages of the
// current one.
func (c *pageCache) trim(limit int) {
	if c.bytes > limit/2 {
		*c = pageCache{older: c.newer}
	}
}
