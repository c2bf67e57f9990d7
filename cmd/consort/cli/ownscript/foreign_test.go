package ownscript

import (
	"strings"
	"testing"
)

func TestProgramsOfOtherSystems(t *testing.T) {
	const files = `printf '\xcf\xfa\xed\xfe' | tee model.o >model; printf 'make -j2\n./model\n' >build.sh
		printf '# make a table\n./model\n' >use.sh`
	for _, c := range []struct {
		command Command
		want    string // the files that are sent, or the refusal
	}{
		{Command{Words: []string{"make", "model"}}, ""},
		{Command{Words: []string{"make"}}, ""},
		{Command{Words: []string{"build.sh"}}, ""},
		{Command{Words: []string{"sh", "-c", "make && ./model"}}, ""},
		{Command{Words: []string{"gfortran", "-o", "model", "model.f90"}}, "model.o"},
		{Command{Words: []string{"make"}, With: []string{"model"}}, "model"},
		{Command{Words: []string{"make", "model"}, IsRepeatable: true}, ""},
		{Command{Words: []string{"make"}, IsRepeatable: true}, "model model.o"},
		{Command{Words: []string{"ls"}}, "model model.o"},
		{Command{Words: []string{"./model"}}, "refused"},
		{Command{Words: []string{"use.sh"}}, "refused"},
		{Command{Words: []string{"mpirun", "./model"}}, "refused"},
	} {
		s, err := newProject(t, files).read(c.command)
		var got []string
		if err != nil && strings.Contains(err.Error(), "built for macOS") {
			got = append(got, "refused")
		}
		for _, p := range []string{"model", "model.o"} {
			if err == nil && s.files.Has(p) {
				got = append(got, p)
			}
		}
		if strings.Join(got, " ") != c.want || err != nil && c.want != "refused" {
			t.Errorf("%q with %q: got %q and the error %v, want %q", c.command.Words, c.command.With, got, err, c.want)
		}
	}
}
