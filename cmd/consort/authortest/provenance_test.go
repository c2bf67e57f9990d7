package authortest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
)

func TestResultsWithProvenance(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	complete := func(token string, out coordtest.Output, pairs ...string) string {
		url := w.CreateAs(token, "trial", append(pairs, "PHASE", "RUN")...)
		w.Site.Complete(url, out)
		return coordtest.JobID(url)
	}
	result := coordtest.MainOutput("second")
	source := complete(coordtest.Alice, coordtest.MainOutput("first"), "text", "upstream value")
	job := complete(coordtest.Alice, result, "data", "consort:"+source+"/answer")
	get := func(u user, job, dir string, more ...string) string {
		t.Helper()
		path := filepath.Join(dir, job+".prov.json")
		u.want(0, path, "job results get --provenance "+job+" -d", append([]string{dir}, more...)...)
		document, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		decode[map[string]any](t, string(document))
		return string(document)
	}

	dir := t.TempDir()
	document := get(w.alice, job, dir)
	w.WantWords(document, result.SHA256(), source, "upstream value")
	get(w.alice, job, dir) // the file is there already

	mine := write(t, filepath.Join(dir, job+".prov.json"), "my notes")
	w.alice.want(1, "already exists", "job results get --provenance "+job+" -d", dir)
	wantFile(t, "my notes", mine)
	if got := get(w.alice, job, dir, "--replace"); got != document {
		t.Errorf("after --replace the file has %q, want the provenance", got)
	}

	w.alice.ok("job share --user bob", job)
	if shared := get(w.bob, job, t.TempDir()); !strings.Contains(shared, result.SHA256()) || strings.Contains(shared, "upstream value") {
		t.Errorf("a reader of the last job gets %s, want its result, and no value of the job before", shared)
	}
	guest := w.bob
	guest.token = ""
	w.WantWords(get(guest, complete("", result), t.TempDir()), result.SHA256())
}
