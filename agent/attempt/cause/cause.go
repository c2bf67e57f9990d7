// Package cause finds out why a code failed, from its exit status and what it printed. Package attempt reads the files
// and decides the class of the failure.
package cause

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"consort/shared/terminal"
)

// Exit is how a code has ended.
type Exit struct {
	Status    int    // as a shell reports it: above 128, it may be 128 plus the number of a signal
	IsListed  bool   // the definition lists the status, so the code may have chosen it
	IsMPI     bool   // a launcher may have ended tasks because another one had failed
	ErrorFile []byte // the start of $CONSORT_ERROR_FILE
	Stderr    []byte // the end of standard error
}

// Message returns the cause of a failure in one line.
func (e Exit) Message() string {
	log := split(terminal.Lines(e.Stderr))
	signal := syscall.Signal(e.Status - 128)
	if unix.SignalName(signal) == "" {
		signal = log.signal
	}

	said := terminal.Text(e.ErrorFile)
	if said == "" && e.mayExplain(signal) {
		said = cmp.Or(exception(log.own), last(log.own))
	}

	if signal != 0 {
		return join("the code was ended by signal "+unix.SignalName(signal), said)
	}
	if m := notStarted.FindStringSubmatch(said); m != nil && (e.Status == 126 || e.Status == 127) {
		return fmt.Sprintf("the program %s could not be started: %s", m[1], notFound.Replace(m[2]))
	}
	return cmp.Or(said, join(fmt.Sprintf("the code ended with exit code %d", e.Status), log.problem))
}

// mayExplain reports whether the last words of a code may say why it ended. Some signals come without warning: what
// the code printed before them is chance, and would make equal failures look different.
func (e Exit) mayExplain(signal syscall.Signal) bool {
	switch signal {
	case unix.SIGKILL, unix.SIGTERM:
		return e.IsListed || e.IsMPI
	case unix.SIGSEGV, unix.SIGBUS, unix.SIGILL, unix.SIGFPE, unix.SIGHUP, unix.SIGPIPE, unix.SIGXCPU, unix.SIGXFSZ:
		return e.IsListed
	}
	return true
}

// notStarted matches what the commands of the wrapper print if they cannot start the code.
var notStarted = regexp.MustCompile(`^(?:env: (?:can't execute )?|consort: (?:line )?\d+: (?:exec: )?)` +
	`['‘]?(.+?)['’]?: ([^:]+)$`)

var notFound = strings.NewReplacer("No such file or directory", "not found")

// OfLaunch returns why modules, a launcher or a container did not start a code, from the end of standard error.
func OfLaunch(stderr []byte) string {
	lines := terminal.Lines(stderr)
	log := split(lines)
	return cmp.Or(log.problem, last(log.own), last(lines))
}

// last returns the last line that is not blank.
func last(lines []string) string {
	for _, line := range slices.Backward(lines) {
		if line != "" {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

func join(message, detail string) string {
	if detail == "" {
		return message
	}
	return message + ": " + detail
}
