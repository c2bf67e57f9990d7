package batch

import (
	_ "embed"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/jobfile"
	"consort/shared/failpoint"
	"consort/shared/lazyregexp"
)

// ErrProgram means that a program cannot be run as described. The error has the reason.
var ErrProgram = errors.New("not a program that can be run")

// Names of the files in an attempt's directory.
const (
	WrapperFile = "wrapper" // the script
	StartedFile = "started" // written before the code is started; it prevents a second start
	ExitFile    = "exit"    // written when the code has ended and its outputs are on disk

	// LogFile has messages of the batch system about the job, such as why it was killed, and of the shell, if the wrapper
	// could not start. It has no output of the code.
	LogFile = "batch.log"

	endedFile = "exit.new" // written when the code has ended; it has the content of an empty ExitFile
)

// Environment variables that the wrapper sets, even if Program.Env has them. They identify the processes of an
// attempt.
const (
	JobVariable   = "CONSORT_JOB"
	EpochVariable = "CONSORT_EPOCH"
)

// IDVariable is the environment variable in which an adapter can give the wrapper the id of its batch job.
const IDVariable = "CONSORT_BATCH_ID"

// MaxArgument is the greatest length in bytes of one argument or environment variable.
const MaxArgument = 96 << 10

// maxWrapper is the greatest size in bytes of a wrapper: Slurm takes scripts up to 4 MiB.
const maxWrapper = 3 << 20

// Program is the code of one attempt as the wrapper runs it. The shell interprets no part of it.
type Program struct {
	Job     string   // id of the Consort job
	Epoch   uint64   // number of the job's attempt, from 1
	Args    []string // command and arguments; a command without a slash is searched in the PATH of Env
	Env     []string // all environment variables, as NAME=value
	WorkDir string   // absolute, on the file system of the attempt's folder
	Stdin   string   // absolute path of a file; empty: no input
	Stdout  string   // absolute path of a file to append to
	Stderr  string   // absolute path of a file to append to

	// TmpDir is the absolute path of a private folder for temporary files. The wrapper sets TMPDIR to a short path of
	// it, or of a new folder in the batch system's TMPDIR. Empty: TMPDIR is as in Env.
	TmpDir string

	// Home is the absolute path of the code's home folder, or empty. Its files count as the code's, as those in WorkDir.
	Home string

	// HasNoInputs is whether the list of inputs is empty, so that the wrapper need not write it to disk.
	HasNoInputs bool

	// WatcherDir has the watcher, which the wrapper starts next to a code on one node. Empty: no reads are watched.
	WatcherDir string

	// Reports are commands that report versions. They run at the same time before Args, in the same environment. If one
	// fails, the code runs all the same. See ReadReport.
	Reports [][]string

	// Variables are those that the batch system sets for the code, in addition to Env.
	Variables Variables
	// IsLocal is whether package local starts the wrapper.
	IsLocal bool
	// RunLimit is the time after which the wrapper ends the code. Time in suspension does not count. 0: no limit, or the
	// batch system ends the code exactly at its limit.
	RunLimit time.Duration
	// Notice is set for a code with checkpoints. RunLimit then limits only this part.
	Notice Notice

	// HasTasks is whether Args start an MPI launcher, which runs the command of a Task.
	HasTasks bool
	// Srun is the path of Slurm's srun. If the node lacks it, srun must be in the batch job's PATH.
	Srun string

	// JobScript selects the wrapper for a job script at its owner's Slurm.
	JobScript *ScriptProgram
}

// Variables selects environment variables by patterns for their names. A * matches any characters.
type Variables struct {
	Visible []string // the code gets these
	Hidden  []string // but not these
}

// killGrace is the time between TERM and KILL when the code has reached its run limit. Tests shorten it.
var killGrace = failpoint.Shorten(30 * time.Second)

var namesPattern = lazyregexp.New(`^[A-Za-z_*][A-Za-z0-9_*]*$`)

