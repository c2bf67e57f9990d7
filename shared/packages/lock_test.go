package packages

import (
	"strings"
	"testing"
)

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
