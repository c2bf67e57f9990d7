package coordinator_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/userkey"
)

const inPlaceDefinition = `format = 2
name = "job"
version = "1"
title = "job.sh"
files = ["folder.list"]
duration = { default = "366d", max = "366d" }
resources.tasks = { default = 5000, max = 5000 }
parameter = [{ name = "task", type = "string", required = false }]
output = [{ name = "files", file = "**", main = true, multiplicity = "*" }]
retry = { max = 0, on = [] }
run = { command = ["/bin/sh", "job.sh"], environment = { SLURM_ARRAY_JOB_ID = "1" } }

[script]
key = %q
line = "job.sh"
batch.job_name = "job.sh"

[script.site]
name = "den.alice"
as_written = true
slurm.header = ["#SBATCH -n 5000 -O %s"]
in_place = { directory = "/data", store = "store", number = "1", round = %d }
`

// useOwnSlurm replaces the site of the world by a small personal site.
func (w *chainWorld) useOwnSlurm() {
	w.Site = w.AddSiteAs(coordtest.Alice, userapi.AddSite{Name: "den", Personal: true})
	w.Site.ChangePoll = func(r *siteapi.PollRequest) {
		r.Total.Cores = 16
		r.Free.Cores = 16
		r.Accepts = []siteapi.AcceptRule{{Definition: siteapi.Scripts}}
		r.Capabilities.Features = append(r.Capabilities.Features, siteapi.FeatureSite("den.alice"))
	}
}

// storeInPlace stores a script with signatures for a single job and for the tasks 1 and 2.
func (w *chainWorld) storeInPlace(round int, options ...string) (ref, version string) {
	key, err := userkey.Open(filepath.Join(w.T.TempDir(), "key"))
	w.must(err)
	bundle, err := definition.FromFiles(map[string][]byte{
		definition.MainFile:   fmt.Appendf(nil, inPlaceDefinition, key.Public(), strings.Join(options, " "), round),
		definition.FolderFile: {},
	})
	w.must(err)
	stored, err := w.alice().UploadScript(w.T.Context(), bundle)
	w.must(err)

	server, err := w.alice().Version(w.T.Context())
	w.must(err)
	var signed []userapi.SignedRequest
	task := func(n string) []siteapi.Parameter { return []siteapi.Parameter{{Name: "task", Values: []string{n}}} }
	for _, values := range [][]siteapi.Parameter{nil, task("1"), task("2")} {
		request := script.Request(bundle.Definition, values, nil)
		signature := key.Sign(userkey.OfRequest(server.ClusterID, "alice", bundle.Digest, request))
		signed = append(signed, userapi.SignedRequest{SHA256: request, Signature: signature})
	}
	ref = stored.Name + "@" + stored.Version
	w.must(w.alice().SignScript(w.T.Context(), ref, signed))
	return ref, stored.Version
}

func TestSlurmAloneLimitsItsJob(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newChainWorld(t, func(c *coordinator.Config) { c.SilenceLimits.Silence = time.Minute })
		w.useOwnSlurm()
		ref, _ := w.storeInPlace(0)
		job := w.submit(ref, "EXECUTIONDURATION", "60")
		a := w.lease(job)
		a.Report("running")

		requeued := siteapi.AttemptInfo{Job: job, Epoch: a.Epoch, RunSeconds: 100_000}
		w.Site.Poll(1, 0, requeued)
		w.WantPhase(job, "EXECUTING")
		time.Sleep(20 * time.Minute)
		w.WantPhase(job, "EXECUTING")

		w.WantWords(w.refused(http.StatusBadRequest, "strict", "data", "consort:"+job+"/files"), "runs in place", "--after")
		w.fail(job)
		w.WantWords(w.refused(http.StatusBadRequest, ref), "starts only once")
	})
}

func TestRetryInPlaceNeedsNextRound(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.useOwnSlurm()
		ref, _ := w.storeInPlace(0)
		array := userapi.SubmitSweep{Name: "array", Definition: ref, Each: []userapi.Each{{Name: "task", Text: "1,2"}}}
		w.sweep(array)
		rows := w.rowJobs("array")
		if j := w.View(rows[0]); j.RunLimitSeconds != 0 || !j.LeftToSlurm {
			w.T.Errorf("run limit %d, left to Slurm %t; want 0 and true", j.RunLimitSeconds, j.LeftToSlurm)
		}
		w.WantWords(w.GetAs(coordtest.Alice, "/jobs/"+rows[0]).Text(), "chosen by Slurm")
		w.fail(rows[0])
		w.lease(rows[1]).Report("submitted")

		const advice = "consort sweep retry array"
		_, err := w.alice().RetrySweep(w.T.Context(), "array", userapi.RetrySweep{})
		w.WantWords(fmt.Sprint(err), advice)
		_, err = w.alice().SubmitSweep(w.T.Context(), array)
		w.WantWords(fmt.Sprint(err), advice)
		w.WantWords(w.GetAs(coordtest.Alice, "/sweeps/array").Text(), "only be restarted with your signing key")
		w.wantSame("jobs after the refusals", w.rowJobs("array"), rows...)

		_, version := w.storeInPlace(1)
		_, err = w.alice().RetrySweep(w.T.Context(), "array", userapi.RetrySweep{Version: version})
		w.must(err)
		again := w.successor(rows[0])
		w.lease(again)
		w.wantSame("version", []string{w.View(again).DefinitionVersion}, version)
		w.wantSame("jobs after the retry", w.rowJobs("array"), again, rows[1])
	})
}
