package importstest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/coordinator/provenance"
	"consort/shared/definition"
	"consort/shared/userapi"
)

// importChain imports a job with an upload, and one that uses a file of its pattern.
func (w *world) importChain() (first, second string) {
	a, b := job("a1b2c3", "COMPLETED"), job("d4e5f6", "COMPLETED")
	a.Label, a.BatchID, a.Public = "first", "4711", true
	a.Values = []userapi.ImportedValue{{Name: "number", Value: "not a number"}, {Name: "JOBNAME", Value: "x"}}
	a.Inputs = []userapi.ImportedFile{w.file("data", "stars.txt", "e0", "stars")}
	a.Results = []userapi.ImportedFile{
		w.file("files", "2.tab", "e2", "two"), w.file("files", "1.tab", "e1", "one"), w.file("answer", "a.txt", "e1", "one"),
	}
	a.Logs = []userapi.ImportedFile{w.file("stdout", "", "", "hello"), w.file("provenance.json", "", "", "{}")}
	b.Inputs = []userapi.ImportedFile{{Name: "data", FormerID: "e2"}, {Name: "extra", URL: "https://example.org/x"}}
	b.Results = []userapi.ImportedFile{w.file("answer", "n.txt", "e3", strings.Repeat("large", 100_000))}
	outcomes := w.importJobs("added added", a, b)
	return outcomes[0].ID, outcomes[1].ID
}

func TestImportedJobIsLikeOthers(t *testing.T) {
	w := newWorld(t)
	first, second := w.importChain()
	j := w.View(first)
	if j.FormerID != "a1b2c3" || j.FormerBatchID != "4711" || j.Label != "first" || j.Owner != "alice" ||
		!j.Created.Equal(created) || !j.Ended.Equal(created.Add(time.Minute)) || !j.Destruction.IsZero() ||
		len(j.Attempts) != 0 || len(j.Results) != 2 || j.Results[0].ID != "answer" {
		t.Errorf("the job differs from the imported one, has a date or an attempt, or lacks results: %+v", j)
	}
	at := "/rest/trial/" + first
	w.wantText(at+"/results/answer", "one")
	w.wantText(at+"/results/files/2.tab", "two")
	w.wantText(at+"/parameters/data", "stars")
	w.wantText(at+"/stdout", "hello")
	w.wantText("/rest/trial/"+second+"/parameters/data", "two")
	w.WantWords(w.read(at), "not a number", "results/stdout")
	w.WantWords(w.read("/jobs/"+first+"?log=stdout"), "a1b2c3", "4711", "hello")
	w.WantWords(w.read("/api/v1/jobs?search=a1b2c3"), first)
	for _, id := range []string{first, second} {
		for _, format := range []string{"json", "xml", "n", "ttl", "jsonld", "svg", "rocrate"} {
			w.read("/api/v1/jobs/" + id + "/provenance?format=" + format)
		}
		w.read("/jobs/" + id)
		w.read("/jobs/" + id + "/results.zip")
		if report, err := w.operator.Verify(t.Context(), id); err != nil || !report.OK {
			t.Errorf("verify: %+v, %v; want no fault", report, err)
		}
	}
	w.read("/api/v1/definitions/trial/advice")
	w.Want(http.StatusForbidden, w.GetAs(coordtest.Bob, at))

	account, err := w.operator.Account(t.Context(), "alice")
	if w.must(err); account.UsedBytes != 0 {
		t.Errorf("imported jobs use %d bytes of the limit, want none", account.UsedBytes)
	}
	next := w.CreateAs(coordtest.Alice, "trial", "data", "consort:"+first+"/files/1.tab", "PHASE", "RUN")
	w.Site.Complete(next)
}

