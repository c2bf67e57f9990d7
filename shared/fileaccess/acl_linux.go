package fileaccess

import (
	"errors"

	"golang.org/x/sys/unix"
)

// aclNames are the extended attributes with ACLs. A directory gives its default ACL to new files.
var aclNames = []string{"system.posix_acl_default", "system.posix_acl_access", "system.nfs4_acl"}

// maxAttribute is the greatest size in bytes of an extended attribute.
const maxAttribute = 64 << 10

// copyACL also removes an ACL that the path has inherited. It reports whether the mode of the original is safe to copy:
// with an ACL, the group's bits are a limit for its entries, and not the rights of the group.
func copyACL(from, to string, hasGroup bool) bool {
	for _, name := range aclNames {
		acl, err := readAttribute(from, name)
		switch {
		case isAbsent(err):
			if err := unix.Removexattr(to, name); err != nil && !isAbsent(err) && name != "system.nfs4_acl" {
				return false
			}
		case err != nil, !hasGroup: // the entry for the file's group would apply to another group
			return false
		case unix.Setxattr(to, name, acl, 0) != nil:
			return false
		}
	}
	return true
}

func readAttribute(path, name string) ([]byte, error) {
	if _, err := unix.Getxattr(path, name, nil); err != nil { // most files have none
		return nil, err
	}
	value := make([]byte, maxAttribute)
	n, err := unix.Getxattr(path, name, value)
	return value[:max(n, 0)], err
}

func isAbsent(err error) bool { return errors.Is(err, unix.ENODATA) || errors.Is(err, unix.ENOTSUP) }
