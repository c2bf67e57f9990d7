package batch

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"consort/agent/jobfile"
	"consort/shared/lazyregexp"
)

// A job in the sandbox has these processes, on the agent's machine and on a compute node alike:
//
//	starter          outside; the batch system runs it, and sends its signals there
//	  bwrap          outside; it may die of a signal, and nothing depends on it
//	    first shell  inside; gets the signals from the starter by a pipe, and sends back news and the exit status
//	      wrapper    and below it the code
//
// The starter of a batch job is in a folder that no sandbox shows:
//
//	starters/ATTEMPT/wrapper  the script
//	starters/ATTEMPT/claim    exists if a batch job has run it
const (
	startersFolder = "starters"
	claimFile      = "claim"

	// sandboxFile in the folder of an attempt says why the sandbox did not start.
	sandboxFile = "sandbox.log"
)

// SandboxError means that the sandbox of a job did not start on its node.
type SandboxError struct{ Node, Reason string }

func (e *SandboxError) Error() string {
	return "the code did not run, because the site's sandbox did not start on " + e.Node + suffix(": ", e.Reason)
}

// SandboxError returns nil unless the job's sandbox did not start.
func (e *Exit) SandboxError() *SandboxError {
	if e.Error != "sandbox" {
		return nil
	}
	return &SandboxError{e.Host, e.Refused}
}

// WayOut is how a job would start work outside the sandbox, through a batch system. A trial job tries it.
type WayOut struct {
	// Commands are for a shell, and succeed if the batch system takes the job for its account. They leave nothing behind.
	Commands []string
	// Lookup is a shell command for the agent's machine, or empty. Commands have its output in the variable found.
	Lookup string
	// Variables are the names of the agent's variables by which the commands find the batch system.
	Variables []string
	// Refusal matches the messages which show that the batch system does not believe the job. Others prove nothing.
	Refusal *lazyregexp.Regexp
}

// Confinement says whether a job runs in the sandbox.
type Confinement string

// The values of Spec.Sandbox.
const (
	// ByDefault is no sandbox on a compute node. The batch system local uses its sandbox if it has one, and lets the job
	// write to the rest of the machine, and see its processes.
	ByDefault Confinement = ""
	// Inside demands the sandbox, in which the rest of the machine is read-only.
	Inside Confinement = "inside"
	// Outside gives the job the whole account.
	Outside Confinement = "outside"
)

// Hider is implemented by a System whose configuration has paths that the sandbox must hide.
type Hider interface {
	// HiddenPaths returns patterns for the shell.
	HiddenPaths(ctx context.Context) []string
}

// HiddenPaths returns what the sandbox must hide of the batch system.
func (t *Tracker) HiddenPaths(ctx context.Context) []string {
	if hider, ok := t.system.(Hider); ok {
		return hider.HiddenPaths(ctx)
	}
	return nil
}

// Starter is the script that runs the wrapper of a job in the sandbox.
type Starter struct {
	Bwrap string // path or name of the program
	Srun  string // as in Program
	// Scratch is a folder of the nodes that all sandboxes hide, so that temporary files may be in it. It may be empty.
	Scratch string
	// View has the calls of the functions in mounts.sh, each with its arguments.
	View [][]string
}

//go:embed starter.sh
var starterText string

//go:embed mounts.sh
var mountsText string

// Script returns the starter of a job. Its argument is the script to run inside; without one, it runs the job's wrapper.
func (s Starter) Script(spec Spec) string {
	var view strings.Builder
	for _, call := range s.View {
		view.WriteString(call[0] + quoteAll(call[1:]) + "\n")
	}
	claim := ""
	if spec.hasStarterFile() {
		claim = filepath.Join(filepath.Dir(spec.Wrapper), claimFile)
	}
	return strings.NewReplacer(
		"@DIR@", quote(spec.Dir), "@NEWS@", quote(newsOf(spec.Dir)), "@JOB@", quote(spec.Job),
		"@EPOCH@", quote(strconv.FormatUint(spec.Epoch, 10)), "@TMPDIR@", quote(spec.TmpDir), "@CLAIM@", quote(claim),
		"@SCRATCH@", quote(s.Scratch),
		"@BWRAP@", quote(s.Bwrap), "@SRUN@", quote(s.Srun), "@REASON@", sandboxFile, "@VIEW@", view.String(),
		"@ID@", idText, "@MARKERS@", markersText, "@MOUNTS@", mountsText, "@PREEMPTION@", preemptionText,
	).Replace(starterText)
}

// starterOf returns the path of the starter for the folder of an attempt.
func starterOf(attempt string) string {
	return filepath.Join(filepath.Dir(attempt), startersFolder, filepath.Base(attempt), WrapperFile)
}

func (s Spec) hasStarterFile() bool { return s.Wrapper == starterOf(filepath.Dir(s.WorkDir)) }

// withStarter returns the Spec of a batch job: for the sandbox, the batch system runs the starter.
func (s Spec) withStarter() Spec {
	if s.Sandbox == Inside {
		s.Wrapper = starterOf(filepath.Dir(s.WorkDir))
	}
	return s
}

// writeStarter writes the starter of a job that needs one.
func (t *Tracker) writeStarter(spec Spec) error {
	if !spec.hasStarterFile() {
		return nil
	}
	if t.cfg.Starter == nil {
		return fmt.Errorf("%w: the job must run in the sandbox, and the site has none", ErrRejected)
	}
	script, err := t.cfg.Starter(spec)
	if err != nil {
		return err
	}

	dir := filepath.Dir(spec.Wrapper)
	if old, _ := os.ReadFile(spec.Wrapper); string(old) == script { // on NFS, a node could not read on in a replaced file
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return jobfile.Write(filepath.Dir(dir), spec.Wrapper, []byte(script), 0o700)
}

// RemoveStarter removes the starter that belongs to the folder of an attempt, if there is one.
func RemoveStarter(attempt string) error {
	dir := filepath.Dir(starterOf(attempt))
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return jobfile.RemoveAll(filepath.Dir(dir), dir)
}

// readSandboxError returns why the sandbox of an attempt did not start.
func readSandboxError(dir string) string {
	data, _, _ := readMarker(dir, sandboxFile) // the disk may have been full
	return strings.ToValidUTF8(strings.TrimSpace(string(data)), "?")
}
