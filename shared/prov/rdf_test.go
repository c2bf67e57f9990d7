package prov

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"consort/shared/schemas"
	"consort/shared/testenv"
)

// expectedStatements lists the statements of a graph with names as IRIs, for check_rdf.py.
func expectedStatements(t testing.TB, g *Graph) []byte {
	t.Helper()
	bundles := map[string]any{}
	for id, b := range g.Bundles() {
		iri, err := g.IRI(id)
		if err != nil {
			t.Fatal(err)
		}
		bundles[iri] = statementsWithIRIs(t, b)
	}
	out, err := json.Marshal(map[string]any{"statements": statementsWithIRIs(t, g), "bundles": bundles})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func statementsWithIRIs(t testing.TB, g *Graph) [][5]any {
	iri := func(q QName) string {
		if q.IsZero() {
			return ""
		}
		s, err := g.IRI(q)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	statements := [][5]any{}
	for st := range g.All() {
		refs, times, attrs := []string{}, []string{}, [][5]string{}
		for _, q := range st.Refs {
			refs = append(refs, iri(q))
		}
		for _, at := range st.times() {
			if at.IsZero() {
				times = append(times, "")
			} else {
				times = append(times, formatTime(at))
			}
		}
		for _, a := range placedAttrs(st) {
			target := ""
			if q, ok := a.Value.QName(); ok {
				target = iri(q)
			}
			attrs = append(attrs, [5]string{iri(a.Name), a.Value.text, iri(a.Value.Type()), a.Value.Lang(), target})
		}
		statements = append(statements, [5]any{st.Kind.String(), iri(st.ID), refs, times, attrs})
	}
	return statements
}

// textGraph returns a graph with every hard text, and a very long one, as literals in each kind of attribute.
func textGraph(t testing.TB) *Graph {
	g := newTestGraph(t)
	for i, s := range slices.Concat(hardTexts, []string{strings.Repeat(strings.Repeat("twenty bytes, é 𝔘. ", 50)+"\n\"\\",
		1000), strings.Repeat(`"\`, 500)}) {
		n := strconv.Itoa(i)
		for _, st := range []Statement{
			{Kind: Entity, ID: QName{"ent", "e" + n}, Attrs: []Attr{{nameValue, String(s)},
				{nameName, LangString(s[:min(len(s), 1000)], "en")}}},
			{Kind: Usage, ID: QName{"job", "u" + n}, Refs: []QName{{"job", "j"}, {"ent", "e" + n}},
				Attrs: []Attr{{nameRole, String(s[:min(len(s), 1000)])}, {nameLocation, AnyURI(s[:min(len(s), 1000)])}}},
		} {
			if err := g.Add(st); err != nil {
				t.Fatal(err)
			}
		}
	}
	return g
}

// graphWithOddPrefixes returns a graph with prefixes that have another meaning in RDF or in the context, or that
// JSON-LD does not permit.
func graphWithOddPrefixes(t testing.TB) *Graph {
	g, err := New(Namespace{"rdfs", "http://ex.example/not-rdfs#"}, Namespace{"entity", "http://ex.example/entity/"},
		Namespace{"base", "http://ex.example/base/"},
		Namespace{"a", "http://ex.example/a/"}, Namespace{"my-ns", "http://ex.example/my/"},
		Namespace{"open", "http://ex.example/open"}, Namespace{"true", "http://ex.example/true/"},
		Namespace{"data", "http://ex.example/data/"})
	if err != nil {
		t.Fatal(err)
	}
	for _, prefix := range []string{"rdfs", "entity", "base", "a", "my-ns", "open", "true"} {
		id := QName{prefix, "x"}
		for _, st := range []Statement{
			{Kind: Entity, ID: id, Attrs: []Attr{
				{QName{prefix, "y"}, String("z")}, {nameLabel, String("label")}, {nameType, Name(QName{prefix, "T"})},
				{nameType, String("text")},
				{nameLocation, AnyURI("data:text/plain,x")}, {nameLocation, AnyURI("https://ex.example/x")},
				{nameLocation, AnyURI("no IRI")}}},
			{Kind: Derivation, Refs: []QName{id, {"data", "d"}, {}, {prefix, "g"}}},
		} {
			if err := g.Add(st); err != nil {
				t.Fatal(err)
			}
		}
	}
	return g
}

func documentOf(t testing.TB, write func(io.Writer, *Graph) error, g *Graph) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := write(&b, g); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestRDF has rapper and rdflib read Turtle, and jsonschema and rdflib PROV-JSONLD. It compares ids, references,
// times and attributes with the graph.
func TestRDF(t *testing.T) {
	rapper := testenv.Need(t, "rapper")[0]
	graphs := []*Graph{textGraph(t), graphWithOddPrefixes(t), newTestGraph(t)}
	for _, c := range jobCases {
		graphs = append(graphs, graphOf(t, c.job()))
	}
	for seed := range 40 {
		graphs = append(graphs, genGraph(false).Example(seed))
	}
	dir := t.TempDir()
	schemaDir := schemas.Dir(t)
	var list strings.Builder
	for i, g := range graphs {
		path := filepath.Join(dir, strconv.Itoa(i))
		writeFile(t, path+".expected", expectedStatements(t, g))
		writeFile(t, path+".ttl", documentOf(t, WriteTurtle, g))
		writeFile(t, path+".jsonld", documentOf(t, WriteJSONLD, g))
		out, err := exec.Command(rapper, "-q", "-i", "turtle", "-o", "ntriples", path+".ttl", "http://ex.example/").Output()
		if err != nil {
			t.Errorf("rapper refuses graph %d: %v", i, withStderr(err))
		}
		writeFile(t, path+".nt", out)
		fmt.Fprintf(&list, "%[1]s.expected %[1]s.ttl turtle\n%[1]s.expected %[1]s.nt nt\n", path)
		if schemaDir != "" {
			fmt.Fprintf(&list, "%[1]s.expected %[1]s.jsonld json-ld\n", path)
		}
	}
	python := exec.Command(testenv.Python(t), "testdata/check_rdf.py", schemaDir)
	python.Stdin = strings.NewReader(list.String())
	out, err := python.Output()
	if err != nil {
		t.Fatalf("%v\n%s", withStderr(err), out)
	}
	want := strings.Count(list.String(), "\n")
	if checked := len(strings.Fields(string(out))); checked != want {
		t.Errorf("%d of %d documents were checked", checked, want)
	}
}

func writeFile(t testing.TB, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// withStderr adds the error output of a program to its exit status.
func withStderr(err error) string {
	if exit, ok := err.(*exec.ExitError); ok {
		return fmt.Sprintf("%v: %s", err, exit.Stderr)
	}
	return err.Error()
}

// TestRDFMemory checks that the memory of the writers does not grow with the graph.
func TestRDFMemory(t *testing.T) {
	const nodes = 100_000
	g := newTestGraph(t)
	when := time.Date(2026, 11, 20, 10, 0, 0, 0, time.UTC)
	for i := range nodes / 2 {
		n := strconv.Itoa(i)
		id, job := QName{"ent", "e" + n}, QName{"job", "j" + n}
		for _, st := range []Statement{
			{Kind: Entity, ID: id, Attrs: []Attr{{nameType, Name(typeDataset)}, {nameLabel, String("file \"" + n + "\"")},
				{nameBytes, Long(int64(i))}}},
			{Kind: Activity, ID: job, Time: when, End: when.Add(time.Second)},
			{Kind: Generation, Refs: []QName{id, job}, Time: when, Attrs: []Attr{{nameRole, String("out")}}},
		} {
			if err := g.Add(st); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, write := range map[string]func(io.Writer, *Graph) error{"Turtle": WriteTurtle, "PROV-JSONLD": WriteJSONLD} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if err := write(io.Discard, g); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		if total := after.TotalAlloc - before.TotalAlloc; total > 32*nodes {
			t.Errorf("%s allocates %d bytes in all for %d nodes", name, total, nodes)
		}
	}
}

func TestRDFWriteErrors(t *testing.T) {
	g := textGraph(t)
	for _, write := range []func(io.Writer, *Graph) error{WriteTurtle, WriteJSONLD} {
		if err := write(failingWriter{}, g); err == nil {
			t.Error("no error from a writer that fails")
		}
	}
}

// TestRDFOfJobs compares the documents of jobs with golden files, and checks that they contain no secrets.
func TestRDFOfJobs(t *testing.T) {
	for _, c := range jobCases {
		g := graphOf(t, c.job())
		for name, text := range map[string]string{c.name + ".ttl": string(documentOf(t, WriteTurtle, g)),
			c.name + ".jsonld": string(documentOf(t, WriteJSONLD, g))} {
			compareGolden(t, name, text)
			if strings.Contains(text, "hunter2") || strings.Contains(text, "bob:pw") {
				t.Errorf("%s shows a secret", name)
			}
		}
	}
}
