package provenancetest

import (
	"bytes"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/coordinator/provenance"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

// The callers of these tests. bob is an operator only while he creates a job with the token bobAsOperator. So he has
// used results of others that he may not read any more.
var (
	alice    = auth.Principal{Name: "alice"}
	bob      = auth.Principal{Name: "bob"}
	operator = auth.Principal{Name: "operator", Unrestricted: true}
)

const bobAsOperator = "bob-as-operator"

// setRoles sets the roles of bob, as a JSON array.
func (w *world) setRoles(roles string) {
	w.t.Helper()
	a := w.Do(coordtest.Request{
		Method: http.MethodPatch, Path: "/api/v1/users/bob", Token: coordtest.Operator, Type: "application/json",
		Body: strings.NewReader(`{"roles":` + roles + `}`),
	})
	if a.Status != http.StatusNoContent {
		w.t.Fatalf("change the roles of bob: %d %s", a.Status, a.Text())
	}
}

// world is a coordinator with a site whose attempts the test controls.
type world struct {
	*coordtest.Node
	*provenance.Service
	t    *testing.T
	site *coordtest.Site
	dir  string // data folder of the node
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t}
	w.Node = coordtest.New(t, coordtest.WithTestDefinitions, func(c *coordinator.Config) {
		c.Auth.Tokens = append(c.Auth.Tokens, auth.Token{Name: "bob", SHA256: auth.HashToken(bobAsOperator)})
		w.dir = c.Dir
	})
	w.Service = w.Node.Server.Provenance
	w.site = w.AddSite("paris")
	return w
}

// create makes and queues a job of the definition trial, with name, value pairs. A value that begins with "file:" is
// uploaded.
func (w *world) create(token string, pairs ...string) string {
	w.t.Helper()
	if token == bobAsOperator {
		w.setRoles(`["operator"]`)
		defer w.setRoles(`[]`)
	}
	var body bytes.Buffer
	m := multipart.NewWriter(&body)
	_ = m.WriteField("PHASE", "RUN")
	for i := 0; i+1 < len(pairs); i += 2 {
		data, upload := strings.CutPrefix(pairs[i+1], "file:")
		if !upload {
			_ = m.WriteField(pairs[i], data)
			continue
		}
		part, _ := m.CreateFormFile(pairs[i], "input.dat")
		_, _ = io.WriteString(part, data)
	}
	_ = m.Close()
	a := w.Do(coordtest.Request{
		Method: http.MethodPost, Path: "/rest/trial", Token: token, Type: m.FormDataContentType(), Body: &body,
	})
	if a.Status != http.StatusSeeOther {
		w.t.Fatalf("create: %d %s", a.Status, a.Text())
	}
	return coordtest.JobID(a.Header.Get("Location"))
}

// run creates a job and commits it with the given answer and further outputs.
func (w *world) run(token, answer string, outputs []coordtest.Output, pairs ...string) string {
	w.t.Helper()
	job := w.create(token, pairs...)
	a := w.site.TakeLease()
	a.Report("running")
	log := a.StoreLog("stdout", "log of "+answer)
	code := 0
	a.Commit(
		siteapi.Facts{ExitCode: &code, Node: "n1", Logs: []siteapi.Log{log}},
		append([]coordtest.Output{coordtest.MainOutput(answer)}, outputs...)...,
	)
	return job
}

func (w *world) lineage(p auth.Principal, q provenance.LineageQuery) *provenance.Lineage {
	w.t.Helper()
	l, err := w.Lineage(w.t.Context(), p, q)
	if err != nil {
		w.t.Fatalf("lineage of %s: %v", q.ID, err)
	}
	return l
}

func (w *world) query(p auth.Principal, q provenance.Query) *provenance.Answer {
	w.t.Helper()
	a, err := w.Query(w.t.Context(), p, q)
	if err != nil {
		w.t.Fatalf("query %v: %v", q.IDs, err)
	}
	w.t.Cleanup(a.Release)
	checkGraph(w.t, a.Graph)
	return a
}

// checkReferences checks that all relations refer to elements of the graph.
func checkReferences(t *testing.T, g *prov.Graph) {
	t.Helper()
	elements := map[prov.QName]bool{}
	for r := range g.All() {
		if r.Kind.IsElement() {
			elements[r.ID] = true
		}
	}
	for r := range g.All() {
		for i := range 3 {
			if q := r.Ref(i); !r.Kind.IsElement() && !q.IsZero() && !elements[q] {
				t.Errorf("%v %s refers to %s, which is not there", r.Kind, r.ID, q)
			}
		}
	}
}

// checkGraph also checks that the graph can be written in all formats, and that reading returns the same graph.
func checkGraph(t *testing.T, g *prov.Graph) {
	t.Helper()
	checkReferences(t, g)
	var text bytes.Buffer
	if err := prov.WriteJSON(&text, g); err != nil {
		t.Fatal(err)
	}
	for _, f := range prov.Formats() {
		for _, m := range []prov.Model{prov.W3C, prov.IVOA} {
			if err := f.Write(io.Discard, g, m); err != nil {
				t.Errorf("%s, %s: %v", f.Name, m, err)
			}
		}
	}
	back, err := prov.ReadJSON(&text, prov.DefaultLimits())
	if err != nil || !back.Equal(g) {
		t.Errorf("another graph was read: %v", err)
	}
}

// nodeIDs returns the sorted ids of a lineage.
func nodeIDs(l *provenance.Lineage) []string {
	var ids []string
	for _, n := range l.Nodes {
		ids = append(ids, n.ID)
	}
	slices.Sort(ids)
	return ids
}

// elementIDs returns the sorted ids of the jobs and files of a graph.
func elementIDs(g *prov.Graph) []string {
	var ids []string
	for r := range g.All() {
		if r.Kind == prov.Entity && r.ID.Prefix == "ent" || r.Kind == prov.Activity {
			ids = append(ids, r.ID.String())
		}
	}
	slices.Sort(ids)
	return ids
}

func checkIDs(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func answerOf(job string) string { return "ent:" + job + ".r.answer" }

func checkNotFound(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, provenance.ErrNotFound) {
		t.Errorf("%s: %v, want ErrNotFound", what, err)
	}
}

func checkInvalid(t *testing.T, parameter string, err error) {
	t.Helper()
	var bad *provenance.InvalidError
	if !errors.As(err, &bad) || bad.Parameter != parameter {
		t.Errorf("%v, want one about %s", err, parameter)
	}
}
