package jobstest

import (
	"bytes"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/definitions"
)

// TestSecrets: the values of a secret parameter are on no disk, and only the site that runs the job gets them.
func TestSecrets(t *testing.T) {
	const secret = "correct-horse-battery"
	dir := t.TempDir()
	w := newWorld(t, func(c *coordinator.Config) { c.Dir = dir })
	job := w.CreateAs("", "trial", "password", "never used by a job", "text", "seen")
	w.PostAs("", job+"/parameters", 303, "password", secret)
	w.PostAs("", job+"/phase", 303, "PHASE", "RUN")
	a := w.TakeLeaseOf(job)
	for _, p := range a.Parameters {
		if p.Name == "password" && (!p.Secret || len(p.Values) > 0) {
			t.Errorf("in the lease: %+v", p)
		}
	}
	if got, status := a.Secrets(); status != 200 || len(got) != 1 || len(got["password"]) != 1 ||
		got["password"][0] != secret {
		t.Fatalf("%d %v", status, got)
	}
	other := *a
	other.Site = w.AddSite("meudon")
	if got, status := other.Secrets(); status != http.StatusConflict || len(got) != 0 {
		t.Errorf("another site: %d %v", status, got)
	}
	for _, p := range []string{job, job + "/parameters", job + "/parameters/password", job + "/provjson", job + "/provn", "/api/v1/jobs/" + path.Base(job)} {
		if text := w.Get(p).Text(); strings.Contains(text, secret) {
			t.Errorf("%s: %s", p, text)
		}
	}
	for _, text := range []string{secret, "never used"} {
		if found := search(t, dir, text); len(found) > 0 {
			t.Errorf("%q is in %v", text, found)
		}
	}
	if found := search(t, dir, "seen"); len(found) == 0 {
		t.Error("the search finds nothing at all")
	}
	w.PostAs("", job+"/phase", 303, "PHASE", "ABORT")
	if got, status := a.Secrets(); status != http.StatusConflict || len(got) != 0 {
		t.Errorf("after the end: %d %v", status, got)
	}
}

// search returns the files below dir that contain a text.
func search(t *testing.T, dir, text string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(p string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(p)
		if bytes.Contains(data, []byte(text)) {
			found = append(found, p)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// TestRequiredSecret: a draft with a required secret can run.
func TestRequiredSecret(t *testing.T) {
	w := newWorld(t, withSealed)
	job := w.CreateAs("", "sealed")
	w.WantWords(w.PostAs("", job+"/phase", 403, "PHASE", "RUN").Text(), "key")
	w.PostAs("", job+"/parameters", 303, "key", "7")
	w.PostAs("", job+"/phase", 303, "PHASE", "RUN")
	if got, _ := w.TakeLeaseOf(job).Secrets(); len(got["key"]) != 1 || got["key"][0] != "7" {
		t.Errorf("%v", got)
	}
	names := 0
	for _, p := range w.View(job).Parameters {
		if p.Name == "key" && p.Secret && !p.Default {
			names++
		}
	}
	if names != 1 {
		t.Errorf("%+v", w.View(job).Parameters)
	}
}

// withSealed publishes a definition with a required secret.
func withSealed(c *coordinator.Config) {
	c.Definitions = append(
		c.Definitions,
		definitions.Folder{Name: "sealed", FS: fstest.MapFS{"definition.toml": &fstest.MapFile{Data: []byte(`format = 1
name = "sealed"
version = "1"
title = "Sealed"
[[parameter]]
name = "key"
type = "int"
secret = true
[run]
command = ["/bin/true"]
[[output]]
name = "answer"
main = true
file = "answer.txt"
`)}}},
	)
}