var variablePattern = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]*=`)

func (p Program) check() error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s", ErrProgram, fmt.Sprintf(format, args...))
	}
	switch {
	case !isJobID(p.Job):
		return refuse("the job id %q must have only letters, digits and '-'", p.Job)
	case p.Epoch == 0:
		return refuse("the epoch is 0")
	case p.RunLimit < 0:
		return refuse("a run limit of %v", p.RunLimit)
	}

	for _, pattern := range slices.Concat(p.Variables.Visible, p.Variables.Hidden) {
		if !namesPattern.MatchString(pattern) {
			return refuse("the pattern %q is not a valid pattern for variable names", pattern)
		}
	}
	for _, command := range append([][]string{p.Args}, p.Reports...) {
		if err := CheckCommand(command); err != nil {
			return err
		}
	}

	for _, path := range []string{p.WorkDir, p.Stdout, p.Stderr, p.Stdin, p.TmpDir, p.Home} {
		if !filepath.IsAbs(path) && path != "" || hasNUL(path) {
			return refuse("%q is not an absolute path", path)
		}
	}

	if p.WorkDir == "" || p.Stdout == "" || p.Stderr == "" {
		return refuse("the working directory, standard output or standard error is missing")
	}

	for _, v := range p.Env {
		if !variablePattern.MatchString(v) || hasNUL(v) || len(v) > MaxArgument {
			return refuse("the environment variable %.60q is not of the form NAME=value, has a NUL byte or more than %d bytes",
				v, MaxArgument)
		}
	}
	if p.JobScript != nil {
		return p.JobScript.check()
	}
	return nil
}

// CheckCommand returns an ErrProgram when a command with its arguments cannot be run in a wrapper.
func CheckCommand(argv []string) error {
	if len(argv) == 0 || argv[0] == "" {
		return fmt.Errorf("%w: the command is missing", ErrProgram)
	}
	if strings.Contains(argv[0], "=") {
		return fmt.Errorf("%w: the command %q has an equals sign in it", ErrProgram, argv[0])
	}
	for i, a := range argv {
		if hasNUL(a) || len(a) > MaxArgument {
			return fmt.Errorf("%w: argument %d has a NUL byte or more than %d bytes", ErrProgram, i, MaxArgument)
		}
	}
	return nil
}

//go:embed wrapper.sh
var wrapperText string

// wrapperEnd is the last line of a complete wrapper.
const wrapperEnd = "# end of the wrapper\n"

// usualWrapper is the size in bytes that most wrappers do not exceed.
const usualWrapper = 24 << 10

// WriteWrapper writes the script that runs a program to the folder dir, and returns its path. It replaces an earlier
// script. Any POSIX shell can run it. The script creates the file started, and does nothing if that exists, so that a
// code starts at most once. It forwards signals to the code, and writes its end to the file exit.
func WriteWrapper(dir string, p Program) (path string, err error) {
	if !filepath.IsAbs(dir) || hasNUL(dir) {
		return "", fmt.Errorf("%w: the folder %q is not an absolute path", ErrProgram, dir)
	}
	if err := p.check(); err != nil {
		return "", err
	}

	text := p.script(dir)
	if len(text) > maxWrapper {
		return "", fmt.Errorf("%w: arguments and environment have %d bytes; the limit is %d",
			ErrProgram, len(text), maxWrapper)
	}

	path = filepath.Join(dir, WrapperFile)
	if err := jobfile.Write(filepath.Dir(dir), path, []byte(text), 0o700); err != nil {
		return "", fmt.Errorf("write the wrapper: %w", err)
	}
	return path, nil
}

// CheckWrapper returns an error if a wrapper is incomplete. WriteWrapper does not sync it, so a power cut may have
// emptied it. The code of another job may have replaced it by a large file.
func CheckWrapper(path string) error {
	f, info, err := jobfile.OpenCached(filepath.Dir(filepath.Dir(path)), path)
	if err != nil {
		return fmt.Errorf("read the wrapper: %w", err)
	}
	defer f.Close()

	end := make([]byte, len(wrapperEnd))
	if size := info.Size(); size >= int64(len(end)) && size <= maxWrapper {
		if _, err := f.ReadAt(end, size-int64(len(end))); err != nil {
			return fmt.Errorf("read the wrapper: %w", err)
		}
	}
	if string(end) != wrapperEnd {
		return fmt.Errorf("%w: the wrapper %s is not complete", ErrProgram, path)
	}
	return nil
}

func (p Program) script(dir string) string {
	if p.JobScript != nil {
		return p.jobScriptWrapper(dir)
	}

	stdin := p.Stdin
	if stdin == "" {
		stdin = os.DevNull
	}

	hasInputs := "yes"
	if p.HasNoInputs {
		hasInputs = ""
	}

	epoch := strconv.FormatUint(p.Epoch, 10)
	environment := quoteAll(append(p.environment(), JobVariable+"="+p.Job, EpochVariable+"="+epoch))

	var text strings.Builder
	text.Grow(usualWrapper)
	_, _ = strings.NewReplacer( // a Builder returns no error
		"@ID@", idText, "@MARKERS@", markersText, "@DIR@", quote(dir), "@JOB@", quote(p.Job), "@EPOCH@", quote(epoch),
		"@WORKDIR@", quote(p.WorkDir), "@STDIN@", quote(stdin), "@STDOUT@", quote(p.Stdout), "@STDERR@", quote(p.Stderr),
		"@REPORTS@", p.reports(environment), "@VARIABLES@", p.Variables.script(),
		"@TMPDIR@", quote(p.TmpDir), "@SHORTEN@", p.tmpDirScript(), "@LEFTOVERS@", leftoversScript(),
		"@START@", p.newSession()+"env -i --"+environment+` "$mark" "$@"`+quoteAll(p.command()),
		"@LIMIT@", p.awaitNoticeScript()+limitScript(p.RunLimit),
		"@SIGNALS@", signalsText+p.noticeScript(), "@MEMORY@", killsText+memoryText, "@WATCH@", p.watchScript(),
		"@LAUNCHER@", p.launcherScript()+p.ownStepsScript(), "@SRUN@", quote(p.Srun),
		"@NEWS@", quote(newsOf(dir)), "@NODES@", nodesText, "@OUTPUTS@", p.outputsScript(), "@PROBES@", ProbesScript+WatcherScript,
		"@WATCHER@", quote(p.WatcherDir), "@INPUTS@", hasInputs,
	).WriteString(&text, wrapperText)
	return text.String()
}

//go:embed markers.sh
var markersText string

//go:embed id.sh
var idText string

//go:embed signals.sh
var signalsText string

//go:embed variables.sh
var variablesText string

// script returns the part of the wrapper that collects the batch system's variables. It is empty if there are none.
func (v Variables) script() string {
	if len(v.Visible) == 0 {
		return ""
	}
	return strings.NewReplacer("@VISIBLE@", strings.Join(v.Visible, " | "),
		"@HIDDEN@", strings.Join(append([]string{JobVariable}, v.Hidden...), " | ")).Replace(variablesText)
}

// TmpLink is the name of a link to the parent of Program.TmpDir. A sandbox that mounts TmpDir at /tmp can create the link
// there, which spares the wrapper two programs.
const TmpLink = ".consort-job"

//go:embed tmpdir.sh
var tmpDirText string

// tmpDirScript returns the part of the wrapper that sets TMPDIR. It is empty without a TmpDir.
func (p Program) tmpDirScript() string {
	if p.TmpDir == "" {
		return ""
	}
	return strings.ReplaceAll(tmpDirText, "@LINK@", TmpLink)
}

//go:embed limit.sh
var limitText string

// limitScript returns the part of the wrapper that ends the code at its run limit. It is empty if there is none.
func limitScript(limit time.Duration) string {
	if limit == 0 {
		return ""
	}
	seconds := func(d time.Duration) string { return strconv.FormatFloat(math.Ceil(d.Seconds()), 'f', 0, 64) }
	return strings.NewReplacer("@SECONDS@", seconds(limit), "@GRACE@", seconds(killGrace)).Replace(limitText)
}

// newSession returns the command that starts the code in a session of its own, so that all of its processes can be
// interrupted, or ended at its run limit.
func (p Program) newSession() string {
	if p.RunLimit == 0 && !p.Notice.ToGroup {
		return ""
	}
	return "$(command -v setsid) "
}

// environment returns Env without the variables that the wrapper sets.
func (p Program) environment() []string {
	var kept []string
	for _, v := range p.Env {
		if !strings.HasPrefix(v, JobVariable+"=") && !strings.HasPrefix(v, EpochVariable+"=") {
			kept = append(kept, v)
		}
	}
	return kept
}

// quoteAll quotes each string, with a blank before it.
func quoteAll(list []string) string {
	var b strings.Builder
	for _, s := range list {
		b.WriteString(" " + quote(s))
	}
	return b.String()
}

// quote returns s as one word in single quotes, which no POSIX shell interprets.
func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

func hasNUL(s string) bool { return strings.IndexByte(s, 0) >= 0 }
