package provenancetest

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator/coordtest"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	testenv.SlowPackage()
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

const secretValue = "correct-horse-battery"

// readDocument returns the provenance document of a job as PROV-N, with single spaces. It checks that PROV-JSON has the
// same content, and that there is no secret.
func readDocument(t *testing.T, n *coordtest.Node, job string) string {
	t.Helper()
	asJSON, asN := n.Get(job+"/provjson"), n.Get(job+"/provn")
	graph, err := prov.ReadJSON(bytes.NewReader(asJSON.Body), prov.DefaultLimits())
	if err != nil {
		t.Fatalf("%v: %s", err, asJSON.Text())
	}
	var notation bytes.Buffer
	if err := prov.WriteN(&notation, graph); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(notation.Bytes(), asN.Body) {
		t.Errorf("PROV-JSON and PROV-N differ:\n%s\n%s", asJSON.Text(), asN.Text())
	}
	if strings.Contains(asJSON.Text()+asN.Text(), secretValue) {
		t.Errorf("the document has a secret: %s", asN.Text())
	}
	return regexp.MustCompile(`\s+`).ReplaceAllString(asN.Text(), " ")
}

// checkStatements checks that each pattern matches a statement. JOB is replaced by the id of the job, and … matches
// anything.
func checkStatements(t *testing.T, text, job string, patterns ...string) {
	t.Helper()
	for _, p := range patterns {
		p = strings.ReplaceAll(regexp.MustCompile(`[.()\[\]]`).ReplaceAllStringFunc(p, regexp.QuoteMeta), "…", `[^)]*`)
		p = strings.ReplaceAll(p, "JOB", coordtest.JobID(job))
		if !regexp.MustCompile(p).MatchString(text) {
			t.Errorf("nothing like %s in\n%s", p, strings.ReplaceAll(text, ") ", ")\n"))
		}
	}
}

// TestJobDocuments: the documents of completed, failed, aborted and archived jobs have their main facts.
func TestJobDocuments(t *testing.T) {
	n := coordtest.New(t, coordtest.WithTestDefinitions)
	site := n.AddSite("paris")
	side := coordtest.Output{Output: "side", Path: "side.txt", ContentType: "text/plain", Data: []byte("side")}
	member := coordtest.Output{Output: "files", Path: "out/one", Data: []byte("member")}

	source := n.Create("trial", "PHASE", "RUN", "text", "words", "password", secretValue)
	before := readDocument(t, n, source)
	checkStatements(t, before, source, `entity(job:JOB.p.password, […isSecret…`, `entity(job:JOB.p.text, […"words"…`)
	a := site.TakeLease()
	code := 0
	a.Report("running")
	log := a.StoreLog("stdout", "out\n")
	start := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	a.Commit(siteapi.Facts{
		BatchSystem: "slurm", BatchID: "4711", Node: "n7", ExitCode: &code, Usage: &siteapi.Usage{CPUSeconds: 12.5},
		Started: start, Ended: start.Add(time.Minute),
		Logs: []siteapi.Log{log}, Transfers: []siteapi.Transfer{
			{Out: true, Bytes: 10, Files: 3, Protocol: "sftp", Start: start, End: start},
		},
	}, coordtest.MainOutput("main"), side, member)
	text := readDocument(t, n, source)
	checkStatements(t, text, source,
		`entity(job:JOB.p.password, […isSecret…`, // that it was given stays
		`entity(job:JOB.p.number, […isDefault="true"…`,
		`entity(ent:JOB.r.answer, […`+coordtest.MainOutput("main").SHA256(),
		`entity(ent:JOB.r.side, […`+side.SHA256(),
		`entity(ent:JOB.r.files, […Collection…`,
		`hadMember(ent:JOB.r.files, …`,
		member.SHA256(),
		`entity(ent:JOB.r.stdout, […`+log.SHA256,
		`activity(job:JOB, …`, `slurm`, `4711`, `n7`, `2026-01-02T03:04:05`, `sftp`, `committed`,
	)

	user := n.Create("trial", "PHASE", "RUN", "data", "consort:"+coordtest.JobID(source)+"/side")
	b := site.TakeLease()
	b.Report("running")
	now := time.Now()
	b.Commit(siteapi.Facts{Started: now, Ended: now}, coordtest.MainOutput("derivative"))
	checkStatements(t, readDocument(t, n, user), user,
		`used(…ent:`+coordtest.JobID(source)+`.r.side`,
		`wasDerivedFrom(ent:JOB.r.answer, ent:`+coordtest.JobID(source)+`.r.side…`,
	)

	failed := n.Create("strict", "PHASE", "RUN", "password", secretValue)
	site.TakeLease().Fail("user", "the input is empty", siteapi.Facts{Node: "n8"})
	checkStatements(t, readDocument(t, n, failed), failed, `ERROR`, `the input is empty`, `n8`, `failed`, `job:JOB.p.password`)

	aborted := n.Create("trial", "PHASE", "RUN")
	site.TakeLease().Report("running")
	n.Post(aborted+"/phase", "PHASE", "ABORT")
	checkStatements(t, readDocument(t, n, aborted), aborted, `ABORTED`, `job:JOB.a1`)

	n.Expire(source)
	testenv.WaitFor(t, "the job is archived", func() bool { return n.View(source).Phase == "ARCHIVED" })
	checkStatements(t, readDocument(t, n, source), source, `ARCHIVED`, coordtest.MainOutput("main").SHA256(), `4711`)
	checkStatements(t, readDocument(t, n, user), user, `ent:`+coordtest.JobID(source)+`.r.side`)
}

// TestRetriedJob: the document has both attempts, and the results of the second one.
func TestRetriedJob(t *testing.T) {
	n := coordtest.New(t, coordtest.WithTestDefinitions)
	site := n.AddSite("paris")
	job := n.Create("trial", "PHASE", "RUN")
	first := site.TakeLease()
	first.StageOutputs(coordtest.MainOutput("never committed"))
	first.Fail("site-transient", "node went down", siteapi.Facts{Node: "n1"})
	site.Complete(job, coordtest.MainOutput("second"))
	text := readDocument(t, n, job)
	checkStatements(
		t, text, job, `node went down`, `n1`, `failed`, `committed`,
		`entity(ent:JOB.r.answer, […`+coordtest.MainOutput("second").SHA256(),
	)
	if strings.Contains(text, coordtest.MainOutput("never committed").SHA256()) {
		t.Error("what was never committed is in the record")
	}
}
