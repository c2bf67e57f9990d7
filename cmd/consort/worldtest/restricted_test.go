package worldtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"consort/agent"
	"consort/agent/batch/slurm/slurmtest"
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
		u.wantAnswer(content+u.iriOfCompleted(job)+"\n", job)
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

// nestedCode prints the files of a directory. The image of make-image.sh has only a shell and cat.
const nestedCode = `format = 2
name = %q
version = "1"
title = "Reads a directory"
software = [{ name = "sky" }]
resources.memory = "256 MiB"
input = [{ name = "store" }]
output = [{ name = "answer", main = true, file = "answer.txt" }]
run.command = ["sh", "-c", "exec >answer.txt; cat store/open store/hess/events; echo $SKY_FROM $CONSORT_JOB_IRI"]
`

func TestRestrictedDirectoryInSlurm(t *testing.T) {
	testenv.Soak(t)
	t.Parallel()
	testenv.Need(t, "bwrap")
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true})
	u := newSite(t, agent.EnrolConfig{Work: filepath.Join(cluster.Dir, "work"), Batch: slurmBatch(cluster)}).userIn(t)
	u.checkNestedDirectory(t.TempDir(), policy.Software{Environment: map[string]string{"SKY_FROM": "site"}}, "site")
}

func TestRestrictedDirectoryInContainer(t *testing.T) {
	testenv.Soak(t)
	t.Parallel()
	testenv.Need(t, "bwrap", "ch-run", "umoci", "busybox")
	if os.Getuid() == 0 {
		testenv.Skip(t, "needs an ordinary account: in the sandbox, root cannot create the namespace of a container")
	}
	u, images := newInProcess(t).userIn(t), t.TempDir()
	digest, err := exec.Command("sh", "testdata/make-image.sh", images).Output()
	u.noError(err)
	dir, err := os.MkdirTemp("/var/tmp", "archive") // the container has its own /tmp
	u.noError(err)
	defer os.RemoveAll(dir)
	u.noError(os.Mkdir(images+"/sky/rootfs/consort", 0o755))
	u.noError(os.MkdirAll(images+"/sky/rootfs"+dir, 0o755))

	sky := policy.Software{Container: policy.Charliecloud, From: images + "/sky", Image: strings.TrimSpace(string(digest))}
	u.checkNestedDirectory(dir, sky, "image")
}

// checkNestedDirectory gives an open directory with a restricted one in it to two codes. The software sets SKY_FROM.
func (u *user) checkNestedDirectory(dir string, sky policy.Software, from string) {
	u.noError(os.CopyFS(dir, fstest.MapFS{"open": {Data: []byte("open\n")}, "hess/events": {Data: []byte("events\n")}}))
	p := &policy.Policy{Format: policy.Format, Software: map[string]policy.Software{"sky": sky}, Data: []policy.Data{
		{URL: "https://archive.example/", Path: dir},
		{URL: "https://archive.example/hess/", Path: dir + "/hess", Definitions: []string{"spectrum"}},
	}}
	reads := map[string]string{"spectrum": "open\nevents\n", "detect": "open\n"}
	for name := range reads {
		u.publishFrom(fstest.MapFS{"definition.toml": {Data: fmt.Appendf(nil, nestedCode, name)}}, ".")
		p.Allow = append(p.Allow, policy.Rule{Definition: name, Versions: []string{policy.AnyVersion}})
	}
	writePolicy(u, filepath.Join(u.dir, "agent", "policy.toml"), p)

	for name, want := range reads {
		job := u.run(name, "store", "https://archive.example/")
		u.wantAnswer(want+from+" "+u.iriOfCompleted(job)+"\n", job)
	}
}

// iriOfCompleted waits for a job, and returns the IRI that it has in its provenance.
func (u *user) iriOfCompleted(job userapi.Ref) string {
	u.Helper()
	u.wait(job, uws.Completed)
	iri, err := u.readProvenance(job).IRI(prov.JobID(job.ID))
	u.noError(err)
	return iri
}
