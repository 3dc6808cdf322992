package safefile

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

const (
	aclAttribute = "system.posix_acl_access"
	maxACLBytes  = 64 << 10 // the limit of Linux for an attribute
)

// keepACL gives a file the ACL of the one at path, which setfacl has set, if there is one.
func keepACL(next *os.File, path string) error {
	acl := make([]byte, maxACLBytes)
	n, err := unix.Getxattr(path, aclAttribute, acl)
	if errors.Is(err, unix.ENODATA) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	if err != nil {
		return err
	}
	return unix.Fsetxattr(int(next.Fd()), aclAttribute, acl[:n], 0)
}