// TestImportInClusterAndBackup imports at a follower, reads at another node, and restores a backup.
func TestImportInClusterAndBackup(t *testing.T) {
	nodes := coordtest.NewCluster(t, 3, coordtest.WithTestDefinitions)
	at := func(n *coordtest.Node) *world {
		return &world{World: &coordtest.World{Node: n, T: t}, operator: n.API()}
	}
	first, _ := at(nodes[1]).importChain()
	var backup bytes.Buffer
	_, err := nodes[2].API().Backup(t.Context(), &backup)
	at(nodes[2]).must(err)

	restored := coordtest.New(t, func(c *coordinator.Config) {
		at(nodes[2]).must(coordtest.Restore(t.Context(), *c, backup.Bytes()))
	})
	for _, w := range []*world{at(nodes[2]), at(restored)} {
		w.wantText("/rest/trial/"+first+"/stdout", "hello")
		w.wantText("/rest/trial/"+first+"/results/files/2.tab", "two")
		w.WantWords(w.read("/provsap?RESPONSEFORMAT=PROV-N&ID=e2"), first)
		w.importJobs("kept", job("a1b2c3", "COMPLETED"))
	}
}

func TestLineageCrossesImportedJobs(t *testing.T) {
	w := newWorld(t)
	first, second := w.importChain()
	lineage, err := w.client(coordtest.Alice).Lineage(t.Context(), userapi.LineageQuery{ID: "e3", Depth: userapi.AllDepth})
	w.must(err)
	isUpload := func(n userapi.ProvNode) bool { return n.File != nil && n.File.SHA256 == auth.HashToken("stars") }
	if !slices.ContainsFunc(lineage.Nodes, isUpload) {
		t.Errorf("the lineage of the last result does not reach the upload: %+v", lineage)
	}
	const query = "/provsap?DEPTH=ALL&RESPONSEFORMAT=PROV-N&ID="
	w.WantWords(w.read(query+"d4e5f6"), `fed:formerId="a1b2c3"`, `fed:formerId="e0"`, `fed:formerId="e2"`, "used(")
	w.WantWords(w.read(query+"e0&DIRECTION=FORTH"), first, second)
	for _, id := range []string{"a1b2c3", "e0", "e2"} {
		a := w.Want(http.StatusNotFound, w.GetAs(coordtest.Bob, query+id))
		if strings.Contains(a.Text(), first) {
			t.Errorf("the refusal names the job: %s", a.Text())
		}
	}

	// Only the first job is public, and only at its former addresses.
	guest := auth.Principal{Anonymous: true, AtFormerAddress: true}
	if _, err := w.Provenance.Verify(t.Context(), guest, "a1b2c3"); err != nil {
		t.Errorf("a guest cannot read the public job: %v", err)
	}
	if _, err := w.Provenance.Verify(t.Context(), guest, "d4e5f6"); !errors.Is(err, provenance.ErrNotFound) {
		t.Errorf("a guest reads the private job: %v, want not found", err)
	}
}

