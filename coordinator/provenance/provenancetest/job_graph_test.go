package provenancetest

import (
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/coordinator/provenance"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// TestDocumentHasRetractions: the document of a job has the retractions of its results, members and inputs. After a
// withdrawal the file is valid again, but the document still has the retraction.
func TestDocumentHasRetractions(t *testing.T) {
	w := newWorld(t)
	member := coordtest.Output{Output: "files", Path: "out/one", Data: []byte("member")}
	a := w.run("", "first", []coordtest.Output{member}, "data", "file:input")
	first, err := w.JobGraphWithFacts(t.Context(), operator, "", a)
	if err != nil {
		t.Fatal(err)
	}
	first.Release()
	before := first.Facts
	if len(before.Inputs) != 1 || before.Results[0].Retracted != nil || before.Inputs[0].Retracted != nil {
		t.Fatalf("the facts before are %+v", before)
	}
	entities := []prov.QName{
		prov.ResultID(a, "answer"), prov.MemberID(a, "files", "out/one"), prov.InputID(&before.Inputs[0]),
	}
	acts := 0
	retracted := func(withdraw bool) map[prov.QName]string {
		t.Helper()
		for _, e := range entities {
			if _, err := w.Retract(t.Context(), operator, e.String(), "a bad flat field", withdraw); err != nil {
				t.Fatal(err)
			}
		}
		answer, err := w.JobGraphWithFacts(t.Context(), operator, "", a)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Release()
		g := answer.Graph
		checkGraph(t, g)
		acts = 0
		for r := range g.Statements(prov.Activity) {
			if !strings.HasPrefix(r.ID.Local, "retract.") {
				continue
			}
			acts++
			if _, err := w.Query(t.Context(), operator, provenance.DefaultQuery(r.ID.String())); err != nil {
				t.Errorf("%s: %v", r.ID, err)
			}
		}
		found := map[prov.QName]string{}
		for r := range g.Statements(prov.Invalidation) {
			reason, _ := r.Attr(prov.QName{Prefix: "fed", Local: "reason"})
			found[r.Ref(0)] = reason.Text()
			if r.Ref(1) != prov.RetractionID(r.Ref(0), r.Time) || r.Time.IsZero() {
				t.Errorf("the invalidation is %+v", r)
			}
		}
		return found
	}
	found := retracted(false)
	for _, e := range entities {
		if found[e] != "a bad flat field" {
			t.Errorf("the retraction of %s has the reason %q", e, found[e])
		}
	}
	if found := retracted(true); len(found) != 0 || acts != len(entities) {
		t.Errorf("after the withdrawal: %v, and %d activities", found, acts)
	}
	answer := w.query(operator, provenance.DefaultQuery(entities[0].String())).Graph
	if text := notation(t, answer); !strings.Contains(text, "fed:withdrawnBy='agt:user.operator'") ||
		!strings.Contains(text, "fed:withdrawn=") {
		t.Errorf("nothing of the withdrawal in %s", text)
	}
	if found := retracted(false); len(found) != len(entities) || acts != 2*len(entities) {
		t.Errorf("after another retraction: %v, and %d activities", found, acts)
	}
}

func notation(t *testing.T, g *prov.Graph) string {
	t.Helper()
	var text strings.Builder
	if err := prov.WriteN(&text, g); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// TestDocumentHasDefinition: the document describes the definition, its files, and the programs at the site.
func TestDocumentHasDefinition(t *testing.T) {
	n := coordtest.New(t)
	job := n.Create("many")
	draft := readDocument(t, n, job)
	checkStatements(t, draft, job,
		`entity(jdl:many.v…, [prov:type='prov:Plan'…fed:resultsLicence="…"`,
		`wasAttributedTo(jdl:many.v…, agt:…, [voprov:role="…"`,
		`entity(jdl:many.v1.1.0.c.many.sh, [prov:type='voprov:ConfigFileDescription', prov:type='fed:Script'…fed:sha256="…`,
		`entity(job:JOB.c.many.sh, [prov:type='voprov:ConfigFile', prov:type='fed:Script'…fed:sha256="…`,
		`wasInfluencedBy(job:JOB.c.many.sh, jdl:many.v1.1.0.c.many.sh, [prov:type='voprov:DescriptionRelation'])`,
		`entity(ent:JOB.r.prov, [prov:type='prov:Bundle', prov:type='fed:ProvenanceRecord'`,
		`wasAttributedTo(ent:JOB.r.prov, agt:ctl…`,
	)
	if strings.Contains(draft, "@") {
		t.Errorf("an address of a person in %s", draft)
	}

	trials := coordtest.New(t, coordtest.WithTestDefinitions)
	site := trials.AddSite("lyon")
	job = trials.Create("trial", "PHASE", "RUN")
	a := site.TakeLease()
	a.Report("running")
	a.Commit(siteapi.Facts{
		Image: "sha256:0a", Signal: "SIGTERM", Software: []siteapi.Software{{Name: "astropy", Version: "6.0.1"}},
		Usage: &siteapi.Usage{CPUSeconds: 1, WallSeconds: 2.5},
	}, coordtest.MainOutput("main"))
	checkStatements(t, readDocument(t, trials, job), job,
		`fed:imageDigest="sha256:0a"`, `fed:wallSeconds="2.5"`, `fed:signal="SIGTERM"`, `fed:queuedAt=`,
		`wasInfluencedBy(job:JOB.a1, ent:sw.astropy.6.0.1, [prov:type='voprov:RelatedToRelation'])`,
		`entity(ent:JOB.r.answer, […voprov:generatedAtTime=…`,
		`wasInfluencedBy(ent:JOB.r.answer, jdl:trial.v…gd.answer, …`,
	)
}

// configured is a definition with two configuration files made from a template, and one file of its own.
const configured = `format = 1
name = "configured"
version = "1"
title = "Configured"
files = ["a.in", "kernel.conv"]
config = [{ file = "a.conf", template = "a.in" }, { file = "b.conf", template = "a.in" }]
retry = { max = 1, on = ["site-transient"] }
[[parameter]]
name = "n"
type = "int"
default = 1
[run]
command = ["/bin/true"]
[[output]]
name = "answer"
main = true
file = "answer.txt"
content_type = "text/plain"
`

// TestDocumentHasGeneratedConfigs: the document has the hashes of the configuration files of the committed attempt. It
// ignores files that the definition does not have.
func TestDocumentHasGeneratedConfigs(t *testing.T) {
	testenv.Slow(t)
	files := fstest.MapFS{
		"configured/definition.toml": {Data: []byte(configured)},
		"configured/a.in":            {Data: []byte("n = {param.n}\n")},
		"configured/kernel.conv":     {Data: []byte("CONV NORM\n")},
	}
	n := coordtest.New(t, func(c *coordinator.Config) {
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "configured", FS: files})
	})
	site := n.AddSite("lyon")
	kernel := coordtest.MainOutput("CONV NORM\n").SHA256()
	factsWith := func(text string) siteapi.Facts {
		return siteapi.Facts{Configs: []siteapi.Config{
			{Name: "a.conf", SHA256: coordtest.MainOutput(text).SHA256(), Size: int64(len(text))},
			{Name: "c.conf", SHA256: coordtest.MainOutput("foreign").SHA256()},
		}}
	}
	job := n.Create("configured", "PHASE", "RUN")
	site.TakeLease().Fail("site-transient", "no room", factsWith("n = 0\n"))
	a := site.TakeLease()
	a.Report("running")
	checkStatements(t, readDocument(t, n, job), job, coordtest.MainOutput("n = 0\n").SHA256())
	a.Commit(factsWith("n = 1\n"), coordtest.MainOutput("main"))
	text := readDocument(t, n, job)
	checkStatements(t, text, job,
		`entity(job:JOB.c.a.conf, […fed:sha256="`+coordtest.MainOutput("n = 1\n").SHA256()+`"…`,
		`entity(job:JOB.c.b.conf, [prov:type='voprov:ConfigFile'…`,
		`entity(job:JOB.c.kernel.conv, [prov:type='voprov:ConfigFile'…fed:sha256="`+kernel+`", fed:bytes="10"…`,
		`wasInfluencedBy(job:JOB, job:JOB.c.kernel.conv, [prov:type='voprov:ConfigurationRelation'…`,
		`specializationOf(job:JOB.c.kernel.conv, data:sha256-`+kernel+`)`,
		`entity(jdl:configured.v1.c.kernel.conv, [prov:type='voprov:ConfigFileDescription'…fed:sha256="`+kernel+`"…`,
		`entity(jdl:configured.v1.c.a.in, [prov:type='voprov:ConfigFileDescription'…fed:sha256="`+coordtest.MainOutput("n = {param.n}\n").SHA256()+`"…`,
	)
	for _, not := range []string{"c.conf", "job:" + job + ".c.a.in", coordtest.MainOutput("n = 0\n").SHA256()} {
		if strings.Contains(text, not) {
			t.Errorf("the document has %s", not)
		}
	}

	failed := n.Create("configured", "PHASE", "RUN")
	site.TakeLease().Fail("user", "bad", siteapi.Facts{
		Configs: []siteapi.Config{{Name: "a.conf", SHA256: "no hash", Size: 3}},
	})
	if text := readDocument(t, n, failed); strings.Contains(text, "no hash") {
		t.Error("the document has an invalid hash")
	}
}

