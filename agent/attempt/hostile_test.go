package attempt

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestReplacedFolders: a code replaced its folders with links to another folder of the site. The agent reads, changes
// and deletes nothing there.
func TestReplacedFolders(t *testing.T) {
	a := newAttempt(t)
	victim := t.TempDir()
	names := []string{"answer.txt", jobdir.Stdout, jobdir.Stderr, jobdir.ErrorFile, jobdir.SecretsFile, jobdir.AttemptFile, jobdir.ManifestFile}
	for _, name := range names {
		write(t, filepath.Join(victim, name), "ours")
	}
	if err := os.Chmod(victim, 0o750); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{a.job.Dir.Work(), a.job.Dir.Meta()} {
		if err := errors.Join(os.RemoveAll(dir), os.Symlink(victim, dir)); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range []string{jobdir.AttemptFile, jobdir.ManifestFile} {
		if err := os.Symlink(filepath.Join(victim, file), a.job.Dir.OwnFile(file)); err != nil {
			t.Fatal(err)
		}
	}

	var failure *job.Failure
	if all, err := a.ended().MatchOutputs(&definition.Definition{}, nil); !errors.As(err, &failure) ||
		failure.Class != definition.ClassDefinition {
		t.Errorf("outputs are looked for in the other folder: %v, %v", all, err)
	}
	if said := a.ended().ExitMessage(1, &definition.Definition{}); said != noWords {
		t.Errorf("the message is %q", said)
	}
	a.job.DeleteSecrets()
	if err := errors.Join(a.copyEntry(), a.job.Dir.Write(a.job.Dir.OwnFile(jobdir.ManifestFile), []byte("[]"))); err != nil {
		t.Error(err)
	}
	if err := a.job.Dir.Create(); err == nil {
		t.Error("the other folder counts as one of the attempt")
	}
	if err := a.job.Dir.WriteBeforeStart(a.job.Dir.MetaFile(jobdir.ParamsFile), nil); err == nil {
		t.Error("parameters were written to the other folder")
	}
	if err := a.job.Dir.Remove(string(a.job.Dir)); err != nil {
		t.Error(err)
	}
	for _, name := range names {
		if text, err := os.ReadFile(filepath.Join(victim, name)); err != nil || string(text) != "ours" {
			t.Errorf("%s has %q, %v", name, text, err)
		}
	}
	if info, err := os.Stat(victim); err != nil || info.Mode().Perm() != 0o750 {
		t.Errorf("the other folder: %v, %v", info.Mode(), err)
	}
}

// TestReplacedAttemptFolder: without a sandbox, a code can replace the folder of another attempt, before the agent
// creates it or later. The agent reads, changes and deletes nothing where a link leads to. It does not wait for a pipe.
func TestReplacedAttemptFolder(t *testing.T) {
	for what, put := range map[string]func(victim, path string) error{
		"a link": os.Symlink,
		"a pipe": func(_, path string) error { return syscall.Mkfifo(path, 0o600) },
	} {
		t.Run(what, func(t *testing.T) {
			a := newAttempt(t)
			victim := t.TempDir()
			files := []string{"work/answer.txt", "home/file", "tmp/file", "meta/" + jobdir.Stderr, "meta/" + jobdir.SecretsFile}
			for _, name := range files {
				if err := os.MkdirAll(filepath.Join(victim, filepath.Dir(name)), 0o700); err != nil {
					t.Fatal(err)
				}
				write(t, filepath.Join(victim, name), "ours")
			}
			if err := errors.Join(os.RemoveAll(string(a.job.Dir)), put(victim, string(a.job.Dir))); err != nil {
				t.Fatal(err)
			}

			if err := a.job.Dir.Create(); err == nil {
				t.Error("it counts as the attempt's folder")
			}
			if err := a.job.Dir.WriteNew(filepath.Join(a.job.Dir.Work(), "run.sh"), nil, 0o400); err == nil {
				t.Error("a file of the definition was written")
			}
			if err := placeTestInput(t, a); err == nil {
				t.Error("an input was written")
			}
			if text := a.ended().ExitMessage(1, &definition.Definition{}); text != noWords {
				t.Errorf("the message is %q", text)
			}
			a.job.DeleteSecrets()
			if err := a.rt.releaseFolder(a.job, a.record()); err != nil {
				t.Error(err)
			}

			if _, err := os.Lstat(string(a.job.Dir)); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("it was not removed: %v", err)
			}
			left := 0
			err := filepath.WalkDir(victim, func(_ string, d fs.DirEntry, err error) error {
				if err == nil && !d.IsDir() {
					left++
				}
				return err
			})
			if err != nil || left != len(files) {
				t.Errorf("the other folder has %d files instead of %d, %v", left, len(files), err)
			}
		})
	}
}

// placeTestInput places an input of the attempt.
func placeTestInput(t *testing.T, a *Attempt) error {
	cache, err := staging.OpenCache(staging.CacheConfig{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	sha, size, err := cache.Add(func(w io.Writer) error { _, err := w.Write([]byte("data")); return err })
	if err != nil {
		t.Fatal(err)
	}
	a.rt.Cache = cache
	a.job.Lease.Inputs = []siteapi.Input{{Name: "data", SHA256: sha, Size: size}}
	bundle := &definition.Bundle{Definition: &definition.Definition{Inputs: []definition.Input{{Name: "data", File: "data.txt"}}}}
	_, err = a.steps.Inputs.Place(t.Context(), bundle, new(job.Permission), a.job.Dir.Work())
	return err
}

const noWords = "the code ended with exit code 1"
