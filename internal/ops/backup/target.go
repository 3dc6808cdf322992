package backup

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// errComplete means that the file for a backup has a complete one already.
var errComplete = errors.New("it already contains a complete backup; name another file")

// openTarget opens the file for a backup. If it has an interrupted backup, the writer continues that one.
// seen is called for each part that the file has.
func openTarget(c *Codec, path string, h *Head, seen func(Progress)) (w *writer, f *os.File, err error) {
	f, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600) // the values may be secret
	if err != nil {
		return nil, nil, err
	}
	w, err = prepare(c, f, h, seen)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	return w, f, nil
}

func prepare(c *Codec, f *os.File, h *Head, seen func(Progress)) (*writer, error) {
	stat, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case !stat.Mode().IsRegular():
		return nil, errors.New("it is not a regular file; use - for standard output")
	case isLocked(f):
		return nil, errors.New("another process is writing it; wait until it has finished")
	}
	if stat.Size() == 0 {
		w := newWriter(c, h)
		w.out = f
		return w, w.writeHead()
	}
	w, err := resume(c, bufio.NewReaderSize(f, firstSectionBytes), h, seen)
	if err != nil {
		return nil, err
	}
	w.out = f
	if err := f.Truncate(w.offset); err != nil {
		return nil, err
	}
	if _, err := f.Seek(w.offset, io.SeekStart); err != nil {
		return nil, err
	}
	return w, w.mark()
}

// resume reads an interrupted backup up to the first block that is damaged or not complete. The writer
// continues behind the last good one.
func resume(c *Codec, in io.Reader, h *Head, seen func(Progress)) (*writer, error) {
	head, size, err := c.readHead(in)
	switch {
	case err != nil:
		return nil, err
	case head.Cluster != h.Cluster || head.Partitions != h.Partitions:
		return nil, fmt.Errorf("it has an interrupted backup of the cluster %s, and this is the cluster %s; name another file", head.Cluster, h.Cluster)
	case head.Datacentre != "" && head.Datacentre != h.Datacentre:
		return nil, fmt.Errorf("it has an interrupted backup of the datacentre %q; continue it at a node there, or name another file", head.Datacentre)
	case head.Since != h.Since:
		return nil, errors.New("it has an interrupted backup with other files for --since; use the same ones, or name another file")
	}
	w := newWriter(c, &head)
	w.offset = int64(size)
	for {
		f, err := readChecked(in)
		if err != nil {
			return w, nil //nolint:nilerr // the rest of the file is written again
		}
		if f.kind == kindEnd {
			tail, err := io.ReadAll(io.LimitReader(in, tailBytes+1))
			if err == nil && int64(len(tail)) == tailBytes && bytes.HasSuffix(tail, []byte(endMark)) {
				return nil, errComplete
			}
			return w, nil
		}
		b, counts, err := c.keys(&f.header, f.section(0))
		if err != nil || int(f.partition) >= len(w.parts) || w.note(&f, b, counts, f.partition) != nil {
			return w, nil //nolint:nilerr // as above
		}
		w.offset += int64(f.size())
		now := w.progress()
		now.Resuming = true
		seen(now)
	}
}
