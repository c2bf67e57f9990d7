package starter

import (
	"strings"
	"testing"
	"testing/fstest"

	"consort/shared/definition"
)

// wantConverted looks for texts in the definition and its notes, with blanks in place of line ends.
func wantConverted(t *testing.T, folder fstest.MapFS, file, want string) {
	t.Helper()
	c, err := From("fit", folder, file)
	if err != nil {
		t.Fatal(err)
	}
	got := strings.ReplaceAll(string(c.Files[definition.MainFile]), "\n", " ") + strings.Join(append(c.Notes, c.Lists...), " ")
	for part := range strings.SplitSeq(want, " … ") {
		if !strings.Contains(got, part) || strings.Contains(got, "correct the definition") {
			t.Errorf("%s\ngot %s\nwant a valid definition with %s", folder[file].Data, got, part)
		}
	}
}

func TestFromScript(t *testing.T) {
	for _, c := range []struct{ source, want string }{
		{`ADD"-n", "--n-max", type=int, default=N, help="a, " "%(default)s")`, `"n_max" type = "long" description = "a, 7" default = 7`},
		{`ADD"-b", dest="band", choices=("g", "r"), default="g")`, `options = ["g", "r"] default = "g" … value:band:-b`},
		{`ADD"-b", choices=["g"], default="x")`, `required = false … own default`},
		{`ADD"-x", type=float, nargs=2, default=[-1, 2.])`, `default = [-1, 2.0] arraysize = "2"`},
		{`ADD"-x", nargs=1, default=["a"])`, `default = "a"`},
		{`ADD"-x", nargs=2)`, `"0..2"`},
		{`ADD"-x", action="append", default=["a"])`, `"string" multiplicity = "*"`},
		{`ADD"-x", type=int, default=2*N)`, `required = false … line 3 of fit.py: x is optional`},
		{`ADD"-x", type=int); p.set_defaults(x=3)`, `default = 3`},
		{`ADD"-x", type=int, default=1); p.set_defaults(**more)`, `required = false`},
		{`ADD"--no-plot", dest="plot", action="store_false")`, `"no_plot" type = "boolean" default = false`},
		{`add = p.add_argument; add("-x")`, `value:x:-x`},
		{`ADD"--phase")`, `value:my_phase:--phase`},
		{`p = p.add_mutually_exclusive_group(); ADD"-x", default="a")`, `required = false … mutually exclusive`},
		{`ADD"x", type=argparse.FileType("rb"), nargs="+")`, `[[input]] … "1..*"`},
		{`ADD"x", type=argparse.FileType("w"))`, `a path to write`},
		{`ADD"-x", default=Path("a.csv"))`, `required = false example = "a.csv"`},
		{`ADD"--out", default="a.csv")`, `a path to write`},
		{`ADD"--out", default="../b.csv")`, `default = "b.csv"`},
		{`ADD"-x", default="a.csv"); open(args.x, "w")`, `a path to write`},
		{`ADD"x", help="a FITS file")`, `[[input]]`},
		{`ADD"x", help="star in the file")`, `[[parameter]]`},
		{`open("a.csv")`, `line 3 of fit.py: if the script reads a.csv`},
		{"for x in y:\n  ADDx)", `words:arguments: … line 4 of fit.py: an argument that is computed`},
		{`s = p.add_subparsers(); p = s.add_parser("a"); ADD"x")`, `"fit.py",   "words:arguments:" … subcommands`},
	} {
		source := "N = 7\np = argparse.ArgumentParser(description='A fit.')\n" + strings.ReplaceAll(c.source, "ADD", "p.add_argument(")
		for _, text := range []string{source, "\ufeff" + strings.ReplaceAll(source, "\n", "\r\n")} {
			wantConverted(t, fstest.MapFS{"fit.py": {Data: []byte(text)}, "a.csv": {}}, "fit.py", `title = "A fit" … `+c.want)
		}
	}
}

func TestPackagesOfScript(t *testing.T) {
	folder := fstest.MapFS{"more.txt": {Data: []byte("numpy")}}
	for _, c := range []struct{ file, text, want string }{
		{"fit.py", "print(1)", "does not create an argparse.ArgumentParser … no usable dependency list"},
		{"requirements.txt", "-r more.txt", `from = "requirements.txt" … more.txt`},
		{"environment.yaml", "dependencies: [numpy]", `from = "environment.yaml"`},
		{"fit.py", "\ufeff# /// script\r\n# dependencies = []\r\n# ///\r\n", `from = "fit.py"`},
	} {
		folder[c.file] = &fstest.MapFile{Data: []byte(c.text)}
		wantConverted(t, folder, "fit.py", c.want)
	}
}

func TestModulesOfNotebook(t *testing.T) {
	text := `{"nbformat": 4, "cells": [{"cell_type": "code", "source": "# Parameters\n%time\nimport model"}]}`
	wantConverted(t, fstest.MapFS{"a.ipynb": {Data: []byte(text)}, "model.py": {}}, "a.ipynb", `"a.ipynb", "model.py"]`)
}
