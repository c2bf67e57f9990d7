// Package workspacetest takes a job through a workspace in tests. Its code really runs, but in no batch system.
package workspacetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userkey"
)

// Code gives a job a definition. text continues its main file, and files are its other files.
func Code(t *testing.T, j *job.Job, text string, files map[string][]byte) *definition.Bundle {
	t.Helper()
	all := map[string][]byte{definition.MainFile: []byte("format = 2\nname = 'code'\nversion = '1'\ntitle = 'Code'\n" + text)}
	maps.Copy(all, files)
	b, err := definition.FromFiles(all)
	if err != nil {
		t.Fatal(err)
	}

	j.Lease.Definition = siteapi.Definition{Name: "code", Version: "1", Digest: b.Digest}
	if b.Definition.IsPrivate() {
		j.Lease.Definition.Name = ids.ScriptName(j.Lease.Owner, "code")
	}
	for name, data := range all {
		j.Lease.Definition.Files = append(j.Lease.Definition.Files, Cache(t, j, name, string(data)))
	}
	return b
}

// Script is Code for a shell command with the files of its project, as pairs of path and content, sorted by path.
func Script(t *testing.T, j *job.Job, command, text string, files ...string) *definition.Bundle {
	t.Helper()
	key, err := userkey.Open(filepath.Join(t.TempDir(), "key"))
	if err != nil {
		t.Fatal(err)
	}
	var folder script.Folder
	for pair := range slices.Chunk(files, 2) {
		f := Cache(t, j, pair[0], pair[1])
		folder = append(folder, script.File{Entry: filelist.Entry{Path: f.Path, SHA256: f.SHA256, Size: f.Size}})
	}

	text = fmt.Sprintf(`files = ["folder.list"]
		output = [{ name = "files", main = true, file = "**", multiplicity = "*" }]
		run.command = ["sh", "-c", %q]
		script.key = %q
		%s`, command, key.Public(), text)
	return Code(t, j, text, map[string][]byte{definition.FolderFile: folder.Text()})
}

// Cache puts a file into the site's cache.
func Cache(t *testing.T, j *job.Job, path, content string) siteapi.File {
	t.Helper()
	if err := j.Cache.Put([]byte(content)); err != nil {
		t.Fatal(err)
	}
	return siteapi.File{Path: path, SHA256: filelist.Hash([]byte(content)), Size: int64(len(content))}
}

// Prepare takes a workspace through its whole preparation.
func Prepare(t *testing.T, w workspace.Workspace, b *definition.Bundle) *workspace.Ready {
	t.Helper()
	t.Cleanup(w.Close)
	site := &job.Permission{VariablesOver: maps.Clone[map[string]string]}
	r, err := w.Prepare(t.Context(), b, site)
	if err == nil {
		r.Prepared, err = w.EndPreparation(t.Context(), r)
	}
	if err != nil {
		t.Fatalf("prepare: %v", err)
	}
	return r
}

// Run runs the code. The result has only what a restarted agent would find in its journal.
func Run(t *testing.T, r *workspace.Ready) *workspace.Ended {
	t.Helper()
	jobtest.MarkStarted(t, r.Job)
	command := slices.Concat(r.Enter, r.Argv)
	code := exec.Command(command[0], command[1:]...)
	code.Dir, code.Env = r.Dir.Work(), r.Env
	output, err := code.CombinedOutput()
	if err != nil {
		t.Fatalf("the code has failed: %v\n%s", err, output)
	}
	jobtest.Write(t, r.Dir.MetaFile(jobdir.Stdout), string(output))

	e := &workspace.Ended{OnDisk: workspace.OnDisk{Job: r.Job}, End: batch.Record{Ended: true, Cause: batch.Exited}}
	e.Facts.Ended = time.Now()
	stored, err := json.Marshal(r.Prepared)
	if err := errors.Join(err, json.Unmarshal(stored, &e.Prepared)); err != nil {
		t.Fatal(err)
	}
	return e
}

// WantOutputs collects the outputs, and compares those that are files with pairs of path and content.
func WantOutputs(t *testing.T, w workspace.Workspace, b *definition.Bundle, e *workspace.Ended, want ...string) {
	t.Helper()
	w.Observe(t.Context(), e)
	found, err := w.Collect(t.Context(), b, e)
	var got []string
	for _, f := range found.Files {
		if content, err := os.ReadFile(filepath.Join(e.Work(), f.LocalPath())); err == nil {
			got = append(got, f.Path, string(content))
		}
	}
	if err != nil || found.Missing != nil || !slices.Equal(got, want) {
		t.Errorf("got the outputs %q (%v, %v), want %q", got, err, found.Missing, want)
	}
}

// Saved implements workspace.Attempts for a site whose other attempts have ended.
type Saved map[siteapi.AttemptRef]workspace.Prepared

func (s Saved) PreparedOf(ref siteapi.AttemptRef) workspace.Prepared { return s[ref] }
func (Saved) MayStillRun(siteapi.AttemptRef) bool                    { return false }
func (Saved) Waiting() iter.Seq2[string, workspace.Prepared] {
	return maps.All(map[string]workspace.Prepared{})
}
