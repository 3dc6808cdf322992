package faultfs

import (
	"bytes"
	"errors"
	"io"
	"path"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Image has the files of a directory and of its folders, by their relative paths with slashes.
type Image map[string]Content

// Content is the content of a file. Engines preallocate large files, so the zeros at the end are only counted.
type Content struct {
	Data string // does not end with a zero
	Size int    // of the file
}

// NewContent returns the content of a file that begins with b, and has zeros up to its size.
func NewContent(b []byte, size int) Content {
	for zeros := make([]byte, 4<<10); bytes.HasSuffix(b, zeros); { // much faster than TrimRight
		b = b[:len(b)-len(zeros)]
	}
	return Content{Data: string(bytes.TrimRight(b, "\x00")), Size: size}
}

// ReadImage reads a directory.
func ReadImage(fs vfs.FS, dir string) (Image, error) {
	image := Image{}
	return image, image.read(fs, dir, "")
}

// read adds a file, or all files of a folder.
func (m Image) read(fs vfs.FS, dir, name string) error {
	full := fs.PathJoin(dir, name)
	info, err := fs.Stat(full)
	if err != nil {
		return err
	}
	if info.IsDir() {
		children, err := fs.List(full)
		for _, child := range children {
			err = errors.Join(err, m.read(fs, dir, path.Join(name, child)))
		}
		return err
	}
	f, err := fs.Open(full)
	if err != nil {
		return err
	}
	b := make([]byte, info.Size())
	_, err = io.ReadFull(f, b)
	m[name] = NewContent(b, len(b))
	return errors.Join(err, f.Close())
}

// Write creates the files in a directory.
func (m Image) Write(fs vfs.FS, dir string) error {
	for name, content := range m {
		if err := content.write(fs, fs.PathJoin(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

func (c Content) write(fs vfs.FS, name string) error {
	if err := fs.MkdirAll(fs.PathDir(name), 0o700); err != nil {
		return err
	}
	f, err := fs.Create(name, "")
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(c.Data))
	if err == nil && c.Size > len(c.Data) {
		_, err = f.WriteAt([]byte{0}, int64(c.Size-1))
	}
	return errors.Join(err, f.Close())
}
