package project

import (
	"slices"
	"strings"
	"testing"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace/workspacetest"
	"consort/agent/partrecord"
	"consort/shared/definition"
	"consort/shared/script"
)

func newCopy(j *job.Job) *Copy { return New(&inputs.Stager{Job: j}, workspacetest.Saved{}) }

func TestOnlyWrittenFilesAreCollected(t *testing.T) {
	j := jobtest.New(t)
	b := workspacetest.Script(t, j, "cat ../data >copy; printf new >../edited; rm ../old; printf up >../../up", `script.directory = "src"`,
		"data", "rows", "edited", "old", "old", "gone", "src/unread", "text")
	e := workspacetest.Run(t, workspacetest.Prepare(t, newCopy(j), b))

	restarted := newCopy(j)
	written, err := restarted.Written(t.Context(), b, &e.OnDisk)
	if err != nil || len(written) != 3 {
		t.Errorf("a user who watches sees %+v (%v), want the three written files", written, err)
	}
	for range 2 { // the step can be repeated
		workspacetest.WantOutputs(t, restarted, b, e, script.AbovePath(1, "up"), "up", "edited", "new", "src/copy", "rows")
	}
	if notes := jobtest.Notes(j); e.Removed == nil || !strings.Contains(notes, `"../old"`) {
		t.Errorf("got the notes %q and the bitmap %v, want the removed file in both", notes, e.Removed)
	}

	given, _ := inputs.FolderOf(j, b)
	index := given.Index("src")
	reads, _ := index.Reads(e.Reads)
	if len(reads) != len(index) || reads[slices.Index(index, "data")] < script.MaybeRead {
		t.Errorf("got the reads %v of %q, want data among them", reads, index)
	}
}

// nextAttempt returns the job's attempt after j.
func nextAttempt(j *job.Job) *job.Job {
	next := *j
	next.Lease.Epoch++
	next.Dir = jobdir.Of(j.WorkFolder, next.Ref())
	return &next
}

func TestInterruptedScriptFindsItsFiles(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	for site, want := range map[string]string{"meudon": "x", "tycho.ada": "xx"} {
		j := jobtest.New(t)
		j.Site = site
		b := workspacetest.Script(t, j, "printf x >>log", "", "data", "rows")
		first := workspacetest.Run(t, workspacetest.Prepare(t, newCopy(j), b))
		c := New(&inputs.Stager{Job: nextAttempt(j)}, workspacetest.Saved{j.Ref(): first.Prepared})
		workspacetest.WantOutputs(t, c, b, workspacetest.Run(t, workspacetest.Prepare(t, c, b)), "log", want)
	}
}

func TestPartContinuesWithItsFiles(t *testing.T) {
	j := jobtest.New(t)
	j.Parts = partrecord.Store(t.TempDir())
	b := workspacetest.Script(t, j, "printf x >>state; rm once 2>/dev/null || printf again >second",
		`checkpoint = { files = ["state"], signal = "INT", parts = 2 }`, "once", "text")
	stop := job.Failure{Class: definition.ClassStopped, HasCheckpoint: true}

	c := newCopy(j)
	e := workspacetest.Run(t, workspacetest.Prepare(t, c, b))
	files, err := c.CollectPart(t.Context(), b, e)
	if err != nil || len(files) != 1 {
		t.Fatalf("got the checkpoint %+v (%v), want one file", files, err)
	}
	files[0].SHA256 = workspacetest.Cache(t, j, "", "x").SHA256
	if end, err := c.PartStored(t.Context(), b, e, stop, files); err != nil || end.Class != definition.ClassStopped {
		t.Fatalf("the first part ends with %+v (%v), want it to be continued", end, err)
	}

	next := nextAttempt(j)
	next.Lease.Continues = 1
	c = newCopy(next)
	e = workspacetest.Run(t, workspacetest.Prepare(t, c, b))
	workspacetest.WantOutputs(t, c, b, e, "second", "again", "state", "xx")
	files[0].SHA256 = workspacetest.Cache(t, j, "", "xx").SHA256
	if end, err := c.PartStored(t.Context(), b, e, stop, files); err != nil || end.Class != definition.ClassRunLimit {
		t.Errorf("the last part ends with %+v (%v), want the run limit", end, err)
	}
}
