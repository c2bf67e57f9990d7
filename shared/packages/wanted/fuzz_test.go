package wanted

import (
	"io/fs"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"consort/shared/testenv"
)

// FuzzRequirements reads a text as each kind of list. No requirement may reach a solver as an option or as two lines,
// and the line ends of Windows change nothing.
func FuzzRequirements(f *testing.F) {
	for _, seed := range []string{
		"numpy >= 2, < 3  # why\n-r more.txt\n-c requirements.txt\nsetuptools==80.1\n../lib[fast]\n-e .\n--pre\n",
		"a[b] @ git+https://example.org/a@v1 ; os_name == 'posix'\nc==1 \\\n  --hash=sha256:" + strings.Repeat("0", 64),
		"# $ conda create --name <env>\n# platform: osx-arm64\nnumpy=2.2=py_0\nemcee=3.1.6=pypi_0\n",
		"channels: [a]\ndependencies:\n- a::python=3.12\n- sel(linux): x\n- pip:\n  - \"emcee <4\"\nprefix: /Users/a",
		"dependencies: [bzip2=1=h_7, tk=8=h_1, libffi=3=h_5]",
		"# /// script\n# requires-python = \">= 3.11\"\n# dependencies = [\"emcee<4\"]\n# ///\nimport emcee\n",
		`dependencies: ["--rc-file=a::b"]`, `dependencies: [{pip: ["a[\n--pre\n]"]}]`, `dependencies: [{pip: ["a;\r--pre"]}]`,
		"dependencies:\n- pip:\n  - |\n    emcee\n", "\xff\xfea\x00\n\x00",
	} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		for _, file := range []string{"requirements.txt", "environment.yml", "fit.py"} {
			var list *List
			var err error
			testenv.CheckAllocations(t, 8<<20+4000*len(text), func() { list, err = listOfScript(file, text) })
			if err != nil {
				continue
			}

			for _, r := range slices.Concat(list.Conda, list.Pip, list.Constraints) {
				isOption := strings.HasPrefix(r.Text, "-") && !strings.HasPrefix(r.Text, "-r http")
				if isOption || strings.ContainsAny(r.Text, "\r\n\x00") {
					t.Errorf("%s: accepted %+v, want one line that is no option", file, r)
				}
				if r.Source+r.Text == "" || r.Where == "" {
					t.Errorf("%s: got %+v, want a package and its place", file, r)
				}
			}

			isPlain := utf8.ValidString(text) && !strings.ContainsAny(text, "\r\x00")
			if !isPlain || 2*len(text) > maxBytes {
				continue
			}
			again, err := listOfScript(file, strings.ReplaceAll(text, "\n", "\r\n"))
			if err != nil || !reflect.DeepEqual(again, list) {
				t.Errorf("%s with the line ends of Windows: got %+v (%v), want %+v", file, again, err, list)
			}
		}
	})
}

func listOfScript(file, text string) (*List, error) {
	_, list, err := OfScript("fit.py", func(path string) ([]byte, error) {
		switch path {
		case file:
			return []byte(text), nil
		case "more.txt":
			return []byte("corner\n-r more.txt"), nil
		}
		return nil, fs.ErrNotExist
	})
	return list, err
}
