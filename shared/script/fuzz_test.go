package script

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/testenv"
)

// FuzzParseFolder: an agent can create each accepted folder inside the working directory, and Text loses nothing.
func FuzzParseFolder(f *testing.F) {
	file := strings.Repeat("a", 64) + " 12 644 "
	for _, seed := range []string{
		"- 0 755 data/\n" + file + "data/a é.txt\n" + ids.EmptySHA256 + " 0 755 run.sh\n",
		file + "../a", file + "/a", file + definition.ReservedDir + "/a", "- 0 755 ../", "- 0 755 /",
		file + "a\n" + file + "a", file + "a\n" + file + "a.b\n" + file + "a/b", file + "a\n- 0 755 a/", file + "a\r\n",
	} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		var folder Folder
		var err error
		testenv.CheckAllocations(t, 1<<20+200*len(text), func() { folder, err = ParseFolder(text) })
		if err != nil {
			return
		}

		files := map[string]bool{}
		for _, entry := range folder {
			if filelist.IsFolder(entry.Path) {
				continue
			}
			if files[entry.Path] || !ids.ValidSHA256(entry.SHA256) || entry.Size < 0 {
				t.Errorf("accepted %+v, want each file once, with a checksum and a size", entry)
			}
			files[entry.Path] = true
		}

		for _, entry := range folder {
			top, _, _ := strings.Cut(entry.Path, "/")
			if !fs.ValidPath(strings.TrimSuffix(entry.Path, "/")) || top == definition.ReservedDir {
				t.Fatalf("accepted %q, want only paths inside the working directory", entry.Path)
			}
			for dir := path.Dir(entry.Path); dir != "."; dir = path.Dir(dir) {
				if files[dir] {
					t.Errorf("accepted %q and the file %q, want an error", entry.Path, dir)
				}
			}
		}

		if again, err := ParseFolder(folder.Text()); err != nil || !slices.Equal(again, folder) {
			t.Errorf("the written folder is read as %v (%v), want %v", again, err, folder)
		}
	})
}
