package backup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
)

// errComplete means that the file for a backup has a complete one already.
var errComplete = errors.New("it already contains a complete backup; name another file")

// openTarget opens the file for a backup. If it has an interrupted backup, the writer continues that one if resumes is set, and
// replaces it otherwise. seen is called for each part that is kept.
func openTarget(c *Codec, path string, h *Head, resumes bool, seen func(Progress)) (w *writer, f *os.File, err error) {
	f, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600) // the values may be secret
	if err != nil {
		return nil, nil, err
	}
	w, err = prepare(c, f, h, resumes, seen)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	return w, f, nil
}

func prepare(c *Codec, f *os.File, h *Head, resumes bool, seen func(Progress)) (*writer, error) {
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
		return startAfresh(c, f, h)
	}
	in := bufio.NewReaderSize(io.NewSectionReader(f, 0, stat.Size()), firstSectionBytes)
	head, size, err := c.readHead(in)
	switch {
	case err != nil:
		return nil, err
	case hasEndMark(f, stat.Size()):
		return nil, errComplete
	case head.Cluster != h.Cluster || head.Partitions != h.Partitions:
		return nil, fmt.Errorf("it has an interrupted backup of the cluster %s, and this is the cluster %s; name another file", head.Cluster, h.Cluster)
	case !resumes:
		// The file may be days old. Its keys would pass for those of today.
		return startAfresh(c, f, h)
	case head.Datacentre != "" && head.Datacentre != h.Datacentre:
		return nil, fmt.Errorf("it has an interrupted backup of the datacentre %q; continue it at a node there, or name another file", head.Datacentre)
	case head.Since != h.Since:
		return nil, errors.New("it has an interrupted backup with other files for --since; use the same ones, or name another file")
	}
	w := newWriter(c, &head)
	w.offset = int64(size)
	w.keepBlocks(in, seen)
	w.out = f
	if err := f.Truncate(w.offset); err != nil {
		return nil, err
	}
	if _, err := f.Seek(w.offset, io.SeekStart); err != nil {
		return nil, err
	}
	return w, w.mark()
}

// startAfresh empties a file, and writes the start of a backup into it.
func startAfresh(c *Codec, f *os.File, h *Head) (*writer, error) {
	if err := f.Truncate(0); err != nil {
		return nil, err
	}
	w := newWriter(c, h)
	w.out = f
	return w, w.writeHead()
}

// hasEndMark reports whether a file ends like a complete backup. If that cannot be read, it says so too, to protect the file.
func hasEndMark(f *os.File, size int64) bool {
	mark := make([]byte, len(endMark))
	_, err := f.ReadAt(mark, size-int64(len(mark)))
	return err != nil || string(mark) == endMark
}

// keepBlocks reads an interrupted backup up to the first block that is damaged or not complete. The writer
// continues behind the last good one.
func (w *writer) keepBlocks(in io.Reader, seen func(Progress)) {
	for {
		f, err := readChecked(in)
		if err != nil || f.kind == kindEnd {
			return
		}
		b, counts, err := w.codec.keys(&f.header, f.section(0))
		if err != nil || int(f.partition) >= len(w.parts) || w.note(&f, b, counts, f.partition) != nil {
			return
		}
		w.offset += int64(f.size())
		now := w.progress()
		now.Resuming = true
		seen(now)
	}
}