func TestImportedResultsAreNotReused(t *testing.T) {
	w := newWorld(t)
	old := job("a1", "COMPLETED")
	old.Results = []userapi.ImportedFile{w.file("answer", "answer.txt", "", "old")}
	w.importJobs("added", old)
	w.WantPhase(w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN", "REUSE", "true"), "QUEUED")
}

func TestRepeatedImport(t *testing.T) {
	w := newWorld(t)
	all := []userapi.ImportedJob{
		job("done", "COMPLETED"), job("stuck", "ERROR"), job("draft", "PENDING"), job("changed", "PENDING"),
		job("deleted", "PENDING"),
	}
	all[1].Unended, all[1].Message = true, "had not ended"
	first := w.importJobs("added added added added added", all...)
	w.importJobs("kept kept kept kept kept", all...)
	w.wantText("/rest/trial/"+first[1].ID+"/phase", "ERROR")
	w.WantWords(w.read("/rest/trial/"+first[1].ID+"/error"), "had not ended")

	w.PostAs(coordtest.Alice, "/rest/trial/"+first[3].ID+"/parameters", http.StatusSeeOther, "number", "2")
	w.must(w.operator.DeleteJobs(t.Context(), []string{first[4].ID}))
	checked, err := w.operator.CheckImport(t.Context(), source, []string{"done", "stuck", "draft", "changed", "deleted", "x"})
	w.must(err)
	w.wantOutcomes("kept replaced replaced kept deleted added", checked)

	for i := range all {
		all[i] = job(all[i].FormerID, "COMPLETED")
		all[i].Created = created.Add(time.Hour) // as with another time zone
		all[i].Results = []userapi.ImportedFile{w.file("answer", "a.txt", "", "late")}
	}
	second := w.importJobs("replaced replaced replaced kept deleted", all...)
	w.wantNote(second[3], "has changed")
	for _, replaced := range first[:3] {
		w.wantText("/rest/trial/"+replaced.ID+"/results/answer", "late")
	}
	w.WantPhase(first[3].ID, "PENDING")
	if list, err := w.operator.Jobs(t.Context(), userapi.JobQuery{}); err != nil || len(list.Jobs) != 4 {
		t.Errorf("the list has %+v, %v; want 4 jobs", list, err)
	}

	other, err := w.operator.ImportJobs(t.Context(), "https://other.example.org", all[:1])
	w.must(err)
	w.wantOutcomes("refused", other)
	w.wantNote(other[0], source)
}

func TestImportedDraftRuns(t *testing.T) {
	w := newWorld(t)
	draft := job("a1", "PENDING")
	draft.Values = []userapi.ImportedValue{{Name: "number", Value: "99"}, {Name: "JOBNAME", Value: "x"}}
	draft.Inputs = []userapi.ImportedFile{w.file("data", "../in.txt", "e0", "stars")}
	outcome := w.importJobs("added", draft)[0]
	w.wantNote(outcome, "JOBNAME")

	at := "/rest/trial/" + outcome.ID
	w.WantWords(w.PostAs(coordtest.Alice, at+"/phase", http.StatusBadRequest, "PHASE", "RUN").Text(), "number")
	w.PostAs(coordtest.Alice, at+"/parameters", http.StatusSeeOther, "number", "9")
	w.PostAs(coordtest.Alice, at+"/phase", http.StatusSeeOther, "PHASE", "RUN")
	if a := w.Site.Complete(outcome.ID); len(a.Inputs) != 1 || a.Inputs[0].SHA256 != auth.HashToken("stars") {
		t.Errorf("the site got the inputs %+v, want the imported upload", a.Inputs)
	}
	if account, err := w.operator.Account(t.Context(), "alice"); err != nil || account.UsedBytes == 0 {
		t.Errorf("%+v, %v; want that a job which ran here counts for the limit", account, err)
	}
}

func TestBadJobsDoNotStopOthers(t *testing.T) {
	w := newWorld(t)
	changed := w.file("answer", "a.txt", "", "hashed")
	w.files[0].Open = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("now")), nil }
	good := w.file("answer", "a.txt", "", "good")
	result := func(name, fileName string) userapi.ImportedFile { return w.file(name, fileName, "", "good") }
	type imported = userapi.ImportedJob
	tests := map[string]func(*imported){
		"no definition":  func(j *imported) { j.Definition = "trial@9" },
		"no user":        func(j *imported) { j.Owner = "nobody" },
		"EXECUTING":      func(j *imported) { j.Phase = "EXECUTING" },
		"creation":       func(j *imported) { j.Created = time.Time{} },
		"former id":      func(j *imported) { j.FormerID = strings.Repeat("x", 2000) },
		"has changed":    func(j *imported) { j.Results = []userapi.ImportedFile{changed} },
		"name of a file": func(j *imported) { j.Results = []userapi.ImportedFile{result("answer", "..")} },
		"result answer":  func(j *imported) { j.Results = []userapi.ImportedFile{good, good} },
		"is unknown":     func(j *imported) { j.Logs = []userapi.ImportedFile{good} },
		"needs a SHA":    func(j *imported) { j.Inputs = []userapi.ImportedFile{{Name: "data"}} },
		"were not uploaded": func(j *imported) {
			j.Inputs = slices.Repeat([]userapi.ImportedFile{{Name: "data", FormerID: "e"}}, 101)
		},
		"too large": func(j *imported) {
			j.Inputs = []userapi.ImportedFile{{Name: "data", SHA256: good.SHA256, URL: strings.Repeat("x", 70_000)}}
		},
	}
	var jobs []imported
	var words []string
	for word, spoil := range tests {
		bad := job("bad "+word, "COMPLETED")
		spoil(&bad)
		jobs, words = append(jobs, bad, job(word, "COMPLETED")), append(words, word)
	}
	outcomes := w.importJobs(strings.Repeat("refused added ", len(tests)), jobs...)
	for i, word := range words {
		w.wantNote(outcomes[2*i], word)
	}

	orphan := job("orphan", "COMPLETED")
	orphan.Inputs = []userapi.ImportedFile{{Name: "data", FormerID: "lost"}}
	orphan.Values = []userapi.ImportedValue{{Name: "text", Value: strings.Repeat("long", 30_000)}}
	orphan.Results = []userapi.ImportedFile{result("old.txt", "old.txt"), result("undeclared", "u.txt")}
	outcome := w.importJobs("added", orphan)[0]
	w.wantText("/rest/trial/"+outcome.ID+"/results/other_results/old.txt", "good")
	w.wantText("/rest/trial/"+outcome.ID+"/results/undeclared", "good")
	w.read("/jobs/" + outcome.ID)
	w.read("/api/v1/jobs/" + outcome.ID + "/provenance?format=rocrate")
	w.wantNote(outcome, "left out", "lost")
	w.wantText("/rest/trial/"+outcome.ID+"/parameters/text", orphan.Values[0].Value)
}

