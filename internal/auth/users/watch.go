package users

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"
)

// readInterval is the time between two readings of the file. The file is small, and its time and size do not always
// show that it has changed.
const readInterval = 500 * time.Millisecond

// watcher is what the goroutine of a guard knows about the file.
type watcher struct {
	content []byte // in use
	file    *File  // what content says; nil before the first reading
	next    []byte // of the latest reading, if that was different
	fault   string // that was logged last; empty if the file is right
}

// watch reads the file again and again until ctx ends.
func (g *Guard) watch(ctx context.Context) {
	ticker := time.NewTicker(readInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			g.reload(readContent(g.path))
		case <-ctx.Done():
			return
		}
	}
}

// reload uses a new content when two readings in a row have found it, because an editor may still be writing it. If
// the content is wrong, the users stay as they are.
func (g *Guard) reload(content []byte, err error) {
	w := &g.watcher
	switch {
	case err == nil && bytes.Equal(content, w.content):
		w.next, w.fault = nil, ""
		g.fault.Store(nil)
		return
	case err == nil && (w.next == nil || !bytes.Equal(content, w.next)):
		w.next = content
		return
	case err == nil:
		err = g.use(content)
	}
	if err == nil {
		w.next, w.fault = nil, ""
		g.fault.Store(nil)
		g.logger.Info("the users have changed", "file", g.path, "users", len(g.table.Load().entries))
		return
	}
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		g.fault.Store(new(err.Error()))
	} else { // every user sees the status, and the error may quote the file
		g.fault.Store(new(g.path + " is wrong or incomplete; the node's log says where"))
	}
	if err.Error() != w.fault {
		w.fault = err.Error()
		g.logger.Error("the users file is wrong, so the previous users stay in effect", "file", g.path, "error", err)
	}
}

// Fault returns why the file cannot be used, so that the guard keeps the users that it has. It is empty if the file is in use.
func (g *Guard) Fault() string {
	if g == nil {
		return ""
	}
	return *cmp.Or(g.fault.Load(), new(""))
}

// use replaces the users by those in a content of the file.
func (g *Guard) use(content []byte) error {
	f, err := Parse(content)
	if err != nil {
		return err
	}
	if inUse := g.watcher.file; inUse != nil {
		if err := f.checkReplaces(inUse); err != nil {
			return err
		}
	} else if err := f.doubt(); err != nil {
		g.logger.Warn("the users file may be incomplete", "file", g.path, "error", err)
	}
	t, err := newTable(f, g.table.Load())
	if err != nil {
		return err
	}
	g.table.Store(t)
	g.watcher.content, g.watcher.file = content, f
	return nil
}
