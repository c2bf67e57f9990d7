package wanted

import (
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"consort/shared/definition"
)

func read(t *testing.T, from string, files map[string]string) (*List, error) {
	t.Helper()
	b, err := definition.FromFiles(map[string][]byte{definition.MainFile: []byte(`format = 2
name = "fit"
version = "1"
title = "Fit"
run.command = ["true"]
output = [{ name = "out", main = true, file = "out" }]
packages.from = "` + from + `"
files = ["` + from + `"]`), from: []byte(files[from])})
	if err != nil {
		t.Fatal(err)
	}
	return readList(b, func(path string) ([]byte, error) {
		if files[path] == "" {
			return nil, fs.ErrNotExist
		}
		return []byte(files[path]), nil
	})
}

func texts(all []Requirement) (text string) {
	for _, r := range all {
		text += strings.TrimSuffix(r.Source+r.Text+"~"+r.Preferred, "~") + "|"
	}
	return text
}

// The lists are invented, in the forms that conda, pip and uv write.
func TestLists(t *testing.T) {
	for _, c := range []struct{ file, text, conda, pip string }{
		{"environment.yml", "name: a\nchannels: [nodefaults]\ndependencies:\n- python=3.12\n- blas=*=mkl\n- sel(osx): x\n" +
			"- pip:\n  - -e .\nprefix: /Users/a", "python=3.12|blas=*=mkl|", ".|"},
		{"mac.yaml", "dependencies:\n  - libcxx=19.1.7=ha82da77_0\n  - libgfortran=5.0.0=13_2_0_hd922786_3\n" +
			"  - numpy=2.2.2=py313h41a2e72_0\n  - pip:\n      - emcee==3.1.6\n      - pyobjc-core==11.0\n", "numpy~2.2.2|", "emcee==3.1.6|"},
		{"small.yml", "dependencies: [bzip2=1=h_7, tk=8=h_1, libffi=3=h_5]", "bzip2~1|tk~8|libffi~3|", ""},
		{"linux.yml", "dependencies:\n- libffi=3.4=h7f_5\n- libgomp=14.2.0=h77_1\n", "libffi=3.4=h7f_5|libgomp=14.2.0=h77_1|", ""},
		{"env/requirements.txt", "# all\nnumpy >= 2, < 3  # why\n-r more.txt\nsetuptools==80.1\n../lib[fast]\n" +
			"a[b] @ git+https://example.org/a@v1 ; os_name == 'posix'\nc==1 \\\n  --hash=sha256:" + strings.Repeat("0", 64),
			"setuptools==80.1|", "numpy >= 2, < 3|corner|lib[fast]|git+https://example.org/a@v1[b]; os_name == 'posix'|c==1|"},
		{"list.txt", "# $ conda create --name <env> --file <this file>\n# platform: osx-arm64\nnumpy=2.2=py_0\nemcee=3.1.6=pypi_0\n",
			"numpy~2.2|", "emcee==3.1.6|"},
		{"fit.py", "# /// script\n# requires-python = \">= 3.11\"\n# dependencies = [\n#   \"emcee<4\",\n# ]\n# ///\nimport emcee\n",
			"python>=3.11|", "emcee<4|"},
		{"own.py", "# /// script\n# x = 1\n# dependencies = ['a', 'b']\n# tool.uv.sources.A.path = 'lib'\n# ///", "python|", "liba|b|"},
		{"uv.txt", "--no-binary six\nsix==${V}\na==1 --hash=sha512:ab\n-r https://example.org/r.txt", "",
			"six==${V}|a==1|-r https://example.org/r.txt|"},
	} {
		utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(c.text)
		for _, text := range []string{c.text, "\ufeff" + strings.ReplaceAll(c.text, "\n", "\r\n"), utf16} {
			list, err := read(t, c.file, map[string]string{c.file: text, "env/more.txt": "corner\n-r requirements.txt"})
			if err != nil || texts(list.Conda) != c.conda || texts(list.Pip) != c.pip {
				t.Errorf("%s gives %q and %q (%v), want %q and %q", c.file, texts(list.Conda), texts(list.Pip), err, c.conda, c.pip)
			}
		}
	}
}

func TestVariablesOfScript(t *testing.T) {
	for text, want := range map[string]string{
		"variables: {BAND: r, N: 010}": "map[BAND:r N:010] <nil>",
		"variables:":                   "map[] <nil>",
		"variables: [BAND]":            "e.yml:1: variables must have",
		"variables:\n  A: [b]":         `e.yml:2: "A" is not a variable`,
		"variables:\n  A B: c":         `e.yml:2: "A B" is not a variable`,
	} {
		r := &reader{bundle: &definition.Bundle{Definition: &definition.Definition{Script: new(definition.Script)}}}
		r.readEnvironment("e.yml", text)
		if got := fmt.Sprint(r.Variables, r.errs.Err()); !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", text, got, want)
		}
	}
}

func TestWhatCannotBeUsedHasItsLine(t *testing.T) {
	for _, c := range []struct{ file, text, want string }{
		{"r.txt", "emcee\nnumpy @ file:///Users/runner/conda-bld/numpy_17/work", "r.txt:2: .*--format=freeze"},
		{"r.txt", "\nnumpy=2", "r.txt:2: .*emcee==3.1.6"},
		{"r.txt", "# nothing", "definition.toml:7: .*dependency list is empty"},
		{"e.yml", "dependencies:\n- --rc-file=x", "e.yml:2: .*not a conda package"},
		{"e.yml", "dependencies: [a]\nvariables: {A: b}", `e.yml:2: .*\[run\]`},
		{"r.txt", "emcee\n-r typo.txt", "r.txt:2: typo.txt does not exist"},
		{"r.txt", "-i https://ada:${TOKEN}@example.org\n-f https://ada:s$cret@example.org", "^r.txt:2: .*login"},
		{"r.txt", strings.Repeat("a\n", 500_000), "r.txt:3001: .*more than 3000"},
		{"e.yml", strings.Repeat("a:\n", 40_000), "e.yml:3001: .*more than 3000"},
		{"s.py", "import os", "s.py:1: .*/// script"},
		{"s.py", "\n# /// script\n# dependencies = [\n# ///", "s.py:[34]"},
	} {
		if _, err := read(t, c.file, map[string]string{c.file: c.text}); !regexp.MustCompile(c.want).MatchString(fmt.Sprint(err)) {
			t.Errorf("%.80q gives the error %v, want %s", c.text, err, c.want)
		}
	}
}
