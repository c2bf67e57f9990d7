package packages

import (
	"strings"
	"testing"
)

func TestLockWithArchive(t *testing.T) {
	sum := func(digit string) string { return strings.Repeat(digit, 64) }
	lock := Lock{Environments: []Environment{{Platform: X86, Glibc: "2.28", Packages: []Package{
		{Kind: Installer, Name: "micromamba", File: "m.tar.bz2", Size: 7, SHA256: sum("a")},
		{Kind: Conda, Name: "libgcc", File: "l.conda", Size: 9, SHA256: sum("b")},
		{Kind: Archive, Name: "fast", File: "fast-1.tar.gz", Size: 3, SHA256: sum("c"), Variables: "CFLAGS=-O2+-DN%3D5&N=5"},
		{Kind: BuildWheel, Name: "numpy", For: "fast", File: "n.whl", Size: 4, SHA256: sum("d")},
		{Kind: BuildConda, Name: "libgcc", File: "l.conda", Size: 9, SHA256: sum("b")},
	}}}}
	text := string(lock.Text())
	read, err := ParseLock([]byte(text))
	if err != nil || read.Format != 2 || string(read.Text()) != text {
		t.Fatalf("read %+v (%v), want the written lock in format 2", read, err)
	}
	if got := read.Archives()[0] + " " + read.All()[2].BuildVariables()["CFLAGS"]; got != "fast -O2 -DN=5" {
		t.Errorf("got the archive and its CFLAGS %q, want fast -O2 -DN=5", got)
	}
	other, err := ParseLock([]byte(strings.Replace(text, "&N=5", "&N=6", 1)))
	if err != nil || other.Environments[0].ID == read.Environments[0].ID {
		t.Errorf("want another installation for other variables (%v)", err)
	}
	if read.Environments[0].Packages[3].Is("numpy") {
		t.Error("want that a build requirement is no package of the job")
	}

	for _, change := range [][2]string{
		{"format = 2", "format = 1"}, {`for = "fast"`, `for = "a/../../b"`}, {`for = "fast", `, ""},
		{"&N=5", "&N=%00"}, {"&N=5", "&=5"},
		{"build-conda", "conda"}, {"fast-1.tar.gz", "fast-1.sh"}, {sum("b"), sum("e")},
	} {
		if _, err := ParseLock([]byte(strings.Replace(text, change[0], change[1], 1))); err == nil {
			t.Errorf("a lock with %q instead of %q is accepted, want an error", change[1], change[0])
		}
	}
}

func TestLockIsChecked(t *testing.T) {
	lock := Lock{Environments: []Environment{{Platform: X86, Glibc: "2.28", Packages: []Package{
		{Kind: Installer, Name: "micromamba", File: "m.tar.bz2", Size: 7, SHA256: strings.Repeat("a", 64)},
		{Kind: Conda, Name: "x264", Version: "1!164", File: "x.conda", Size: 9, SHA256: strings.Repeat("b", 64)},
	}}}}
	text := string(lock.Text())
	if read, err := ParseLock([]byte(strings.ReplaceAll(text, "\n", "\r\n"))); err != nil || string(read.Text()) != text {
		t.Fatalf("read %+v (%v), want the written lock", read, err)
	}
	for _, change := range [][2]string{
		{"x.conda", "a/../../x.conda"}, {"x.conda", "-x.conda"}, {"x.conda", "m.tar.bz2"}, {"x264", `x\u001b`}, {"= 9", "= -9"},
		{"installer", "conda"}, {"format = 1", "format = 2"}, {X86, "osx-64"}, {"2.28", "2.28;"}, {"bbbb", "aaaa"},
	} {
		if _, err := ParseLock([]byte(strings.ReplaceAll(text, change[0], change[1]))); err == nil {
			t.Errorf("a lock with %s is accepted, want an error", change[1])
		}
	}
}
