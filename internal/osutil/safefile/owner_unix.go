//go:build unix

package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// keepOwner gives a file the owner and the group of an old one. It fails only if somebody could no longer read.
func keepOwner(next *os.File, old fs.FileInfo) error {
	const groupReads, allRead = 0o040, 0o004
	was := old.Sys().(*syscall.Stat_t)
	groupErr, ownerErr := next.Chown(-1, int(was.Gid)), next.Chown(int(was.Uid), -1)
	switch {
	case old.Mode()&allRead != 0:
		return nil
	case ownerErr == nil && old.Mode()&groupReads != 0:
		return groupErr
	}
	return ownerErr
}

// KeepOwnerIn calls a function that makes and replaces files in a folder. If this process runs as root, the new files
// then get the owner and the group that the file model in the folder had before, also if the function has failed.
func KeepOwnerIn(folder, model string, change func() error) error {
	old, err := os.Stat(filepath.Join(folder, model))
	if err != nil || os.Geteuid() != 0 {
		return change()
	}
	root, err := os.OpenRoot(folder) // no link leads out of it
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // nothing is written through it
	owner, before := old.Sys().(*syscall.Stat_t), filesOfRoot(root)
	err = change()
	for name := range filesOfRoot(root) {
		if !before[name] {
			err = errors.Join(err, root.Lchown(name, int(owner.Uid), int(owner.Gid)))
		}
	}
	return err
}

// filesOfRoot returns the files and folders in a folder that belong to root. It skips those that it cannot read.
func filesOfRoot(folder *os.Root) map[string]bool {
	names := map[string]bool{}
	_ = fs.WalkDir(folder.FS(), ".", func(name string, _ fs.DirEntry, _ error) error {
		if info, err := folder.Lstat(name); err == nil && info.Sys().(*syscall.Stat_t).Uid == 0 {
			names[name] = true
		}
		return nil
	})
	return names
}
