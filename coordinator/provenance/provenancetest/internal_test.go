package provenancetest

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestInternalProvenance: the provenance that a code wrote is a bundle in the document of its job, also if the code failed.
// If it cannot be read, the document contains the reason.
func TestInternalProvenance(t *testing.T) {
	const doc = `{"prefix": {"default": "my:"}, "activity": {"current_job": {"threads": 4}, "clean": {}},
"entity": {"made": {"prov:location": "./answer.txt"}},
"wasInformedBy": {"_:1": {"prov:informed": "clean", "prov:informant": "current_job"}}}`
	n := coordtest.New(t, coordtest.WithTestDefinitions)
	site := n.AddSite("paris")

	good := n.Create("trial", "PHASE", "RUN")
	a := site.TakeLease()
	a.Report("running")
	answer := coordtest.MainOutput("main")
	a.Commit(siteapi.Facts{Logs: []siteapi.Log{a.StoreLog("stdout", "out"), a.StoreLog(siteapi.LogProvenance, doc)}}, answer)
	text := readDocument(t, n, good)
	checkStatements(t, text, good,
		`entity(ent:JOB.r.provenance, […fed:Log…prov:Bundle…`,
		`bundle ent:JOB.r.provenance`,
		`activity(job:JOB, […int:JOB.threads="4"…`,
		`wasInformedBy(int:JOB.clean, job:JOB)`,
		`alternateOf(int:JOB.made, ent:JOB.r.answer)`,
		`wasGeneratedBy(job:JOB.g.provenance; ent:JOB.r.provenance, job:JOB, …`,
	)
	if status := n.Get(good + "/results/provenance").Status; status != 404 {
		t.Errorf("the file as a result answers %d", status)
	}

	failed := n.Create("trial", "PHASE", "RUN")
	b := site.TakeLease()
	b.Report("running")
	b.Fail("user", "no", siteapi.Facts{Logs: []siteapi.Log{b.StoreLog(siteapi.LogProvenance, doc)}})
	checkStatements(t, readDocument(t, n, failed), failed, `bundle ent:JOB.r.provenance`)

	bad := n.Create("trial", "PHASE", "RUN")
	c := site.TakeLease()
	c.Report("running")
	broken, long := c.StoreLog(siteapi.LogProvenance, `{"entity": {"a": {}, "a": {}}}`), c.StoreLog("stderr", "")
	c.Commit(siteapi.Facts{Logs: []siteapi.Log{long, broken}}, answer)
	text = readDocument(t, n, bad)
	checkStatements(t, text, bad, `entity(ent:JOB.r.provenance, […internalProvenanceError…twice…`, `entity(ent:JOB.r.answer, …`)
	if strings.Contains(text, "bundle") {
		t.Errorf("a bundle of nothing in %s", text)
	}

	huge := n.Create("trial", "PHASE", "RUN")
	d := site.TakeLease()
	d.Report("running")
	cut := d.StoreLog(siteapi.LogProvenance, "")
	cut.FullSize = siteapi.MaxProvenance + 1
	d.Commit(siteapi.Facts{Logs: []siteapi.Log{cut}}, answer)
	checkStatements(t, readDocument(t, n, huge), huge, `entity(ent:JOB.r.provenance, […internalProvenanceError…8388609 bytes…`)

	linked := n.Create("trial", "PHASE", "RUN")
	e := site.TakeLease()
	e.Report("running")
	e.Commit(siteapi.Facts{Logs: []siteapi.Log{e.StoreLog(siteapi.LogProvenance, "")}}, answer)
	checkStatements(
		t, readDocument(t, n, linked), linked, `entity(ent:JOB.r.provenance, […internalProvenanceError…not a regular file…`,
	)
}

// TestInternalProvenanceIsLimited: the coordinator refuses a larger file.
func TestInternalProvenanceIsLimited(t *testing.T) {
	n := coordtest.New(t, coordtest.WithTestDefinitions)
	site := n.AddSite("paris")
	n.Create("trial", "PHASE", "RUN")
	a := site.TakeLease()
	a.Report("running")
	for name, want := range map[string]int{siteapi.LogProvenance: 413, "stdout": 200, "diary": 404} {
		r := n.Do(coordtest.Request{
			Method: http.MethodPut, Path: a.Path() + "/logs/" + name, Token: site.Token(),
			Type: "application/octet-stream", Body: bytes.NewReader(bytes.Repeat([]byte(" "), siteapi.MaxProvenance+1)),
		})
		if r.Status != want {
			t.Errorf("%s answers %d, want %d", name, r.Status, want)
		}
	}
}
