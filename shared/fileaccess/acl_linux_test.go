package fileaccess

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

const accessACL, defaultACL = "system.posix_acl_access", "system.posix_acl_default"

// readableBy returns the ACL that "chmod 600; setfacl -m u:UID:r" makes, in the form of linux/posix_acl_xattr.h.
func readableBy(uid uint32) []byte {
	const none = ^uint32(0)
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range [][3]uint32{{0x01, 6, none}, {0x02, 4, uid}, {0x04, 0, none}, {0x10, 4, none}, {0x20, 0, none}} {
		acl = binary.LittleEndian.AppendUint32(acl, e[0]|e[1]<<16)
		acl = binary.LittleEndian.AppendUint32(acl, e[2])
	}
	return acl
}

func setACL(t *testing.T, path, name string, acl []byte) {
	if err := unix.Setxattr(path, name, acl, 0); errors.Is(err, unix.ENOTSUP) {
		t.Skip("the temporary directory has no ACLs")
	} else if err != nil {
		t.Fatal(err)
	}
}

func TestCopyKeepsExactlyTheOldACL(t *testing.T) {
	for name, want := range map[string][]byte{"own ACL": readableBy(4711), "no ACL": nil} {
		dir := t.TempDir()
		old, next := filepath.Join(dir, "old"), filepath.Join(dir, "next")
		if err := errors.Join(os.WriteFile(old, nil, 0o640), os.Chmod(old, 0o640)); err != nil {
			t.Fatal(err)
		}
		if want != nil {
			setACL(t, old, accessACL, want)
		}
		setACL(t, dir, defaultACL, readableBy(4712)) // the new file inherits it
		if err := os.WriteFile(next, nil, 0o666); err != nil {
			t.Fatal(err)
		}

		info, _ := os.Stat(old)
		Copy(old, info, next)
		got, _ := readAttribute(next, accessACL)
		if now, _ := os.Stat(next); !slices.Equal(got, want) || now.Mode() != 0o640 {
			t.Errorf("%s: got the ACL %x and the mode %v, want %x and 0640", name, got, now.Mode(), want)
		}
	}
}

func TestCopyKeepsDefaultACL(t *testing.T) {
	old, next := t.TempDir(), t.TempDir()
	setACL(t, old, defaultACL, readableBy(4711))
	info, _ := os.Stat(old)
	Copy(old, info, next)
	if got, err := readAttribute(next, defaultACL); !slices.Equal(got, readableBy(4711)) {
		t.Errorf("got the default ACL %x (%v), want that of the old directory", got, err)
	}
}

func TestACLIsNotForAnotherGroup(t *testing.T) {
	old, next := t.TempDir(), t.TempDir()
	setACL(t, old, accessACL, readableBy(4711))
	if copyACL(old, next, false) {
		t.Error("an ACL was copied without its group, want that only the owner gets access")
	}
}
