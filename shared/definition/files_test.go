package definition

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// folderWith returns a folder with a definition whose key "files" has the entries, and with files of that content.
func folderWith(format int, entries, tables string, files map[string]string) fstest.MapFS {
	text := fmt.Sprintf("format = %d\nname = 'x'\nversion = '1'\ntitle = 'X'\nfiles = [%s]\n%s\n"+
		"[run]\ncommand = ['true']\n[[output]]\nname = 'o'\nmain = true\nfile = 'old/answer'\n", format, entries, tables)
	folder := fstest.MapFS{"x/" + MainFile: {Data: []byte(text)}}
	for name, content := range files {
		folder["x/"+name] = &fstest.MapFile{Data: []byte(content)}
	}
	return folder
}

func untidyFolder(entries string) fstest.MapFS {
	files := map[string]string{}
	for _, name := range strings.Fields(`a.py a1.txt a[1].txt {a,b}.c a.c .env .git/config lib.py lib/b.py lib/sub/c.py
		lib/sub/d.dat lib/__pycache__/b.pyc z[1]/.zarray z[1]/0/.zattrs z[1]/0/0 old/answer`) {
		files[name] = name
	}
	folder := folderWith(1, entries, "", files)
	folder["x/linked/l.py"] = &fstest.MapFile{Data: []byte("../a.py"), Mode: fs.ModeSymlink}
	folder["x/empty"] = &fstest.MapFile{Mode: fs.ModeDir}
	return folder
}

func TestFoldersAndPatternsInFiles(t *testing.T) {
	const cache, link = `"lib/__pycache__" (cache)`, `"linked/l.py" (not a regular file; symbolic links are not followed)`
	for _, c := range []struct {
		entries, want, leftOut string
	}{
		{`'a[1].txt', '.env'`, "a[1].txt .env", ""},
		{`'a[0-9].txt', '{a,b}.*'`, "a1.txt {a,b}.c", ""},
		{`'*.py'`, "a.py lib.py", ""},
		{`'lib'`, "lib/b.py lib/sub/c.py lib/sub/d.dat", cache},
		{`'lib/sub/', 'lib/sub/c.py', 'lib/s*'`, "lib/sub/d.dat lib/sub/c.py", ""},
		{`'lib/*/'`, "lib/sub/c.py lib/sub/d.dat", cache},
		{`'lib/**/*.dat'`, "lib/sub/d.dat", cache},
		{`'**/*.py'`, "a.py lib.py lib/b.py lib/sub/c.py", `".git" (hidden), ` + cache + ", " + link},
		{`'z[1]'`, "z[1]/0/0", `"z[1]/.zarray" (hidden), "z[1]/0/.zattrs" (hidden)`},
		{`'z[1]', 'z*/**/.z*'`, "z[1]/0/0 z[1]/.zarray z[1]/0/.zattrs", ""},
		{`'.*'`, ".env", `".git" (its path must not be in .git)`},
	} {
		b, err := Load(untidyFolder(c.entries), "x")
		if err != nil {
			t.Errorf("%s: %v", c.entries, err)
			continue
		}
		d, want := b.Definition, strings.Fields(c.want)
		leftOut := strings.TrimPrefix(strings.Join(b.Warnings, ""), "files: left out: ")
		if !slices.Equal(d.Files, want) || len(b.Files) != len(want)+1 || leftOut != c.leftOut {
			t.Errorf("%s: got %q without %s, want %q without %s",
				c.entries, d.Files, leftOut, want, c.leftOut)
		}
		wantSameFromMemory(t, b, untidyFolder(c.entries))
	}
}

