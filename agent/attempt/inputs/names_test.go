package inputs

import (
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/siteapi"
)

func TestNamesOfInputs(t *testing.T) {
	bundle, err := definition.FromFiles(map[string][]byte{definition.MainFile: []byte(`format = 2
name = "names"
version = "1"
title = "Names"
input = [
  { name = "image", file = "in/" }, { name = "side", file = "in/", multiplicity = "*" },
  { name = "table", keep_ending = true }, { name = "shell", file = "sh/" },
]
run = { command = ["sh", "-c", "cat {input.shell}"] }
output = [{ name = "out", main = true, file = "table.txt" }]
`)})
	if err != nil {
		t.Fatal(err)
	}
	for given, want := range map[string]string{
		"image=a.fits,side=a.head":                                   "in/a.fits,in/a.head",
		"side=a.fits,side=a.head,side=a.fits,side=a.head":            "in/a.fits,in/a.head,in/2-a.fits,in/2-a.head",
		"side=a.fits,side=a.fits,side=a.weight.fits":                 "in/a.fits,in/2-a.fits,in/2-a.weight.fits",
		"side=a,side=2-a,side=a":                                     "in/a,in/2-a,in/3-a",
		"side=../../x,side=..,side=,side=-rf,side=\xe9\n,side=c:\\y": "in/x,in/side,in/2-side,in/_-rf,in/%E9%0A,in/y",
		"table=night.csv,shell=é+1;$(id) .txt":                       "table.csv,sh/é+1___id__.txt",
		"table=night.txt":                                            "2-table.txt",
		"table=night":                                                "table",
	} {
		var all []*input
		for pair := range strings.SplitSeq(given, ",") {
			name, file, _ := strings.Cut(pair, "=")
			all = append(all, &input{Input: siteapi.Input{FileName: file}, def: bundle.Definition.Input(name)})
		}
		var got []string
		for _, n := range chooseNames(bundle, all, definition.Values{}) {
			got = append(got, n.Path)
		}
		if strings.Join(got, ",") != want {
			t.Errorf("%q: got %q, want %q", given, got, want)
		}
	}
}

func TestInputsAvoidWhatTheCodeWrites(t *testing.T) {
	bundle, err := definition.FromFiles(map[string][]byte{definition.MainFile: []byte(`format = 2
name = "names"
version = "1"
title = "Names"
parameter = [{ name = "to", type = "string", pattern = ".+", default = "usual.txt" }]
input = [
  { name = "any", file = "./", writable = true }, { name = "table", keep_ending = true },
  { name = "edited", file = "edit/", writable = true }, { name = "unnamed", file = "./", writable = true },
]
output = [
  { name = "fixed", main = true, file = "out.txt" }, { name = "named", name_from = "to" },
  { name = "plots", file = "plots/*.png" }, { name = "parts", file = "part_*" },
  { name = "images", file = "**/*.fits" }, { name = "folder", file = "edit" }, { name = "loop", file = "loop" },
  { name = "odd", file = "*[13579]-loop" }, { name = "even", file = "*[02468]-loop" },
]
run.command = ["cat", "{input.any}"]
checkpoint = { files = ["state.bin"], signal = "USR1" }
`)})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ input, file, to, want string }{
		{"any", "other.txt", "", "other.txt"},
		{"any", "out.txt", "", "2-out.txt"},
		{"any", "usual.txt", "", "2-usual.txt"},
		{"any", "usual.txt", "usual.txt", "2-usual.txt"},
		{"any", "mine.txt", "mine.txt", "mine.txt"},
		{"any", "plots", "", "2-plots"},
		{"any", "part_1", "", "2-part_1"},
		{"any", "m51.fits", "", "m51.fits"},
		{"any", "state.bin", "", "2-state.bin"},
		{"any", "internal_provenance.json", "", "2-internal_provenance.json"},
		{"any", "loop", "", "101-loop"},
		{"unnamed", "out.txt", "", "out.txt"},
		{"unnamed", "state.bin", "", "state.bin"},
		{"table", "a.csv", "table.csv", "2-table.csv"},
		{"edited", "a.fits", "", "edit/a.fits"},
	} {
		values := bundle.Definition.Effective(func(string) []string { return strings.Fields(c.to) })
		if c.to == "" {
			values, _ = bundle.Definition.Check(nil, false)
		}
		in := &input{Input: siteapi.Input{FileName: c.file}, def: bundle.Definition.Input(c.input)}
		if got := chooseNames(bundle, []*input{in}, values)[0].Path; got != c.want {
			t.Errorf("%s=%s with to=%s: got the path %q, want %q", c.input, c.file, c.to, got, c.want)
		}
	}
}
