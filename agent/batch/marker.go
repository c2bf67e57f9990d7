package batch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"consort/agent/jobfile"
	"consort/shared/lazyregexp"
)

// ErrMarker means that a file of the wrapper is incomplete or was changed. Even an incomplete file started means that
// the code may have been started.
var ErrMarker = errors.New("the file in which the job's start script records the job's start or end is not valid")

// maxMarker is the greatest size in bytes of a file started or exit.
const maxMarker = 4 << 10

// noID is in the files of the wrapper if the batch system does not give it the id of the job.
const noID = "-"

// Started is the content of the file started.
type Started struct {
	Job    string // as in Program
	Epoch  uint64 // as in Program
	ID     string // the batch system's id of the job, or noID if its variables do not have it
	Host   string // name of the node where the code runs; in Slurm, a list of all nodes such as "n[1-3]"
	PID    int    // the wrapper's process
	BootID string // of the machine since its last start, or "-" if not known
}

// isComplete reports whether the wrapper has written the whole file. While the disk is full, that can take a while.
func (s *Started) isComplete() bool { return s != nil && s.Job != "" }

// hasID reports whether the file says which batch job has started. The wrapper makes it first and fills it then.
func (s *Started) hasID() bool { return s != nil && s.ID != noID }

// Exit is the content of the file exit.
type Exit struct {
	Started                  // of the same wrapper
	Status     int           // as a shell reports it, 0–255; above 128: 128 plus the number of a signal
	Start, End time.Time     // when the files started and exit were written; Start is zero if there is no file started
	CPU        time.Duration // user and system time of all processes that have ended
	Error      string        // a problem of the site, one of errorPattern, or empty; see Problem
	Refused    string        // with the Error sync or sandbox: what could not be written or started, and why; may be empty
	Cause      Cause         // OverRunLimit, OutOfMemory, Cancelled if the wrapper got TERM, or Exited
}

// Problem describes a problem of the site for people. It is empty if the code ran and its outputs are on disk.
func (e *Exit) Problem() string {
	switch e.Error {
	case "":
		return ""
	case "sync":
		return "the code has ended, but its outputs could not be written to the site's disk" + suffix(": ", e.Refused)
	case "sandbox":
		return e.SandboxError().Error()
	}
	return "the code could not be started at the site: " + e.Error
}

// Signal returns the number of the signal that ended the code, or 0. A shell cannot distinguish a signal from an exit
// code above 128.
func (e *Exit) Signal() int {
	if e.Status > 128 && e.Status <= 128+64 {
		return e.Status - 128
	}
	return 0
}

// Code returns the code's exit code, or 0 if a signal ended it.
func (e *Exit) Code() int {
	if e.Signal() != 0 {
		return 0
	}
	return e.Status
}

