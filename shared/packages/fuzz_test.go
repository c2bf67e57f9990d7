package packages

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"consort/shared/ids"
	"consort/shared/testenv"
)

// FuzzParseLock: the names in an accepted lock are safe in paths, commands and terminals, and Text loses nothing.
func FuzzParseLock(f *testing.F) {
	sum := func(digit string) string { return strings.Repeat(digit, 64) }
	conda := Environment{Platform: X86, Glibc: "2.28", Bytes: 900, Files: 3, Packages: []Package{
		{Kind: Installer, Name: "micromamba", File: "m.tar.bz2", Size: 7, SHA256: sum("a")},
		{Kind: Conda, Name: "x264", Version: "1!164", Build: "h_0", Channel: "a/b", File: "x.conda", Size: 9, SHA256: sum("b")},
		{Kind: Wheel, Name: "my_lib", Python: "my-lib", Source: "ab12", File: "l.whl", Size: 1, SHA256: sum("c")},
	}}
	image := Environment{Platform: ARM, Packages: []Package{{Kind: Image, Name: "i", File: "i.sif", Size: 5, SHA256: sum("d")}}}
	for _, environments := range [][]Environment{{conda}, {image}, {conda, image}, {image, image}, nil} {
		lock := Lock{Table: "12ab", From: "34cd", Environments: environments}
		f.Add(lock.Text())
	}
	isUnsafe := func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune("\"'`$\\;&|<>()*?#", r) }

	f.Fuzz(func(t *testing.T, text []byte) {
		var lock *Lock
		var err error
		testenv.CheckAllocations(t, 8<<20+4000*len(text), func() { lock, err = ParseLock(text) })
		if err != nil {
			return
		}

		for _, e := range lock.Environments {
			for _, p := range e.Packages {
				if filepath.Base(p.File) != p.File || !filepath.IsLocal(p.File) {
					t.Errorf("accepted the file %q, want a plain name", p.File)
				}
				if !ids.ValidSHA256(p.SHA256) || p.Size <= 0 {
					t.Errorf("accepted %+v, want a checksum and a size", p)
				}
				for _, name := range []string{e.Platform, e.Glibc, p.Name, p.Version, p.Build, p.Channel, p.File, p.Python} {
					if strings.HasPrefix(name, "-") || strings.ContainsFunc(name, isUnsafe) {
						t.Errorf("accepted %q, want only names that are safe in a command", name)
					}
				}
			}
		}

		again, err := ParseLock(lock.Text())
		if err != nil {
			t.Fatalf("the written lock is refused: %v", err)
		}
		again.SHA256 = lock.SHA256 // of another text
		if !reflect.DeepEqual(again, lock) {
			t.Errorf("the written lock is read as %+v, want %+v", again, lock)
		}
	})
}
