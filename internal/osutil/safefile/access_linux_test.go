package safefile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// accessOf returns the owner, the group and the mode of a file.
func accessOf(t *testing.T, path string) string {
	t.Helper()
	info, err := os.Stat(path)
	must(t, err)
	return fmt.Sprintf("%d:%d %o", info.Sys().(*syscall.Stat_t).Uid, info.Sys().(*syscall.Stat_t).Gid, info.Mode().Perm())
}

func TestWriteKeepsAccess(t *testing.T) {
	owners := [][2]int{{os.Geteuid(), os.Getegid()}}
	if os.Geteuid() == 0 {
		owners = append(owners, [2]int{0, 4321}, [2]int{1234, 4321})
	}
	for _, owner := range owners {
		for before, after := range map[os.FileMode]os.FileMode{0o640: 0o640, 0o400: 0o400, 0o666: 0o664} {
			path := filepath.Join(t.TempDir(), "key")
			must(t, Write(path, nil, 0o600), os.Chown(path, owner[0], owner[1]), os.Chmod(path, before), Write(path, nil, 0o600))
			if got, want := accessOf(t, path), fmt.Sprintf("%d:%d %o", owner[0], owner[1], after); got != want {
				t.Errorf("the new file has %s; want %s", got, want)
			}
		}
	}
}

func TestWriteKeepsTheACL(t *testing.T) {
	const all = "\xff\xff\xff\xff"
	// It has a version, and the rights of the owner, the user 1234, the group, the mask and others.
	acl := []byte("\x02\x00\x00\x00" + "\x01\x00\x06\x00" + all + "\x02\x00\x04\x00\xd2\x04\x00\x00" +
		"\x04\x00\x00\x00" + all + "\x10\x00\x04\x00" + all + "\x20\x00\x00\x00" + all)
	path := filepath.Join(t.TempDir(), "key")
	must(t, Write(path, nil, 0o600))
	if err := unix.Setxattr(path, aclAttribute, acl, 0); err != nil {
		t.Skipf("the file system has no ACLs: %v", err)
	}
	must(t, Write(path, nil, 0o600))
	got := make([]byte, len(acl))
	if _, err := unix.Getxattr(path, aclAttribute, got); err != nil || !bytes.Equal(got, acl) {
		t.Errorf("the ACL is %q, %v", got, err)
	}
}

func TestKeepOwnerIn(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	t.Chdir(t.TempDir())
	must(t, Write("model", nil, 0o600), os.Chown("model", 1234, 4321), Write("other", nil, 0o600), os.Chown("other", 0, 0))
	failed := errors.New("interrupted")
	err := KeepOwnerIn(".", "model", func() error {
		must(t, os.Remove("model"), Write("model", nil, 0o600), os.Mkdir("new", 0o700), Write("new/file", nil, 0o600))
		return failed
	})
	if !errors.Is(err, failed) {
		t.Errorf("the error is %v", err)
	}
	for name, want := range map[string]string{"model": "1234:4321 600", "new": "1234:4321 700", "new/file": "1234:4321 600", "other": "0:0 600"} {
		if got := accessOf(t, name); got != want {
			t.Errorf("%s has %s; want %s", name, got, want)
		}
	}
}
