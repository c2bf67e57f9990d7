package ownerdir

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/workspace"
	"consort/agent/attempt/workspace/workspacetest"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// inPlace returns a job that runs in dir, and gets the file "edit" by --with.
func inPlace(t *testing.T, dir, command string) (*Workspace, *definition.Bundle) {
	t.Setenv("HOME", t.TempDir())
	j := jobtest.New(t)
	j.Site = "tycho.ada"
	j.Numbers = &inplace.Numbers{Path: filepath.Join(t.TempDir(), "numbers")}
	t.Cleanup(func() { j.Numbers.Close() })
	store := j.Numbers.Answer(j.Site, siteapi.FileQuestion{Directory: t.TempDir()}).Store

	text := fmt.Sprintf("script.site.name = %q\nscript.site.in_place = { directory = %q, store = %q, number = '1' }", j.Site, dir, store)
	return New(&inputs.Stager{Job: j}, workspacetest.Saved{}), workspacetest.Script(t, j, command, text, "edit", "new")
}

func TestOnlyValuesComeBack(t *testing.T) {
	dir := t.TempDir()
	w, b := inPlace(t, dir, `cp edit out; printf 1 >"$CONSORT_VALUES"`)
	r := workspacetest.Prepare(t, w, b)
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		t.Errorf("before the claim, the owner's directory has %v, want nothing", entries)
	}
	if err := w.Claim(t.Context(), r.Prepared); err != nil {
		t.Fatal(err)
	}

	e := workspacetest.Run(t, r)
	workspacetest.WantOutputs(t, w, b, e, valuesFile, "1")
	if out, err := os.ReadFile(filepath.Join(dir, "out")); string(out) != "new" || e.Unobserved == "" {
		t.Errorf("the output has %q (%v), and the findings are %+v; want the edit, and no observed reads", out, err, e.Findings)
	}
	if _, err := w.Written(t.Context(), b, &e.OnDisk); !errors.Is(err, workspace.ErrKeptAtSite) {
		t.Errorf("a user who watches gets %v, want a refusal", err)
	}
}

func TestNumberIsUsedOnce(t *testing.T) {
	w, b := inPlace(t, t.TempDir(), "true")
	first := workspacetest.Prepare(t, w, b).Prepared
	second := workspacetest.Prepare(t, w, b).Prepared // its directory shows no earlier submit
	if err := errors.Join(w.Claim(t.Context(), first), w.Claim(t.Context(), first)); err != nil {
		t.Fatalf("a claim and its repetition: %v", err)
	}

	if _, isRefused := errors.AsType[*job.Failure](w.Claim(t.Context(), second)); !isRefused {
		t.Error("another claim was accepted, want a failure")
	}
	if err := errors.Join(w.Unclaim(first), w.Claim(t.Context(), second)); err != nil {
		t.Errorf("after the first claim was given back: %v", err)
	}
}

func TestMissingDirectoryIsTheUsersFault(t *testing.T) {
	w, b := inPlace(t, filepath.Join(t.TempDir(), "missing"), "true")
	_, err := w.Prepare(t.Context(), b, &job.Permission{VariablesOver: maps.Clone[map[string]string]})
	if f, ok := errors.AsType[*job.Failure](err); !ok || f.Class != definition.ClassUser {
		t.Errorf("got %v, want a failure of the class user", err)
	}
}

// TestLeaseAfterRestore sends a job again that has run. Its directory and the environment of its shell are gone by then.
func TestLeaseAfterRestore(t *testing.T) {
	for want, hasCompleted := range map[string]bool{
		"this job has already run and completed": true, "has already been used to start a job": false,
	} {
		dir := t.TempDir()
		w, b := inPlace(t, dir, "true")
		ran := workspacetest.Prepare(t, w, b).Prepared
		err := w.Claim(t.Context(), ran)
		if hasCompleted {
			err = errors.Join(err, w.Complete(ran))
		}
		if err := errors.Join(err, os.RemoveAll(dir)); err != nil {
			t.Fatal(err)
		}
		b.Definition.OwnSite().InPlace.Shell = "released"

		_, err = w.Prepare(t.Context(), b, &job.Permission{VariablesOver: maps.Clone[map[string]string]})
		if f, ok := errors.AsType[*job.Failure](err); !ok || !strings.Contains(f.Message, want) {
			t.Errorf("got %v, want a failure with %q", err, want)
		}
	}
}