// wantSameFromMemory checks that the ways in which servers and agents read a definition agree with Load.
func wantSameFromMemory(t *testing.T, b *Bundle, folder fstest.MapFS) {
	t.Helper()
	all := map[string][]byte{}
	for name, f := range folder {
		if f.Mode.IsRegular() {
			all[strings.TrimPrefix(name, "x/")] = f.Data
		}
	}
	sent, err1 := FromFiles(b.Contents())
	chosen, err2 := FromFolder(NewFiles(all))
	stored, err3 := Parse(MainFile, b.File(MainFile).Data, slices.Collect(maps.Keys(b.Contents()))...)
	if err1 != nil || err2 != nil || err3 != nil {
		t.Fatalf("%q in memory: %v, %v, %v", b.Definition.Files, err1, err2, err3)
	}
	for _, d := range []*Definition{sent.Definition, chosen.Definition, stored} {
		if !slices.Equal(d.Files, b.Definition.Files) || chosen.Digest != b.Digest {
			t.Errorf("in memory: got %q, want %q with the same digest",
				d.Files, b.Definition.Files)
		}
	}
}

func TestWrongFoldersAndPatterns(t *testing.T) {
	for entries, want := range map[string]string{
		`'lib', '*.f90'`: `files[1]: "*.f90" matches no file`,
		`'empty'`:        `files[0]: "empty" matches no file`,
		`'a.py/'`:        `files[0]: "a.py/" matches no file`,
		`'a['`:           `files[0]: "a[" matches no file`,
		`'linked'`:       `"linked" matches no file; left out: "linked/l.py"`,
		`'lib', 'no'`:    `files[1]: "no" does not exist`,
		`'../*'`:         `files[0]: must be a relative path`,
		`'**'`:           `output[0].file: "old/answer" is already the path of the file old/answer`,
	} {
		if _, err := Load(untidyFolder(entries), "x"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", entries, err, want)
		}
	}

	many := map[string]string{}
	for n := range 2 * MaxFiles {
		many[fmt.Sprint("d/", n)] = ""
	}
	const want = "matches more than 400 files"
	if _, err := Load(folderWith(2, "'d'", "", many), "x"); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("a large folder: got %v, want %s", err, want)
	}
}

func TestWindowsLineEnds(t *testing.T) {
	for _, c := range []struct {
		format              int
		name, content, want string
	}{
		{2, "run", "#!/usr/bin/env bash\r\n", `error: x/definition.toml:5: files[0]: "run" has Windows line endings`},
		{2, "lib.sh", "a=1\r\n", `error: x/definition.toml:5: files[0]: "lib.sh" has Windows line endings`},
		{1, "run", "#!/bin/sh -e\r\n", `files: "run" has Windows line endings (CRLF) from line 1, which a shell cannot read`},
		{2, "run", "#!/bin/sh\necho\r\n", `files: "run" has Windows line endings (CRLF) from line 2`},
		{2, "fit.py", "#!/usr/bin/python3\r\n", `files: "fit.py" has Windows line endings (CRLF) from line 1, so it cannot be`},
		{2, "fit.py", "import os\r\n", ""},
		{2, "packed.sh", "#!/bin/sh\nexit\n\x00\r\n", ""},
	} {
		got := ""
		if b, err := Load(folderWith(c.format, "'"+c.name+"'", "", map[string]string{c.name: c.content}), "x"); err != nil {
			got = "error: " + err.Error()
		} else {
			got = strings.Join(b.Warnings, "\n")
		}
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%q in format %d: got %q, want %q", c.content, c.format, got, c.want)
		}
	}
}

func TestDesktopFilesAreNamed(t *testing.T) {
	b, err := Load(folderWith(2, "'data'", "", map[string]string{"data/a": "", "data/Thumbs.db": ""}), "x")
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(b.Warnings, "\n"); !strings.Contains(got, `"data/Thumbs.db" was created by Finder or Explorer`) ||
		b.File("data/Thumbs.db") == nil {
		t.Errorf("got the files %q and the warnings %q, want Thumbs.db in both", b.Definition.Files, got)
	}
}

func TestFormatWarnings(t *testing.T) {
	for tables, want := range map[string]string{
		"[[input]]\nname = 'one'":                      "",
		"[[input]]\nname = 'many'\nmultiplicity = '*'": "the file names of input many get a number",
		"[[output]]\nname = 'vis'\nfile = 'obs.MS'":    "if output vis is a folder",
	} {
		for format, want := range map[int]string{1: want, 2: ""} {
			b, err := Load(folderWith(format, "", tables, nil), "x")
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(b.Warnings, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("format %d with %q: got %q, want %q", format, tables, got, want)
			}
		}
	}
}
