package bolt

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Check verifies a store that is not open: both meta pages, all pages of the tree, the
// list of free pages, and the checksums of all pairs. It changes nothing.
//
// It reads the file without the library. bbolt maps the file, and damage could make it
// read outside of the map, loop forever, or allocate too much memory.
func Check(dir string, o storage.CheckOptions, x storage.Examiner) error {
	f, size, err := openToRead(o.FS, o.FS.PathJoin(dir, fileName))
	c := checker{x: x, file: f, size: size, limit: math.MaxInt64}
	if err != nil {
		c.fault(storage.CostStore, -1, "cannot read the file: "+err.Error())
		return nil
	}
	defer func() { _ = f.Close() }() // the file was only read
	if !c.checkMetas() {
		return nil
	}
	if err := c.checkPages(); err != nil {
		return fmt.Errorf("bolt: %w", err)
	}
	x.Progress(c.size, c.size)
	marks, err := synced.Read(o.FS, dir, x.Note)
	if err != nil {
		return fmt.Errorf("bolt: %w", err)
	}
	return storage.ReportRefusal(x, c.checkSynced(marks))
}

// openToRead opens a file and returns its size.
func openToRead(fs vfs.FS, path string) (f vfs.File, size int64, err error) {
	if f, err = fs.Open(path); err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}

type checker struct {
	x     storage.Examiner
	file  vfs.File
	size  int64
	meta  meta
	used  []uint64 // a bit for each page that was already read
	done  int64    // size of these pages in bytes
	limit int64    // bytes after which the rest of the tree is skipped
}

func (c *checker) fault(cost storage.Cost, off int64, what string) {
	c.x.Fault(storage.Fault{File: fileName, Offset: off, What: what, Cost: cost})
}

// checkMetas verifies the meta pages and selects the valid one. bbolt needs only one of
// them. It returns false if both are damaged.
func (c *checker) checkMetas() bool {
	if c.size == 0 { // bbolt would create a store in it
		c.fault(storage.CostStore, 0, "the file is empty")
		return false
	}
	first, intact := c.readMeta(0)
	if intact {
		c.meta = first
	}
	found, second := false, meta{}
	// The page size depends on the machine that created the file.
	for size := int64(minPageBytes); size <= maxPageBytes && !found; size *= 2 {
		if intact && size != first.pageBytes {
			continue
		}
		second, found = c.readMeta(size)
	}
	if found && (!intact || second.transaction > first.transaction) {
		c.meta = second
	}
	switch {
	case !intact && !found:
		c.fault(storage.CostStore, 0, "both meta pages are damaged")
	case !intact:
		c.reportLostMeta(0)
	case !found:
		c.reportLostMeta(first.pageBytes)
	}
	return intact || found
}

// reportLostMeta reports that the meta page at offset off is damaged. The two are
// written in turns. Nothing is lost if the damaged one is the older one. Otherwise
// bbolt uses the older one, without the last transaction.
func (c *checker) reportLostMeta(off int64) {
	if m, _ := c.readMeta(off); m.transaction == c.meta.transaction-1 {
		c.fault(storage.CostNothing, off, "the older one of the two meta pages is damaged; no data is lost")
		return
	}
	c.fault(storage.CostRecord, off, "one of the two meta pages is damaged, maybe the newer one; the next start uses the other, and may lose the last transaction")
}

func (c *checker) readMeta(off int64) (m meta, intact bool) {
	b := make([]byte, pageHeaderBytes+metaBytes)
	if _, err := c.file.ReadAt(b, off); err != nil {
		return meta{}, false
	}
	return decodeMeta(b[pageHeaderBytes:])
}

// checkPages verifies all pages that the meta page refers to.
func (c *checker) checkPages() error {
	if there := uint64(c.size / c.meta.pageBytes); c.meta.pages > there {
		c.fault(storage.CostStore, c.size, fmt.Sprintf("the file has %d pages, but should have %d", there, c.meta.pages))
		c.meta.pages = there
	}
	c.used = make([]uint64, c.meta.pages/64+1)
	for n := range uint64(metaPages) {
		_ = c.markUsed(n, 1) // the first pages cannot be in use twice
	}
	if err := c.checkBuckets(); err != nil {
		return err
	}
	c.checkFreelist()
	return nil
}

// markUsed marks pages as read. It returns an error if one was already read.
func (c *checker) markUsed(first, pages uint64) error {
	for n := first; n < first+pages; n++ {
		if c.isUsed(n) {
			return fmt.Errorf("page %d is used twice", n)
		}
		c.used[n/64] |= 1 << (n % 64)
	}
	c.done += int64(pages) * c.meta.pageBytes
	c.x.Progress(min(c.done, c.size), c.size)
	return nil
}

func (c *checker) isUsed(n uint64) bool { return c.used[n/64]&(1<<(n%64)) != 0 }

// readPage reads the header of a page, and marks the page as used.
func (c *checker) readPage(n uint64) (p page, off int64, err error) {
	if n < metaPages || n >= c.meta.pages {
		return page{}, -1, fmt.Errorf("a reference to page %d is invalid; the file has %d pages", n, c.meta.pages)
	}
	off = int64(n) * c.meta.pageBytes
	p, err = readPageHeader(c.file, off, c.meta.pageBytes, int64(c.meta.pages)*c.meta.pageBytes-off)
	if err == nil && p.number != n {
		err = fmt.Errorf("the page has the number %d", p.number)
	}
	if err == nil {
		err = c.markUsed(n, uint64(p.bytes/c.meta.pageBytes))
	}
	return p, off, err
}

// maxDepth is above the depth of any valid tree, since each level has at least two
// pages.
const maxDepth = 64

