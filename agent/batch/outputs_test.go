package batch

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// failSync lets all syncs of a path fail, as after a write that the disk has refused.
func (a *attempt) failSync(t *testing.T, path, reason string) {
	a.shell = slices.Concat(testenv.Need(t, "strace"), []string{
		"-f", "-qq", "-o", "/dev/null", "-P", path, "-e", "inject=fsync,syncfs:error=" + reason,
	}, a.shell)
}

func TestKilledSyncIsNoSuccess(t *testing.T) {
	shells(t, func(t *testing.T, shell []string) {
		a := newAttempt(t, shell, "sh", "-c", "echo result >answer")
		a.failSync(t, filepath.Join(a.dir, "work/answer"), "EIO:signal=KILL")
		if got := a.run(t).Problem(); !strings.Contains(got, "status 137") {
			t.Errorf("the problem is %q, want the status of the killed sync", got)
		}
	})
}

// TestRefusedFiles: a job fails if the disk refuses one of its files, and only then.
func TestRefusedFiles(t *testing.T) {
	const script = `mkdir sub; echo result >"sub/an answer"; echo x >../home/cache; echo x >../other; echo x >locked
chmod 0 locked; mkfifo pipe; ln -s ../other link; seq 120 | xargs touch; echo log; echo x >"two
lines"`
	shells(t, func(t *testing.T, shell []string) {
		for _, c := range []struct{ path, reason, want string }{
			{"work/sub/an answer", "EDQUOT", "work/sub/an answer': Disk quota exceeded"},
			{"home/cache", "EACCES", "home/cache': Permission denied"}, // as with an expired ticket of Kerberos
			{"work/two\nlines", "EIO", "Input/output error"},
			{"stdout", "EIO", "stdout': Input/output error"},
			{"other", "EDQUOT", ""},
			{"work/1", "EINVAL", ""},
		} {
			a := newAttempt(t, shell, "sh", "-c", script)
			a.Home = filepath.Join(a.dir, "home")
			if err := os.Mkdir(a.Home, 0o700); err != nil {
				t.Fatal(err)
			}
			a.failSync(t, filepath.Join(a.dir, c.path), c.reason)
			e := a.run(t)
			if got := e.Problem(); e.Status != 0 || !strings.HasSuffix(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("%s for %s: status %d and the problem %q, want 0 and %q", c.reason, c.path, e.Status, got, c.want)
			}
		}
	})
}

// TestRefusedFileWithOldSync: the sync of coreutils 8.22 takes no files, and reports no errors.
func TestRefusedFileWithOldSync(t *testing.T) {
	old := filepath.Join(t.TempDir(), "sync")
	if err := os.WriteFile(old, []byte("#!/bin/sh\necho 'sync: ignoring all arguments' >&2\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	defer func(text string) { refusedText = text }(refusedText)
	refusedText = strings.ReplaceAll(refusedText, "/bin/sync", old)

	for path, want := range map[string]string{"work/answer": "work/answer': Disk quota exceeded", "other": ""} {
		a := newAttempt(t, []string{"/bin/sh"}, "sh", "-c", "echo result >answer")
		a.failSync(t, filepath.Join(a.dir, path), "EDQUOT")
		got := a.run(t).Problem()
		if text, _ := os.ReadFile(filepath.Join(a.WorkDir, "answer")); !strings.HasSuffix(got, want) ||
			(got == "") != (want == "") || string(text) != "result\n" {
			t.Errorf("%s is refused: the problem is %q, want %q; the output is %q", path, got, want, text)
		}
	}
}

// TestNoRoomAtStart: a wrapper that cannot create its first file waits, and does not count as a second start.
func TestNoRoomAtStart(t *testing.T) {
	shells(t, func(t *testing.T, shell []string) {
		a := newAttempt(t, shell, "true")
		fewFiles(t, a.dir)
		path, err := WriteWrapper(a.dir, a.Program)
		if err := errors.Join(err, os.Chmod(a.dir, 0o700)); err != nil {
			t.Fatal(err)
		}
		fill := newAttempt(t, shell, "sh", "-c", `mkdir "$0" && cd "$0" && `+makeFiles, a.WorkDir)
		fill.run(t)

		cmd := a.startWritten(t, path)
		waitFor(t, func() bool { info, err := os.Stat(a.dir); return err == nil && info.Mode()&os.ModeSticky != 0 })
		files, _ := filepath.Glob(filepath.Join(a.WorkDir, "*"))
		for _, f := range files {
			if err := os.Remove(f); err != nil {
				t.Fatal(err)
			}
		}
		if err := cmd.Wait(); err != nil || a.exit(t).Error != "" {
			t.Errorf("the wrapper ended with %v and %+v, want a success", err, a.exit(t))
		}
	})
}
