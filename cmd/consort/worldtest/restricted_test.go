package worldtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"consort/agent/policy"
	"consort/shared/prov"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// storeCode reads a file in a directory, and reports it with the IRI of its job.
const storeCode = `format = 2
name = %q
version = "1"
title = "Reads a data store"
input = [{ name = "store", from = ["id", "url"], url = "https://archive.example/hess/{ID}/" }]
output = [{ name = "answer", main = true, file = "answer.txt" }]
run.command = ["sh", "-c", "cat store/events >answer.txt; printenv CONSORT_JOB_IRI >>answer.txt"]
`

// TestRestrictedDirectory follows a directory that a site gives only to one code, from the choice of the site to the
// provenance. The ways around the restriction are in the tests of package agent.
func TestRestrictedDirectory(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "bwrap")
	u, dir := newInProcess(t).userIn(t), t.TempDir()
	u.noError(os.Mkdir(filepath.Join(dir, "dr1"), 0o700))
	writeFile(t, filepath.Join(dir, "dr1", "events"), "first\n")

	const address = "https://archive.example/hess/dr1/"
	p := &policy.Policy{
		Format: policy.Format,
		Data:   []policy.Data{{URL: "https://archive.example/hess/", Path: dir, Definitions: []string{"spectrum"}}},
	}
	for _, name := range []string{"spectrum", "detect"} {
		u.publishFrom(fstest.MapFS{"definition.toml": {Data: fmt.Appendf(nil, storeCode, name)}}, ".")
		p.Allow = append(p.Allow, policy.Rule{Definition: name, Versions: []string{policy.AnyVersion}})
	}
	writePolicy(t, filepath.Join(u.dir, "agent", "policy.toml"), p)

	run := func(store, content string) userapi.Ref {
		job := u.run("spectrum", "store", store, "REUSE", "true")
		u.wait(job, uws.Completed)
		iri, err := u.readProvenance(job).IRI(prov.JobID(job.ID))
		u.noError(err)
		u.wantAnswer(content+iri+"\n", job)
		return job
	}
	first := run("dr1", "first\n")
	writeFile(t, filepath.Join(dir, "dr1", "events"), "second\n")
	second := run(address, "second\n")

	const refusal = "gives https://archive.example/hess/ only to the codes in data.definitions, and not to the code detect"
	u.wantWaiting(u.run("detect", "store", address), refusal)
	u.wantWaiting(u.run("detect", "store", "consort:"+first.ID+"/input:store"), refusal)

	for _, format := range []string{"provjson", "provxml", "provn", "provvot", "provttl", "provjsonld"} {
		u.wantParts(u.mustGet(jobPath(first, "/"+format)), address, prov.UnhashedNote)
	}
	u.wantParts(u.mustGet(jobPath(first, "/provsvg")), "directory, not hashed")
	u.wantParts(u.mustGet("/provsap?DEPTH=ALL&ID="+first.ID), address, prov.UnhashedNote)
	u.wantParts(u.mustGet("/jobs/"+first.ID), address, "a directory at the site, not hashed")
	if in := u.job(first).Inputs[0]; !in.Unhashed || in.SHA256 != "" || in.FromURL != address {
		t.Errorf("the input is %+v, want its URL without a hash", in)
	}

	report, err := u.client.Verify(u.Context(), first.ID)
	if err != nil || !report.OK || !strings.Contains(fmt.Sprint(report), "not verified: it is a directory") {
		t.Errorf("verify: got %+v, %v; want no failed check, and a remark about the directory", report, err)
	}
	diff, err := u.client.Diff(u.Context(), first.ID, second.ID)
	u.noError(err)
	for _, line := range diff.Lines {
		if line.Section == "input" && (line.Same || !line.Hidden) {
			t.Errorf("the difference has %+v, want that the input is not compared", line)
		}
	}
}
