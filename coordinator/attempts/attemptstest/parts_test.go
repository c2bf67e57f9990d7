package attemptstest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// withSaver adds the definition saver, which has checkpoints.
func withSaver(c *coordinator.Config) {
	const saver = `format = 2
name = "saver"
version = "1"
title = "Saver"
run.command = ["/bin/true"]
output = [{ name = "answer", main = true, file = "answer.txt" }]
checkpoint = { files = ["state"], signal = "USR1" }
`
	files := fstest.MapFS{"saver/definition.toml": {Data: []byte(saver)}}
	c.Definitions = append(c.Definitions, definitions.Folder{Name: "savers", FS: files})
}

// stopWithFolders ends a part with a checkpoint whose list has about 1 MB, and 6 MB in JSON.
func stopWithFolders(t *testing.T, a *coordtest.Attempt) {
	t.Helper()
	var folders []siteapi.ManifestFile
	for i := range definition.MaxCheckpointFiles {
		path := fmt.Sprintf("state/%04d/%s", i, strings.Repeat(strings.Repeat("<", 240)+"/", 4))
		folders = append(folders, siteapi.ManifestFile{Output: definition.CheckpointOutput, Path: path})
	}
	parts := slices.Collect(slices.Chunk(folders, 50))
	for i, part := range parts {
		if _, e := a.Site.Call(a.Path()+"/manifest", siteapi.ManifestPart{Part: i, Files: part}, nil); e != nil {
			t.Fatal(e.Message)
		}
	}
	stop := siteapi.FailRequest{Class: definition.ClassStopped, Parts: len(parts), Hash: siteapi.ManifestHash(parts)}
	if _, e := a.Site.Call(a.Path()+"/fail", stop, nil); e != nil {
		t.Fatal(e.Message)
	}
}

// TestPageNamesRunningPart: the time in the head of the page is not that of the whole job.
func TestPageNamesRunningPart(t *testing.T) {
	testenv.Slow(t)
	node := coordtest.NewCluster(t, 1, withSaver)[0]
	site := node.AddSite("paris")
	node.Create("saver", "PHASE", "RUN")
	stopWithFolders(t, site.TakeLease())
	second := site.TakeLease()
	second.Report("running")
	page := coordtest.NewBrowser(t, node).Open(http.StatusOK, "/jobs/"+second.Job)
	if !strings.Contains(page, "part 2 running for") {
		t.Errorf("the page does not name the running part:\n%s", page)
	}
}

// TestManyCheckpointsAtOnce: after a downtime, all jobs continue together. Their leases are too large for one message
// between nodes.
func TestManyCheckpointsAtOnce(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, continueManyCheckpoints) // in real time, a busy machine would cause elections
}

func continueManyCheckpoints(t *testing.T) {
	const jobs = 3
	nodes := coordtest.NewCluster(t, 2, coordtest.InMemory, withSaver)
	site := nodes[0].AddSite("paris")
	var first []*coordtest.Attempt
	for range jobs {
		nodes[0].Create("saver", "PHASE", "RUN")
		first = append(first, site.TakeLease())
	}
	for _, a := range first {
		stopWithFolders(t, a)
	}

	site.UseNode(nodes[1])
	var has []siteapi.AttemptInfo
	testenv.WaitFor(t, "the site has all leases", func() bool {
		for _, l := range site.Poll(jobs-len(has), 2, has...).Leases {
			site.Confirm(siteapi.AttemptRef{Job: l.Job, Epoch: l.Epoch})
			has = append(has, siteapi.AttemptInfo{Job: l.Job, Epoch: l.Epoch})
			if len(l.Checkpoint) != definition.MaxCheckpointFiles {
				t.Errorf("attempt %d has a checkpoint of %d files, want all", l.Epoch, len(l.Checkpoint))
			}
		}
		return len(has) == jobs
	})
}
