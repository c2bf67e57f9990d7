package status

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEditOfFortranModule(t *testing.T) {
	const (
		edited = "make <c.f90 >c.o >consts.mod >exe"
		middle = edited + " <b.f90 >b.o"
	)
	for _, c := range []struct {
		use, build string
		isWarned   bool
	}{
		{"USE Consts", edited, true},
		{"use :: consts, only: pi", edited, true},
		{"use iso_c_binding; use, non_intrinsic :: consts", edited, true},
		{"include 'uses.inc'", edited, true},
		{"use consts", middle + " >b.mod", true}, // a.f90 uses b
		{"use consts", middle + " >b.mod <a.f90 >a.o", false},
		{"use consts", middle, false},
		{"use consts", "make <c.f90 >c.o >exe", false},
		{"! use consts", edited, false},
		{"use consts_too", edited, false},
	} {
		w := newWorld(t)
		save := func(name, text string) {
			if err := os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		save("c.f90", "MODULE consts ! of nature\nEND MODULE\n")
		save("b.f90", "module b\n  "+c.use+"\nend module\n")
		save("a.f90", "use b\nend\n")
		save("uses.inc", "use consts\n")
		w.do("make <a.f90 <b.f90 <c.f90 <uses.inc >a.o >b.o >c.o >b.mod >consts.mod >exe")
		save("c.f90", "MODULE consts ! of nature\nREAL, PARAMETER :: pi = 3\nEND MODULE\n")
		w.do(c.build)
		if _, lines := w.report(); strings.Contains(lines, "built before your edit of c.f90") != c.isWarned {
			t.Errorf("%s; %s\n%s\nwant a warning about c.f90: %t", c.use, c.build, lines, c.isWarned)
		}
	}
}