var (
	jobPattern  = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9-]{0,63}$`)
	hostPattern = lazyregexp.New(`^[][A-Za-z0-9.,_-]{1,255}$`)
	idPattern   = lazyregexp.New(`^(-|[A-Za-z0-9][A-Za-z0-9._-]{0,63})$`)
	bootPattern = lazyregexp.New(`^(-|[0-9a-f-]{36})$`)
	cpuPattern  = lazyregexp.New(`^([0-9]{1,7})m([0-9]{1,2})[.,]([0-9]{1,9})s$`)
)

func isJobID(s string) bool { return jobPattern.MatchString(s) }

// ReadStarted reads the file started in an attempt's folder. The error is fs.ErrNotExist if the wrapper has not run,
// and ErrMarker if the file is incomplete.
func ReadStarted(dir string) (*Started, error) {
	if _, err := jobfile.Refresh(dir); isOutage(err) {
		return nil, err
	}
	return readStarted(dir)
}

// readStarted is ReadStarted for a folder that has just been refreshed.
func readStarted(dir string) (*Started, error) {
	data, _, err := readMarker(dir, StartedFile)
	if errors.Is(err, ErrMarker) && IsHeld(dir) {
		return nil, fs.ErrNotExist
	}
	if err != nil {
		return nil, err
	}
	if started, err := parseStarted(data); err == nil {
		return started, nil
	}

	// The wrapper fills the file after creating it, and that does not change the folder.
	_, _ = jobfile.Refresh(filepath.Join(dir, StartedFile)) // the read has the error
	data, _, err = readMarker(dir, StartedFile)
	if err != nil {
		return nil, err
	}
	return parseStarted(data)
}

// HasEnded reports whether the code of an attempt has ended. Its outputs are on disk only when there is a file exit,
// too.
func HasEnded(dir string) bool { return hasFile(dir, endedFile) || hasFile(dir, ExitFile) }

// ReadExit reads the file exit in an attempt's folder. If it has no Error, all outputs are on disk. The error is
// fs.ErrNotExist if the wrapper has not ended.
func ReadExit(dir string) (*Exit, error) {
	data, end, err := readExitText(dir)
	if err != nil {
		return nil, err
	}
	e, err := parseExit(data)
	if err != nil {
		return nil, err
	}
	e.End = end
	switch e.Error {
	case "sync":
		e.Refused = readRefused(dir)
	case "sandbox":
		e.Refused = readSandboxError(dir)
	}
	if _, start, err := readMarker(dir, StartedFile); err == nil && !start.After(end) {
		e.Start = start
	}
	return e, nil
}

// readExitText returns the text that the file exit has or refers to, and when the text was written.
func readExitText(dir string) (data []byte, written time.Time, err error) {
	path := filepath.Join(dir, ExitFile)
	wasThere := hasFile(dir, ExitFile)
	if _, err := jobfile.Refresh(dir); isOutage(err) {
		return nil, written, err
	}
	info, err := os.Lstat(path)
	if err == nil && !wasThere { // the refresh must follow the wrapper's last file, so that it shows all others
		_, _ = jobfile.Refresh(dir) // the reads have the error
	}
	if err != nil || !info.Mode().IsRegular() || info.Size() > 0 {
		return readMarker(dir, ExitFile)
	}

	data, written, err = readMarker(dir, endedFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: it is empty", ErrMarker)
	}
	return data, written, err
}

// readMarker reads a small regular file in an attempt's folder, and returns the time when it was written. The code
// may have replaced the file or the folder. Like hasFile, it sees the folder as of its last refresh. The Tracker
// refreshes the folder before it reports the end of a job.
func readMarker(dir, name string) (data []byte, written time.Time, err error) {
	path := filepath.Join(dir, name)
	f, info, err := jobfile.OpenCached(filepath.Dir(dir), path)
	// A moment without file descriptors must not decide how a job has ended.
	for tries := 0; tries < 300 && (errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)); tries++ {
		time.Sleep(100 * time.Millisecond)
		f, info, err = jobfile.OpenCached(filepath.Dir(dir), path)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, written, err
	case errors.Is(err, jobfile.ErrIrregular):
		return nil, written, fmt.Errorf("%w: %w", ErrMarker, err)
	case err != nil:
		return nil, written, fmt.Errorf("read a file of the wrapper: %w", err)
	}

	defer f.Close()

	data, err = io.ReadAll(io.LimitReader(f, maxMarker+1))
	if err != nil {
		return nil, written, fmt.Errorf("read a file of the wrapper: %w", err)
	}
	if len(data) > maxMarker {
		return nil, written, fmt.Errorf("%w: %s has more than %d bytes", ErrMarker, path, maxMarker)
	}
	if year := info.ModTime().Year(); year < 1970 || year > 9999 { // the code can set any time, but JSON cannot store all
		return nil, written, fmt.Errorf("%w: the time of %s is in the year %d", ErrMarker, path, year)
	}
	return data, info.ModTime().UTC(), nil
}

// lineParser reads lines of the form "key value" one after the other. It keeps the first error.
type lineParser struct {
	rest []byte
	err  error
}

func (l *lineParser) next() string {
	line, rest, found := bytes.Cut(l.rest, []byte("\n"))
	if !found {
		l.fail("it is incomplete")
		return ""
	}
	l.rest = rest
	return string(line)
}

func (l *lineParser) fail(what string) {
	if l.err == nil {
		l.err = fmt.Errorf("%w: %s", ErrMarker, what)
	}
}

func (l *lineParser) value(key string, pattern *lazyregexp.Regexp) string {
	value, found := strings.CutPrefix(l.next(), key+" ")
	if !found || !pattern.MatchString(value) {
		l.fail("the line " + key + " is missing or not valid")
		return ""
	}
	return value
}

var digits = lazyregexp.New(`^[0-9]{1,19}$`)

func (l *lineParser) number(key string, most uint64) uint64 {
	value := l.value(key, digits)
	n, err := strconv.ParseUint(value, 10, 64)
	if value != "" && (err != nil || n > most) {
		l.fail("the number " + key + " is too large")
	}
	return n
}

// cpu reads the two lines of the shell's command times: user and system time of the shell, and of its children.
func (l *lineParser) cpu() (sum time.Duration) {
	for range 2 {
		fields := strings.Fields(l.next())
		if len(fields) != 2 {
			l.fail("the lines of CPU times are missing or not valid")
			return 0
		}
		for _, f := range fields {
			m := cpuPattern.FindStringSubmatch(f)
			if m == nil {
				l.fail("the lines of CPU times are missing or not valid")
				return 0
			}
			minutes, _ := strconv.ParseInt(m[1], 10, 64) // at most 7 digits, and so on
			seconds, _ := strconv.ParseInt(m[2], 10, 64)
			nanos, _ := strconv.ParseInt((m[3] + "000000000")[:9], 10, 64)
			sum += time.Duration(minutes)*time.Minute + time.Duration(seconds)*time.Second + time.Duration(nanos)
		}
	}
	return sum
}

func (l *lineParser) literal(want string) {
	if l.next() != want {
		l.fail("the line " + want + " is missing")
	}
}

func (l *lineParser) end() error {
	l.literal("done")
	if len(l.rest) > 0 {
		l.fail("there is text after its end")
	}
	return l.err
}

const (
	maxPID   = 1 << 30
	maxEpoch = 1 << 62
)

// started reads the lines that the files started and exit have in common.
func (l *lineParser) started() Started {
	return Started{
		Job:    l.value("job", jobPattern),
		Epoch:  l.number("epoch", maxEpoch),
		ID:     l.value("id", idPattern),
		Host:   l.value("host", hostPattern),
		PID:    int(l.number("pid", maxPID)),
		BootID: l.value("boot", bootPattern),
	}
}

func parseStarted(data []byte) (*Started, error) {
	l := &lineParser{rest: data}
	l.literal("consort-started 1")
	s := l.started()
	if err := l.end(); err != nil {
		return nil, err
	}
	return &s, nil
}

var errorPattern = lazyregexp.New(`^(-|workdir|stdin|stdout|stderr|signal|sync|sandbox)$`)

var causePattern = lazyregexp.New(`^(-|run-limit|out-of-memory|signal)$`)

// causes maps the words of the wrapper to causes.
var causes = map[string]Cause{
	"-": Exited, "run-limit": OverRunLimit, "out-of-memory": OutOfMemory, "signal": Cancelled,
}

func parseExit(data []byte) (*Exit, error) {
	l := &lineParser{rest: data}
	l.literal("consort-exit 1")
	e := &Exit{Started: l.started()}
	e.Status = int(l.number("status", 255))
	e.Error = strings.TrimPrefix(l.value("error", errorPattern), "-")
	e.Cause = causes[l.value("cause", causePattern)]
	e.CPU = l.cpu()
	if err := l.end(); err != nil {
		return nil, err
	}
	return e, nil
}

// BootID returns a text that changes when this machine restarts.
func BootID() (string, error) {
	data, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("read the machine's boot id: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}
