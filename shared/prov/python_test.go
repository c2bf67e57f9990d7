package prov

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/shared/schemas"
	"consort/shared/testenv"
)

// runPython runs a Python program. Its last argument is a file with the list. It returns the words that the program
// printed.
func runPython(t *testing.T, list string, program ...string) []string {
	t.Helper()
	python := testenv.Python(t)
	path := filepath.Join(t.TempDir(), "list")
	writeFile(t, path, []byte(list))
	out, err := exec.Command(python, append(append([]string{"-B", "-W", "ignore"}, program...), path)...).Output()
	if err != nil {
		t.Fatal(withStderr(err))
	}
	return strings.Fields(string(out))
}

// comparePython has python-prov compare the PROV-JSON of each graph with its PROV-N and PROV-XML.
func comparePython(t *testing.T, graphs []*Graph) {
	t.Helper()
	dir := t.TempDir()
	var list strings.Builder
	for i, g := range graphs {
		// Values that only PROV-XML must escape are compared in PROV-N alone.
		all := filepath.Join(dir, fmt.Sprint(i))
		plain := all + "-plain"
		g, unescaped := withoutUnreadable(t, g, false), withoutUnreadable(t, g, true)
		writeFile(t, all+".json", []byte(jsonOf(t, g)))
		writeFile(t, all+".provn", []byte(provnOf(t, g)))
		writeFile(t, plain+".json", []byte(jsonOf(t, unescaped)))
		writeFile(t, plain+".xml", []byte(xmlOf(t, unescaped)))
		fmt.Fprintf(&list, "%[1]s.json %[1]s.provn\n%[2]s.json %[2]s.xml\n", all, plain)
	}

	counts := runPython(t, list.String(), "testdata/compare_documents.py")
	if len(counts) != 2*len(graphs) {
		t.Fatalf("%d of %d documents were compared", len(counts), 2*len(graphs))
	}
	for i, count := range counts {
		g := graphs[i/2]
		want := g.Len()
		for _, b := range g.Bundles() {
			want += b.Len()
		}
		if count != fmt.Sprint(want) {
			t.Errorf("python-prov finds %s statements in document %d, we wrote %d", count, i/2, want)
		}
	}
}

// withoutUnreadable returns a copy of a graph without the values that python-prov cannot read or compare: NaN, texts
// that are not of their datatype and, for PROV-XML, texts that XML needs escaped.
func withoutUnreadable(t *testing.T, g *Graph, forXML bool) *Graph {
	t.Helper()
	keep := func(a Attr) bool {
		v := a.Value
		plain := v.Type() == typeString || v.Lang() != "" || v.Type() == typeQualifiedName
		return (plain || xsdValid(v.text, v.Type()) && v.text != "NaN") && !(forXML && needsXMLEscape(v.text))
	}
	copied, err := New(g.Namespaces()...)
	if err != nil {
		t.Fatal(err)
	}
	add := func(to, from *Graph) {
		for st := range from.All() {
			n := *st
			n.Attrs = nil
			for _, a := range st.Attrs {
				if keep(a) {
					n.Attrs = append(n.Attrs, a)
				}
			}
			if err := to.Add(n); err != nil {
				t.Fatal(err)
			}
		}
	}

	add(copied, g)
	for id, from := range g.Bundles() {
		to, err := copied.Bundle(id)
		if err != nil {
			t.Fatal(err)
		}
		add(to, from)
	}
	return copied
}

func jobGraphs(t *testing.T) []*Graph {
	t.Helper()
	var graphs []*Graph
	for _, c := range jobCases {
		graphs = append(graphs, graphOf(t, c.job()))
	}
	return graphs
}

func TestPythonReadsJobs(t *testing.T) {
	comparePython(t, jobGraphs(t))
}

func TestPythonReadsRandomDocuments(t *testing.T) {
	graphs := []*Graph{hardGraph(t)}
	for seed := range 200 {
		graphs = append(graphs, genGraph(false).Example(seed))
	}
	comparePython(t, graphs)
}

// jsonValidator validates the documents of a list against the schema of the member submission.
const jsonValidator = `
import json, sys, jsonschema
validator = jsonschema.Draft4Validator(json.load(open(sys.argv[1])))
for path in open(sys.argv[2]).read().split():
    for error in validator.iter_errors(json.load(open(path, encoding="utf-8"))):
        sys.exit("%s: %s" % (path, error))
    print(path)
`

func TestJSONSchema(t *testing.T) {
	schema := filepath.Join(schemas.Need(t), "prov-json.schema.json")
	graphs := jobGraphs(t)
	for seed := range 100 {
		graphs = append(graphs, genGraph(true).Example(seed))
	}
	dir := t.TempDir()
	var list bytes.Buffer
	for i, g := range graphs {
		path := filepath.Join(dir, fmt.Sprint(i))
		writeFile(t, path, []byte(jsonOf(t, g)))
		fmt.Fprintln(&list, path)
	}
	if valid := runPython(t, list.String(), "-c", jsonValidator, schema); len(valid) != len(graphs) {
		t.Errorf("%d of %d documents were validated", len(valid), len(graphs))
	}
}
