package receive_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/userapi"
)

func TestOutputsAreOlderThanEditsDuringJob(t *testing.T) {
	p := newProject(t, "printf 1 >main.c; printf 1 >notes; printf 0 >model")
	origin := p.submit(ownscript.Command{})
	edited := origin.Started.Add(time.Microsecond)
	for name, modified := range map[string]time.Time{"main.c": edited, "notes": time.Now()} {
		if err := os.Chtimes(filepath.Join(p.dir, name), modified, modified); err != nil {
			t.Fatal(err)
		}
	}

	job := &userapi.Job{Attempts: []userapi.Attempt{{CollectsAll: true}}}
	job.ID, job.Phase = "j1", "COMPLETED"
	outputs := map[string]string{"main.o": "new", "model": "0"}
	if _, err := deliverStored(p.Context(), origin, job, outputs); err != nil {
		t.Fatal(err)
	}
	for name := range outputs {
		info, err := os.Stat(filepath.Join(p.dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if !info.ModTime().Before(edited) {
			t.Errorf("%s has the time %v, want one before the first edit at %v", name, info.ModTime(), edited)
		}
	}
}
