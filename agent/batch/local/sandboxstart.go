package local

import (
	"io"
	"os"
	"path/filepath"
	"strings"

	"consort/agent/batch"
	"consort/agent/jobfile"
)

// sandboxTries is how often a sandbox is started before its failure counts. Bubblewrap fails if a mount of the machine
// disappears while it copies them, as those of an automounter do.
const sandboxTries = 5

// sandboxLog is the file in the attempt's folder that gets the messages of bubblewrap.
const sandboxLog = "sandbox.log"

// createSandboxLog returns nil if the file cannot be created, as on a full disk. The job can run without it.
func createSandboxLog(spec batch.Spec) *os.File {
	path := filepath.Join(spec.Dir, sandboxLog)
	_ = os.Remove(path) // that of an earlier try
	f, err := jobfile.Create(filepath.Dir(spec.Dir), path, 0o600)
	if err != nil {
		return nil
	}
	return f
}

// isSandboxError reports whether an output is that of a bubblewrap that could not start its program.
func isSandboxError(output []byte) bool { return strings.HasPrefix(string(output), bwrap+": ") }

// sandboxError returns why the sandbox of a job ended before its wrapper began; "" if that is not the case.
func sandboxError(spec batch.Spec) string {
	if !isMissing(filepath.Join(spec.Dir, batch.StartedFile)) {
		return ""
	}
	f, _, err := jobfile.Open(filepath.Dir(spec.Dir), filepath.Join(spec.Dir, sandboxLog))
	if err != nil {
		return ""
	}
	defer f.Close()
	output, _ := io.ReadAll(io.LimitReader(f, 500)) // after an error, what could be read
	if !isSandboxError(output) {
		return ""
	}
	return strings.ToValidUTF8(strings.TrimSpace(string(output)), "")
}

// triesSandboxAgain reports whether a job whose process has ended is started again. The caller holds mu.
func (s *System) triesSandboxAgain(j *job) bool {
	problem := sandboxError(j.Spec)
	if problem == "" || j.Cancel || j.OverRunLimit || j.Boot != s.boot {
		return false
	}
	j.failedSandboxes++
	s.cfg.Logger.Warn("the sandbox of a job did not start", "name", j.Spec.Name, "error", problem)
	return j.failedSandboxes < sandboxTries
}