// TestVerifyFetchedFiles: Verify notices changed hashes of fetched inputs and generated configuration files.
func TestVerifyFetchedFiles(t *testing.T) {
	w := newWorld(t)
	facts := func(fetched, made string) siteapi.Facts {
		return siteapi.Facts{
			Transfers: []siteapi.Transfer{
				{Name: "data", SHA256: coordtest.MainOutput(fetched).SHA256(), Files: 1, Protocol: "https"},
				{Out: true, Files: 1, Protocol: "sftp"},
			},
			Configs: []siteapi.Config{{Name: "a.conf", SHA256: coordtest.MainOutput(made).SHA256()}},
		}
	}
	for _, c := range []struct{ fetched, made, bad string }{
		{"fetched", "made", ""}, {"other", "made", "attempt 1: what was read"},
		{"fetched", "other", "attempt 1: what was read"},
	} {
		job := w.create("")
		a := w.site.TakeLease()
		request := a.StageOutputs(coordtest.MainOutput("x"))
		request.Facts = facts(c.fetched, c.made)
		request.Fragment = a.SignFragment("committed", request.Hash, facts("fetched", "made"))
		if status, problem := w.site.Call(a.Path()+"/commit", request, nil); problem != nil {
			t.Fatalf("%d %s", status, problem.Message)
		}
		report, err := w.Verify(t.Context(), operator, job)
		if err != nil {
			t.Fatal(err)
		}
		if bad := strings.Join(failedChecks(report), ", "); bad != c.bad {
			t.Errorf("fetched %q, made %q: the checks %q failed", c.fetched, c.made, bad)
		}
	}
}
