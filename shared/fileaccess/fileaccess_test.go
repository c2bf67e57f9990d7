//go:build unix

package fileaccess

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// foreignFile belongs to a group of which the user is no member.
type foreignFile struct {
	fs.FileInfo
	mode fs.FileMode
}

func (f foreignFile) Mode() fs.FileMode { return f.mode }

func (foreignFile) Sys() any { return &syscall.Stat_t{Gid: 54321} }

func TestOwnGroupGetsNoRightsOfAnother(t *testing.T) {
	for mode, want := range map[fs.FileMode]fs.FileMode{0o660: 0o600, 0o664: 0o644, 0o604: 0o600} {
		copied := filepath.Join(t.TempDir(), "copy")
		if err := os.WriteFile(copied, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		Copy(copied, foreignFile{mode: mode}, copied)

		info, err := os.Stat(copied)
		if err != nil {
			t.Fatal(err)
		}
		if info.Sys().(*syscall.Stat_t).Gid == 54321 { // root can give a file to any group
			want = mode
		}
		if info.Mode() != want {
			t.Errorf("the copy of a file with the mode %v has %v, want %v", mode, info.Mode(), want)
		}
	}
}
