package nodestest

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/userkey"
)

const readingScript = `format = 2
name = "fit"
version = "1"
title = "fit.sh"
files = ["folder.list"]
output = [{ name = "answer", file = "out", main = true }]
run.command = ["/bin/sh", "fit.sh"]
script = { key = %q, line = "fit.sh" }
`

// runReadingScript completes a script that has read fit.sh, and has not read notes.md on its node.
func runReadingScript(w *coordtest.World) (job string) {
	ctx := w.T.Context()
	w.Site = w.AddSite("paris")
	key := noError(userkey.Open(filepath.Join(w.T.TempDir(), "key")))
	w.Site.ChangePoll = func(r *siteapi.PollRequest) {
		r.Accepts = []siteapi.AcceptRule{{Definition: siteapi.Scripts}}
	}

	list := fmt.Sprintf("%s 0 644 fit.sh\n%[1]s 0 644 notes.md\n", filelist.Hash(nil))
	bundle := noError(definition.FromFiles(map[string][]byte{
		definition.MainFile: fmt.Appendf(nil, readingScript, key.Public()), definition.FolderFile: []byte(list),
	}))
	alice := noError(userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Alice, HTTPClient: w.Client}))
	stored := noError(alice.UploadScript(ctx, bundle))
	ref := stored.Name + "@" + stored.Version

	request := script.Request(bundle.Definition, nil, nil)
	signature := key.Sign(userkey.OfRequest(noError(alice.Version(ctx)).ClusterID, "alice", bundle.Digest, request))
	if err := alice.SignScript(ctx, ref, []userapi.SignedRequest{{SHA256: request, Signature: signature}}); err != nil {
		w.T.Fatal(err)
	}

	sources := noError(alice.StoreSources(ctx, ref, userapi.ScriptSources{}))
	job = w.CreateAs(coordtest.Alice, ref, userapi.SourcesField, sources.ID, "PHASE", "RUN")
	files := &siteapi.AttemptFiles{Reads: script.Reads{script.Read, script.NotRead}.Encode(), OnlyNode: true}
	w.TakeLeaseOf(job).Commit(siteapi.Facts{Files: files}, coordtest.MainOutput("x"))
	return job
}

// TestReadsOfOneNode: a file counts as unread only together with the mark that says where.
func TestReadsOfOneNode(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := &coordtest.World{T: t, Node: startWith(t, coordtest.NewConfig(t, simulated))}
		url := runReadingScript(w)
		job := coordtest.JobID(url)
		check := func(path, text string, want bool) {
			answer := w.Want(http.StatusOK, w.GetAs(coordtest.Alice, path)).Text()
			if strings.Contains(answer, text) != want {
				t.Errorf("want %q in %s: %t, but got\n%s", text, path, want, answer)
			}
		}

		check("/api/v1/jobs/"+job, `"onlyNode"`, true)
		check("/jobs/"+job, "not read on the job", true)
		study := "/api/v1/provenance/study/jobs?id=" + job
		check(study, `"onlyNode":true`, true)
		check(study, "not observed", false)
		check(study, `"path":"notes.md"`, false)
		check("/api/v1/provenance/verify/"+job, `"ok":false`, false)
		check(url+"/provjson", "not read on the job", true)
		check(url+"/provjson", "not observed", false)
	})
}
