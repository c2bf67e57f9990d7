package published

import (
	"errors"
	"strings"
	"testing"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/workspace"
	"consort/agent/attempt/workspace/workspacetest"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

const code = `files = ["run.sh", "settings.in"]
parameter = [{ name = "n", type = "int" }]
input = [{ name = "table", file = "table.txt" }]
config = [{ file = "settings", template = "settings.in" }]
output = [{ name = "sum", main = true, file = "sum.txt" }]
run.command = ["sh", "run.sh"]
`

func prepare(t *testing.T, text, script string, checkpoint ...string) (*Workspace, *workspace.Ready) {
	j := jobtest.New(t)
	b := workspacetest.Code(t, j, text, map[string][]byte{"run.sh": []byte(script), "settings.in": []byte("n={param.n};")})
	table := workspacetest.Cache(t, j, "", "rows")
	j.Lease.Inputs = []siteapi.Input{{Name: "table", SHA256: table.SHA256, Size: table.Size}}
	j.Lease.Parameters = []siteapi.Parameter{{Name: "n", Values: []string{"3"}}}
	for _, content := range checkpoint {
		state := siteapi.FileState{Mode: 0o600, ModifiedNs: j.Lease.Created.Add(-time.Minute).UnixNano()}
		j.Lease.Checkpoint = []siteapi.SavedFile{{File: workspacetest.Cache(t, j, "state", content), FileState: state}}
	}
	w := New(&inputs.Stager{Job: j})
	return w, workspacetest.Prepare(t, w, b)
}

func TestOnlyDeclaredOutputsAreCollected(t *testing.T) {
	w, r := prepare(t, code, "test settings -nt table.txt && test table.txt -nt run.sh && cat settings table.txt | tee other >sum.txt")
	e := workspacetest.Run(t, r)
	if files, err := w.Written(t.Context(), r.Bundle, &e.OnDisk); err != nil || len(files) != 1 || files[0].Path != "sum.txt" {
		t.Errorf("a user who watches sees %+v (%v), want only sum.txt", files, err)
	}
	workspacetest.WantOutputs(t, w, r.Bundle, e, "sum.txt", "n=3;rows")
	if len(r.Facts.Configs) != 1 || len(r.Facts.Transfers) != 1 {
		t.Errorf("got the facts %+v, want the configuration file and the input", r.Facts)
	}
}

func TestMissingOutputFailsTheJob(t *testing.T) {
	w, r := prepare(t, code, "true")
	e := workspacetest.Run(t, r)
	found, err := w.Collect(t.Context(), r.Bundle, e)
	if err != nil {
		t.Fatal(err)
	}
	_, err = e.RequireComplete(found, nil)
	if f, ok := errors.AsType[*job.Failure](err); !ok || f.Class != definition.ClassDefinition || !strings.Contains(f.Message, "sum") {
		t.Errorf("got %v, want a failure of the definition that names the output", err)
	}
}

// TestRestoredCheckpointIsNoProgress: a part must write a checkpoint itself.
func TestRestoredCheckpointIsNoProgress(t *testing.T) {
	for script, want := range map[string]int{"grep -qx 1 state": 0, "grep -qx 1 state && echo 2 >state": 1} {
		w, r := prepare(t, code+`checkpoint = { files = ["state"], signal = "USR1" }`, script, "1\n")
		if files, err := w.CollectPart(t.Context(), r.Bundle, workspacetest.Run(t, r)); err != nil || len(files) != want {
			t.Errorf("%s: got the checkpoint %+v (%v), want %d files", script, files, err, want)
		}
	}
}
