package starter

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"consort/shared/definition"
)

func convert(source string, tags ...string) (*Converted, error) {
	data, _ := json.Marshal(map[string]any{"nbformat": 4, "cells": []map[string]any{
		{"cell_type": "markdown", "source": []string{"# A \"fit\"\n", "\n", "With *all* data.\n", "\n", "More"}},
		{"cell_type": "code", "source": "other = 1"},
		{"cell_type": "code", "source": source, "metadata": map[string]any{"tags": tags}},
	}})
	return FromNotebook("fit", fstest.MapFS{"my fit.ipynb": {Data: data}, "conf/a.yaml": {Data: []byte("a: 1")}}, "my fit.ipynb")
}

func TestFromNotebook(t *testing.T) {
	c, err := convert(`# Parameters
import numpy
# Number
# of bins
bins = 1_000
e_min: float = 1  # in TeV
flux = 3.5E-12; log = False
name = 'it\'s # 1'
formula = r"\alpha"
edges = [1,  # first
         2.5]
bands = ("g", "r,i",)
limit: int | None = None
phase = .5
config = "./conf/a.yaml"
radius = 2 * u.deg
BINS = -2
`)
	if err != nil {
		t.Fatal(err)
	}
	b, err := definition.FromFiles(c.Files)
	if err != nil {
		t.Fatalf("%v\n%s", err, c.Files[definition.MainFile])
	}

	d := b.Definition
	got := []string{d.Title, d.Description, fmt.Sprint(d.Inputs[0].Name, " ", d.Inputs[0].Example, " ", d.Inputs[0].Edit)}
	for _, p := range d.Parameters {
		got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %q %s", p.Name, p.Type, p.Default, p.Description)))
	}
	want := []string{
		`A "fit"`, "With *all* data.", "config conf/a.yaml true", `bins long ["1000"] Number of bins`,
		`e_min double ["1"] in TeV`, `flux double ["3.5e-12"]`, `log boolean ["false"]`, `name string ["it's # 1"]`,
		`formula string ["\\alpha"]`, `edges double ["1 2.5"] first`, `bands string ["g" "r,i"]`, "limit long []",
		`my_phase double ["0.5"]`, `BINS_ long ["-2"]`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	text := fmt.Sprint(c.Notes, d.Run.Command)
	for _, want := range []string{`line 2 of the cell of parameters: "import numpy"`, "line 16 of the cell of parameters: radius",
		"my_phase=phase", "BINS_=BINS", "conf/a.yaml is published"} {
		if !strings.Contains(text, want) {
			t.Errorf("notes and command lack %q: %s", want, text)
		}
	}
}

func TestCellOfParameters(t *testing.T) {
	if c, err := convert("n = 1", "parameters"); err != nil || !strings.Contains(string(c.Files[definition.MainFile]), `"n"`) {
		t.Errorf("a cell with the tag: got %v, want the parameter n", err)
	}
	if _, err := convert("n = 1"); !strings.Contains(fmt.Sprint(err), `give a cell of code the tag "parameters"`) {
		t.Errorf("no such cell: got %v, want advice", err)
	}
}

func FuzzFromNotebook(f *testing.F) {
	f.Add("a: float = [1, 2e3]  # b\nc = r'''d'''; e = (\"f\",)")
	f.Fuzz(func(t *testing.T, source string) {
		if _, err := convert(source, "parameters"); err != nil {
			t.Error(err)
		}
	})
}