func TestJobsWithManyFiles(t *testing.T) {
	w := newWorld(t)
	large, user := job("large", "COMPLETED"), job("user", "ABORTED")
	for i := range 2500 {
		large.Results = append(large.Results, w.file("files", fmt.Sprint(i, ".tab"), fmt.Sprint("e", i), fmt.Sprint(i%7)))
	}
	user.Inputs = []userapi.ImportedFile{{Name: "data", FormerID: "e1000"}}
	jobs := []userapi.ImportedJob{large, user}
	for i := range 10 { // together, they write more keys than one command may
		jobs = append(jobs, job(fmt.Sprint("medium", i), "COMPLETED"))
		for n := range 100 {
			jobs[2+i].Results = append(jobs[2+i].Results, w.file("files", fmt.Sprint(n), fmt.Sprint(i, "-", n), fmt.Sprint(n)))
		}
	}
	outcomes := w.importJobs(strings.Repeat("added ", len(jobs)), jobs...)
	w.wantText("/rest/trial/"+outcomes[0].ID+"/results/files/999.tab", "5")
	w.wantText("/rest/trial/"+outcomes[1].ID+"/parameters/data", "6")
	if report, err := w.operator.Verify(t.Context(), outcomes[0].ID); err != nil || !report.OK {
		t.Errorf("verify: %+v, %v; want no fault", report, err)
	}
}

