package ownscript

import (
	"os"
	"path/filepath"
	"testing"

	"consort/cmd/consort/cli/news"
)

func TestVanishedFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"named", "z.tmp"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Read(t.Context(), Command{Dir: dir, Words: []string{"cat", "named"}, Account: new(Account), Reporter: news.New(func(string) {})})
	if err != nil {
		t.Fatal(err)
	}

	_ = os.Remove(filepath.Join(dir, "z.tmp"))
	if found, err := s.LeaveOutVanished(); !found || err != nil || len(s.Folder) != 1 || len(s.Origin.Sent) != 1 {
		t.Errorf("without z.tmp: got %v, %v and the files %v, want only the named file", found, err, s.Folder)
	}
	_ = os.Remove(filepath.Join(dir, "named"))
	if _, err := s.LeaveOutVanished(); err == nil {
		t.Error("a file that the command names has vanished, want an error")
	}
}
