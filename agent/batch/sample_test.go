package batch

import (
	"os"
	"path/filepath"
	"testing"
)

// holdsMemory is a command whose process keeps 40 MiB until the file go exists.
const holdsMemory = `{ head -c 40m /dev/zero; until [ -e go ]; do sleep 0.1; done; } | tail -c 40m >/dev/null`

func TestSamplesCountAllProcesses(t *testing.T) {
	t.Parallel()
	shells(t, func(t *testing.T, shell []string) {
		t.Parallel()
		a := newAttempt(t, shell, "sh", "-c", "for i in 1 2 3; do "+holdsMemory+" & done; wait")
		wrapper := a.start(t)
		waitFor(t, func() bool { return ReadSamples(a.dir).TotalBytes > 120<<20 })
		if err := os.WriteFile(filepath.Join(a.WorkDir, "go"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		_ = wrapper.Wait() // the exit file has the status

		s := ReadSamples(a.dir)
		if s.TotalBytes > 160<<20 || s.LargestBytes < 40<<20 || s.LargestBytes > 60<<20 || s.HasSteps {
			t.Errorf("three processes of 40 MiB: got %+v, want about 120 MiB in all, 40 MiB as the largest, and no steps", s)
		}
	})
}

// TestCPUOfKilledProcesses: nobody waits for a process whose parent is killed with it, so only samples see its time.
func TestCPUOfKilledProcesses(t *testing.T) {
	t.Parallel()
	a := newAttempt(t, []string{"/bin/sh"}, "sh", "-c",
		`sh -c 'until [ -e go ]; do :; done' & until [ -e go ]; do sleep 0.1; done; kill -s KILL $! $$`)
	wrapper := a.start(t)
	waitFor(t, func() bool { return ReadSamples(a.dir).CPUSeconds > 0.3 })
	if err := os.WriteFile(filepath.Join(a.WorkDir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_ = wrapper.Wait() // the exit file has the status

	r := Record{CPUSeconds: a.exit(t).CPU.Seconds()}
	if ReadSamples(a.dir).AddTo(&r); r.CPUSeconds < 0.3 {
		t.Errorf("got %.2f s of CPU time, want at least the 0.3 s that were seen", r.CPUSeconds)
	}
}

func TestSamplesThatTheCodeHasChanged(t *testing.T) {
	for _, text := range []string{"", "1 2", "x", "-1 2 3 0\n", "1 9007199254740992 3 0\n"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, usageFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := ReadSamples(dir); got != (Samples{}) {
			t.Errorf("%q: got %+v, want no samples", text, got)
		}
	}
}

func TestKillInSharedMemory(t *testing.T) {
	for _, c := range []struct {
		ranOut      bool
		used        int64
		cause, want Cause
	}{
		{true, 200, Exited, OutOfMemory}, {true, 200, OverRunLimit, OutOfMemory}, {true, 200, Cancelled, Cancelled},
		{true, 50, Exited, Exited}, {true, 50, OutOfMemory, Unknown},
		{false, 200, Exited, Exited}, {false, 50, OutOfMemory, OutOfMemory},
	} {
		r := Record{Cause: c.cause, NodeMemoryBytes: c.used}
		if (Samples{NodeRanOut: c.ranOut}).judgeKill(&r, 100); r.Cause != c.want {
			t.Errorf("%+v with 100 bytes of memory: got %s", c, r.Cause)
		}
	}
}
