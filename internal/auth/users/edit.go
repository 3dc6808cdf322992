package users

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
)

// header is the begin of a new file.
const header = "# Users of this cluster. Each line has a name, the hash of the secret and the rights.\n" +
	"# 'dynamo user add' and 'dynamo user remove' edit this file. Keep it the same on all nodes.\n"

// Edit changes a file, or makes it if it does not exist. The file has either its old or its new content at any
// time. It keeps its owner, group and mode, and only its owner can read a new one.
func Edit(path string, change func(*File) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	// The new file is also a lock.
	next := path + ".new"
	out, err := os.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists: another command is changing the file, or was interrupted; in that case remove %s", next, next)
	}
	if err != nil {
		return err
	}
	content, err := changed(path, change)
	if err == nil {
		_, err = out.Write(content)
	}
	if err == nil {
		err = safefile.KeepAccess(out, path, 0o600)
	}
	if err == nil {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return errors.Join(err, os.Remove(next))
	}
	err = safefile.Rename(next, path)
	if _, notRenamed := errors.AsType[*os.LinkError](err); notRenamed { // otherwise the lock may be that of another command
		err = errors.Join(err, os.Remove(next))
	}
	return err
}

// changed returns the new content of a file.
func changed(path string, change func(*File) error) ([]byte, error) {
	f, err := ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = Parse([]byte(header))
	}
	if err == nil {
		err = change(f)
	}
	if err != nil {
		return nil, err
	}
	content := f.Bytes()
	if len(content) > maxFileBytes {
		return nil, fmt.Errorf("the file would have %d bytes; at most %d are allowed", len(content), maxFileBytes)
	}
	return content, nil
}
