package faultfs

import (
	"errors"
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// cachePage is the size of a page in bytes.
const cachePage = 4096

// PageCache returns a file system with a simulated page cache. Data that was read once
// comes from memory until vfs.DropCache drops it, even if it has changed on the disk.
// Writes go to the disk immediately.
func PageCache(fs vfs.FS) vfs.FS { return &cachedFS{FS: fs, nodes: make(map[string]*cachedNode)} }

type cachedFS struct {
	vfs.FS

	mu    sync.Mutex // guards nodes
	nodes map[string]*cachedNode
}

// cachedNode has the cached pages of one file. It stays the same when the file is
// renamed.
type cachedNode struct {
	mu    sync.Mutex // guards pages
	pages map[int64][]byte
}

// open returns a file that uses the pages cached under its name.
func (c *cachedFS) open(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes[name] == nil {
		c.nodes[name] = &cachedNode{pages: make(map[int64][]byte)}
	}
	return &cachedFile{File: f, node: c.nodes[name]}, nil
}

// move moves the cached pages to another name. If to is empty, it drops them.
func (c *cachedFS) move(from, to string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	node := c.nodes[from]
	delete(c.nodes, from)
	if to != "" {
		delete(c.nodes, to)
		if node != nil {
			c.nodes[to] = node
		}
	}
}

func (c *cachedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	c.move(name, "")
	f, err := c.FS.Create(name, category)
	return c.open(name, f, err)
}

func (c *cachedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.Open(name, opts...)
	return c.open(name, f, err)
}

func (c *cachedFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.OpenReadWrite(name, category, opts...)
	return c.open(name, f, err)
}

func (c *cachedFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	c.move(oldname, newname)
	f, err := c.FS.ReuseForWrite(oldname, newname, category)
	return c.open(newname, f, err)
}

func (c *cachedFS) Rename(oldname, newname string) error {
	c.move(oldname, newname)
	return c.FS.Rename(oldname, newname)
}

func (c *cachedFS) Remove(name string) error {
	c.move(name, "")
	return c.FS.Remove(name)
}

// Unwrap returns the underlying file system.
func (c *cachedFS) Unwrap() vfs.FS { return c.FS }

type cachedFile struct {
	vfs.File
	node *cachedNode
	next int64 // offset of the next Read
}

// Read implements File.
func (f *cachedFile) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.next)
	f.next += int64(n)
	if n > 0 && errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

// ReadAt implements File. It reads from the disk only pages that are not cached.
func (f *cachedFile) ReadAt(p []byte, off int64) (n int, err error) {
	f.node.mu.Lock()
	defer f.node.mu.Unlock()
	for n < len(p) {
		at := (off + int64(n)) / cachePage
		page, ok := f.node.pages[at]
		if !ok {
			page = make([]byte, cachePage)
			got, err := f.File.ReadAt(page, at*cachePage)
			if err != nil && !errors.Is(err, io.EOF) {
				return n, err
			}
			page = page[:got]
			f.node.pages[at] = page
		}
		from := off + int64(n) - at*cachePage
		if from >= int64(len(page)) {
			return n, io.EOF
		}
		n += copy(p[n:], page[from:])
	}
	return n, nil
}

// Write implements File. It drops the whole file from the cache, because it does not
// know the offset.
func (f *cachedFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	f.node.drop(0, 1<<62)
	return n, err
}

func (f *cachedFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	f.node.drop(off, int64(len(p)))
	return n, err
}

// DropCache implements cacheDropper.
func (f *cachedFile) DropCache(off, length int64) { f.node.drop(off, length) }

func (n *cachedNode) drop(off, length int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for at := range n.pages {
		if at*cachePage < off+length && (at+1)*cachePage > off {
			delete(n.pages, at)
		}
	}
}
