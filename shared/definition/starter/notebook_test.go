package starter

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"consort/shared/definition"
	"consort/shared/notebook"
	"consort/shared/testenv"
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
	if _, err := convert("n = 1"); !strings.Contains(fmt.Sprint(err), `give a code cell the tag "parameters"`) {
		t.Errorf("no such cell: got %v, want advice", err)
	}
}

func FuzzFromNotebook(f *testing.F) {
	f.Add("a: float = [1, 2e3]  # b\nc = r'''d'''; e = (\"f\",)")
	f.Fuzz(func(t *testing.T, source string) {
		testenv.CheckAllocations(t, 8<<20+5000*len(source), func() {
			if _, err := convert(source, "parameters"); err != nil {
				t.Error(err)
			}
		})
	})
}

func TestSecretReachesTheNotebookAndNotItsResult(t *testing.T) {
	testenv.Slow(t)
	const python = "/usr/bin/python3"
	if exec.Command(python, "-c", "import nbclient, ipykernel").Run() != nil {
		testenv.Skip(t, "needs python3-nbclient and python3-ipykernel")
	}
	script, err := filepath.Abs("run_notebook.py")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"params": "{}", "inputs": "{}", "secrets": `{"token": "opensesame"}`,
		"n.ipynb": `{"nbformat": 4, "nbformat_minor": 4, "metadata": {}, "cells": [
{"cell_type": "code", "metadata": {}, "outputs": [], "execution_count": null, "source": "# Parameters\ntoken = ''"},
{"cell_type": "code", "metadata": {}, "outputs": [], "execution_count": null, "source": "print('length', len(token))"}]}`,
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	cmd := exec.CommandContext(t.Context(), python, script, "n.ipynb")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "HOME="+dir, "CONSORT_PARAMS=params", "CONSORT_INPUTS=inputs", "CONSORT_SECRETS=secrets")
	if out, runErr := cmd.CombinedOutput(); errors.Join(err, runErr) != nil {
		t.Fatalf("%v\n%s", errors.Join(err, runErr), out)
	}
	result, _ := os.ReadFile(filepath.Join(dir, "executed.ipynb"))
	if text := string(result); !strings.Contains(text, "length 10") || strings.Contains(text, "opensesame") {
		t.Errorf("want the length of the secret, and not its value, in:\n%s", text)
	}
}

func TestTitleIsPlainText(t *testing.T) {
	for heading, want := range map[string]string{
		"# The **Crab** with `gammapy` ##":                     "The Crab with gammapy",
		`## 1. [Fit](#fit) of e_min &amp; z < 2<a id="f"></a>`: "1. Fit of e_min & z < 2",
		"# ![logo](logo.png)":                                  "fit",
	} {
		n := &notebook.Notebook{Cells: []notebook.Cell{{Type: "markdown"}}}
		if err := json.Unmarshal([]byte(quote(heading)), &n.Cells[0].Source); err != nil {
			t.Fatal(err)
		}
		if got, _ := introduction(n, "fit"); got != want {
			t.Errorf("the title of %q is %q, want %q", heading, got, want)
		}
	}
}
