// Package fileaccess gives a new version of a user's file the access of the old one, so that no further account can read
// it. It does not write files; see package atomicfile.
package fileaccess

import (
	"io/fs"
	"os"
	"reflect"
)

// Copy gives a path the group, the mode and the ACL of another one, which info describes. The owner can always write.
// What cannot be copied makes the access narrower. Errors are ignored, because not all file systems have modes.
func Copy(from string, info fs.FileInfo, to string) {
	mode := info.Mode()&(fs.ModePerm|fs.ModeSetgid) | 0o200
	_ = os.Chmod(to, mode&^0o077) // until the group and the ACL are right

	group := reflect.Indirect(reflect.ValueOf(info.Sys())).FieldByName("Gid") // Windows has none
	hasGroup := !group.IsValid() || os.Chown(to, -1, int(group.Uint())) == nil
	if !hasGroup { // the path's own group and all others get only the rights that both had
		both := mode & (mode >> 3) & 0o007
		mode = mode&^0o077 | both<<3 | both
	}
	if !copyACL(from, to, hasGroup) {
		mode &^= 0o077
	}

	if now, err := os.Stat(to); err != nil || now.Mode()&(fs.ModePerm|fs.ModeSetgid) != mode { // it can change an NFS ACL
		_ = os.Chmod(to, mode)
	}
}