func TestJobWithManyInputs(t *testing.T) {
	w := newWorld(t)
	many := job("many", "COMPLETED")
	for i := range 150 {
		many.Inputs = append(many.Inputs, w.file("data", "in.txt", fmt.Sprint("e", i), fmt.Sprint("text ", i, ".")))
	}
	many.Inputs = append(many.Inputs, userapi.ImportedFile{Name: "extra", URL: "https://example.org/x"})
	outcome := w.importJobs("added", many)[0]
	w.wantNote(outcome, "the last 52 files", "other_inputs")
	at := "/rest/trial/" + outcome.ID
	w.wantText(at+"/parameters/data.98", "text 97.")
	w.WantWords(w.read(at+"/parameters/other_inputs"), "data.99/in.txt", "text 98.", "text 149.")
	w.WantWords(w.read(at), "https://example.org/x")
	w.read("/jobs/" + outcome.ID)
	w.WantWords(w.read("/api/v1/jobs/"+outcome.ID+"/provenance?format=json"), "other_inputs")
	w.read("/api/v1/jobs/" + outcome.ID + "/provenance?format=rocrate")
	if report, err := w.operator.Verify(t.Context(), outcome.ID); err != nil || !report.OK {
		t.Errorf("verify: %+v, %v; want no fault", report, err)
	}
}

func TestCutMessageSaysSo(t *testing.T) {
	w := newWorld(t)
	for _, j := range []userapi.ImportedJob{job("failed", "ERROR"), job("aborted", "ABORTED")} {
		j.Message = strings.Repeat("é", 2500)
		outcome := w.importJobs("added", j)[0]
		w.wantNote(outcome, "of the job's message")
		w.WantWords(w.read("/api/v1/jobs/"+outcome.ID), "é… (cut by the import; the whole message had 5000 bytes)")
	}
}

func TestFilesAreSentOnce(t *testing.T) {
	w := newWorld(t)
	w.importChain()
	w.file("data", "a", "", "stars")
	w.files[0].Open = func() (io.ReadCloser, error) {
		t.Error("a file that the server has is read again")
		return nil, io.EOF
	}
	w.must(w.operator.ImportFiles(t.Context(), w.files))
}

// TestWithdrawnVersions: earlier versions can be published after the current one, and old jobs can name them.
func TestWithdrawnVersions(t *testing.T) {
	w := newWorld(t)
	for _, version := range []string{"0.1", "1", "0.2"} {
		bundle, err := definition.FromFiles(map[string][]byte{"definition.toml": fmt.Appendf(nil, `format = 2
name = "old"
title = "Old"
version = %q
run.command = ["/bin/true"]
output = [{ name = "answer", main = true, file = "answer.txt" }]`, version)})
		w.must(err)
		_, err = w.operator.Publish(t.Context(), bundle, false)
		if w.must(err); version != "1" {
			status := userapi.DefinitionStatus{Status: "withdrawn", Reason: "an earlier version"}
			w.must(w.operator.SetDefinitionStatus(t.Context(), "old@"+version, status))
		}
	}
	done, archived := job("a1", "COMPLETED"), job("a2", "ARCHIVED")
	done.Definition, archived.Definition = "old@0.1", "old@0.2"
	outcomes := w.importJobs("added added", done, archived)
	w.WantPhase(outcomes[1].ID, "ARCHIVED")
	w.read("/jobs/" + outcomes[1].ID)
	w.read("/api/v1/jobs/" + outcomes[1].ID + "/provenance")
	old, fresh := w.View(outcomes[0].ID), w.View(w.CreateAs(coordtest.Alice, "old"))
	if old.DefinitionVersion != "0.1" || fresh.DefinitionVersion != "1" {
		t.Errorf("the versions of the old and a new job are %s and %s, want 0.1 and 1", old.DefinitionVersion,
			fresh.DefinitionVersion)
	}
}

func TestOnlyOperatorsImport(t *testing.T) {
	w := newWorld(t)
	for _, path := range []string{"jobs", "jobs/check", "files", "files/check", "users", "applications"} {
		for token, status := range map[string]int{"": 401, coordtest.Alice: 403, coordtest.Operator: 400} {
			w.Want(status, w.Do(coordtest.Request{
				Method: http.MethodPost, Path: "/api/v1/imports/" + path, Token: token, Body: strings.NewReader("nonsense"),
			}))
		}
	}
}