// checkTree verifies the tree below page n. It calls f with each element of a leaf and
// the offset of the leaf. All keys must be at least low and below high. nil means no
// bound.
func (c *checker) checkTree(n uint64, low, high []byte, depth int, f func(off int64, e element)) {
	if c.done >= c.limit {
		return
	}
	p, off, err := c.readPage(n)
	if err == nil && depth > maxDepth {
		err = errors.New("the tree is too deep")
	}
	if err == nil {
		err = p.readElements(c.file, off)
	}
	if err == nil {
		err = checkOrder(p.elements, low, high)
	}
	if err != nil {
		c.fault(storage.CostStore, off, fmt.Sprintf("page %d is damaged, and all data below it is lost: %v", n, err))
		return
	}
	for i, e := range p.elements {
		if p.kind == leafPage {
			f(off, e)
			continue
		}
		end := high
		if i+1 < len(p.elements) {
			end = p.elements[i+1].key
		}
		c.checkTree(e.child, e.key, end, depth+1, f)
	}
}

// checkOrder returns an error if the keys are not sorted, or not in the range from low
// to high.
func checkOrder(elements []element, low, high []byte) error {
	for i, e := range elements {
		if i > 0 && bytes.Compare(e.key, elements[i-1].key) <= 0 ||
			low != nil && bytes.Compare(e.key, low) < 0 ||
			high != nil && bytes.Compare(e.key, high) >= 0 {
			return fmt.Errorf("the key %.40q is out of order", e.key)
		}
	}
	return nil
}

// checkBuckets finds the bucket with the data and verifies it. It returns an error only
// if the store has another format.
func (c *checker) checkBuckets() error {
	var bucket []byte
	var names [][]byte
	c.checkTree(c.meta.root, nil, nil, 0, func(off int64, e element) {
		switch {
		case e.flags != bucketElement || len(e.value) < bucketBytes:
			c.fault(storage.CostStore, off, fmt.Sprintf("%.40q is not a bucket", e.key))
		case bytes.Equal(e.key, bucketName):
			bucket = e.value
		default:
			names = append(names, e.key)
		}
	})
	if bucket == nil {
		err := bucketError(names)
		if errors.Is(err, storage.ErrForeign) {
			return err
		}
		c.fault(storage.CostStore, -1, err.Error())
		return nil
	}
	if root := binary.NativeEndian.Uint64(bucket); root != 0 {
		c.checkTree(root, nil, nil, 0, c.checkPair)
		return nil
	}
	c.checkInline(bucket[bucketBytes:])
	return nil
}

// checkInline verifies a small tree that is stored in the element of its bucket.
func (c *checker) checkInline(b []byte) {
	p, err := readPageHeader(bytes.NewReader(b), 0, int64(len(b)), int64(len(b)))
	if err == nil {
		err = p.readElements(bytes.NewReader(b), 0)
	}
	if err == nil && p.kind != leafPage {
		err = errors.New("the page is not a leaf")
	}
	if err == nil {
		err = checkOrder(p.elements, nil, nil)
	}
	if err != nil {
		c.fault(storage.CostStore, -1, "the page with all pairs is damaged: "+err.Error())
		return
	}
	for _, e := range p.elements {
		c.checkPair(-1, e)
	}
}

// checkPair verifies a record and reports its pair.
func (c *checker) checkPair(off int64, e element) {
	err := checkRecord(e.key, e.value)
	if err == nil && e.flags != 0 {
		err = fmt.Errorf("the record has the invalid flags %#x", e.flags)
	}
	if err != nil {
		c.x.Fault(storage.Fault{File: fileName, Offset: off, Key: bytes.Clone(e.key[1:]), What: err.Error(), Cost: storage.CostStore})
		return
	}
	c.x.Pair(e.key[1:], e.value[checksumBytes:])
}

// checkFreelist verifies the list of free pages, and looks for pages that are neither
// used nor free.
func (c *checker) checkFreelist() {
	p, off, err := c.readPage(c.meta.freelist)
	if err == nil {
		err = c.markFree(p, off)
	}
	if err != nil {
		c.fault(storage.CostStore, off, fmt.Sprintf("the list of free pages is damaged: %v", err))
		return
	}
	if c.done >= c.limit {
		return // skipped pages are not marked
	}
	lost, first := 0, uint64(0)
	for n := range c.meta.pages {
		if !c.isUsed(n) {
			if lost++; lost == 1 {
				first = n
			}
		}
	}
	if lost > 0 {
		c.fault(storage.CostNothing, int64(first)*c.meta.pageBytes,
			fmt.Sprintf("%d pages are neither used nor free, beginning with page %d; their space cannot be used", lost, first))
	}
}

// markFree marks the pages in a list of free pages as used.
func (c *checker) markFree(p page, off int64) error {
	if p.kind != freePage {
		return fmt.Errorf("page %d has the kind %#x and is not a list of free pages", p.number, p.kind)
	}
	room := p.bytes - pageHeaderBytes
	r := bufio.NewReader(io.NewSectionReader(c.file, off+pageHeaderBytes, room))
	var b [numberBytes]byte
	next := func() (uint64, error) {
		_, err := io.ReadFull(r, b[:])
		return binary.NativeEndian.Uint64(b[:]), err
	}
	count := uint64(p.count)
	if p.count == manyFree {
		var err error
		if count, err = next(); err != nil {
			return err
		}
	}
	if count > uint64(room)/numberBytes {
		return fmt.Errorf("the list has %d entries, which do not fit into the page", count)
	}
	for range count {
		n, err := next()
		if err != nil {
			return err
		}
		if n >= c.meta.pages {
			return fmt.Errorf("the list has page %d, but the file has only %d pages", n, c.meta.pages)
		}
		if err := c.markUsed(n, 1); err != nil {
			return err
		}
	}
	return nil
}
