package attempt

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
		for _, n := range chooseNames(bundle, all) {
			got = append(got, n.Path)
		}
		if strings.Join(got, ",") != want {
			t.Errorf("%q: got %q, want %q", given, got, want)
		}
	}
}
