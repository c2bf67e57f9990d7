// Package cause finds out why a code failed, from its exit status and what it printed. Package attempt reads the files
// and decides the class of the failure.
package cause

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
	"consort/shared/terminal"
)

// Exit is how a code has ended.
type Exit struct {
	Status    int    // as a shell reports it: above 128, it may be 128 plus the number of a signal
	IsListed  bool   // the definition lists the status, so the code may have chosen it
	IsMPI     bool   // a launcher may have ended tasks because another one had failed
	ErrorFile []byte // the start of $CONSORT_ERROR_FILE
	Stderr    []byte // the end of standard error
	IsMerged  bool   // Stderr also has standard output
}

// Message returns the cause of a failure in one line.
func (e Exit) Message() string {
	log := split(terminal.Lines(e.Stderr))
	signal := syscall.Signal(e.Status - 128)
	if unix.SignalName(signal) == "" || slices.Contains(harmless, signal) {
		signal = log.signal
	}

	words, said := cmp.Or(exception(log.own), e.lastWords(log.own)), terminal.Text(e.ErrorFile)
	if signal != 0 {
		return e.ofSignal(signal, log, said, words)
	}

	message := cmp.Or(said, words)
	if m := notStarted.FindStringSubmatch(message); m != nil && (e.Status == 126 || e.Status == 127) {
		return startProblem(m[1]) + notFound.Replace(m[2])
	}
	message = cmp.Or(message, join(fmt.Sprintf(siteapi.AboutExit+"ended with %s %d", siteapi.ExitCodeWords, e.Status), log.problem))

	// Scripts end their helpers with TERM. KILL may also be the cause, because the kernel sends it for lack of memory.
	if said == "" && (log.stopped == unix.SIGKILL || log.stopped == unix.SIGTERM && words == "") {
		message += " (then a process was ended by signal " + unix.SignalName(log.stopped) + ")"
	}
	return message
}

var complaint = lazyregexp.New(`(?i)error|fatal|fail|abort|cannot|can't|could not|unable|not found|no such|denied|invalid|` +
	`missing|exception|unbound|usage:|exceeded|no space|^STOP `)

// lastWords returns the line that explains a failure, or "". Ordinary output would make equal failures look different.
func (e Exit) lastWords(lines []string) string {
	const searched = 5
	if !e.IsMerged {
		return last(lines)
	}
	for _, line := range slices.Backward(lines[max(0, len(lines)-searched):]) {
		if complaint.MatchString(line) {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// ofSignal is Message for a code that a signal may have ended. said is from its error file, words from its log.
func (e Exit) ofSignal(signal syscall.Signal, log parts, said, words string) string {
	name := unix.SignalName(signal)
	if log.signal == 0 && log.stopped == 0 { // the code may have chosen its status
		either := fmt.Sprintf("%s %d or signal %s", siteapi.ExitCodeWords, e.Status, name)
		named := namedStatus.FindStringSubmatch(words)
		isChosen := e.IsListed || !slices.Contains(usual, signal) || named != nil && named[1] == strconv.Itoa(e.Status)
		switch {
		case said != "":
			return said + " (" + either + ")"
		case log.endsWithProblem:
			return log.problem + " (" + either + ")"
		case isChosen && words != "":
			return words + " (" + either + ")"
		case isChosen:
			return siteapi.AboutExit + "ended with " + either
		}
	}
	if said == "" && e.mayExplain(signal, words) {
		said = words
	}
	return join(siteapi.AboutExit+"was ended by signal "+name, said)
}

var (
	// harmless are the signals that end no process.
	harmless = []syscall.Signal{
		unix.SIGCHLD, unix.SIGCONT, unix.SIGSTOP, unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU, unix.SIGURG, unix.SIGWINCH,
	}
	// usual are the signals that are far more likely than a code which chooses the same status.
	usual = []syscall.Signal{
		unix.SIGSEGV, unix.SIGBUS, unix.SIGILL, unix.SIGFPE, unix.SIGABRT, unix.SIGKILL, unix.SIGTERM, unix.SIGPIPE,
		unix.SIGXCPU, unix.SIGXFSZ,
	}
)

// namedStatus matches a number that a code gives its error.
var namedStatus = lazyregexp.New(`(?i)\b(?:status|code|error|errno|stop)[ =:#]+(\d+)\b`)

// mayExplain reports whether the last words of a code may say why it ended. Some signals come without warning: what
// the code printed before them is chance, and would make equal failures look different.
func (e Exit) mayExplain(signal syscall.Signal, words string) bool {
	switch signal {
	case unix.SIGKILL, unix.SIGTERM:
		return e.IsListed || e.IsMPI
	case unix.SIGSEGV, unix.SIGBUS, unix.SIGILL, unix.SIGFPE, unix.SIGHUP, unix.SIGPIPE, unix.SIGXCPU, unix.SIGXFSZ:
		return e.IsListed || errorLine.MatchString(words)
	}
	return true
}

// notStarted matches what the commands of the wrapper print if they cannot start the code.
var notStarted = lazyregexp.New(`^(?:env: (?:can't execute )?|consort: (?:line )?\d+: (?:exec: )?)` +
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

// continued returns the first of some parts of a text, and after a colon also the next one.
func continued(parts []string) string {
	text := strings.TrimSpace(parts[0])
	if len(parts) == 1 || !strings.HasSuffix(text, ":") {
		return text
	}
	return text + " " + continued(parts[1:min(len(parts), 10)])
}

func join(message, detail string) string {
	if detail == "" {
		return message
	}
	return message + ": " + detail
}

func startProblem(program string) string { return "the program " + program + " could not be started: " }

// IsNotStarted reports whether a Message says that a program could not be started.
func IsNotStarted(message, program string) bool {
	return strings.HasPrefix(message, startProblem(program))
}
