package batch

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/jobfile"
)

const (
	noticeFile = "notice" // has the reason why the code got the signal to save its state
	stopFile   = "stop"   // has the reason why the agent wants that, or is empty

	unansweredFile  = "unanswered"   // exists if Slurm did not say whether it preempts the job
	unwatchedFile   = "unwatched"    // exists if the step that waits for a grace time has failed
	ignoresTermFile = "ignores-term" // exists if the code was started with TERM ignored
)

// PreemptionVariable is the environment variable by which an adapter shows the wrapper of a code with checkpoints what
// the batch system does: some of the following words, with commas between them. Without it, the wrapper expects to be
// the only process that gets a warning.
const PreemptionVariable = "CONSORT_PREEMPTION"

const (
	// TermToSteps means that Slurm may begin a grace time with TERM only for the steps of the job.
	TermToSteps = "term-to-steps"
	// TermToCode means that all processes may get TERM before the code has had time to save. The code then starts with
	// TERM ignored, unless that is its signal. Its children inherit that, so it is the last resort.
	TermToCode = "term-to-code"
	// TermToTasks is TermToCode for the tasks of a launcher.
	TermToTasks = "term-to-tasks"
)

// The reasons for a notice.
const (
	NoticeWallTime    = "wall-time"
	NoticeDowntime    = "downtime"
	NoticeBatchSystem = "batch-system" // it has sent a signal, as at a preemption
)

// Notice is how the wrapper asks a code to save a checkpoint and end.
type Notice struct {
	Signal string        // its name without SIG, one of definition.CheckpointSignals; empty: the code has no checkpoints
	After  time.Duration // from the start of the wrapper; 0: only on request, or after a signal of the batch system
	Step   time.Duration // between two looks for a request; whole seconds
	// ToGroup sends the signal to the whole process group of the code, as a terminal does.
	ToGroup bool

	Limit time.Duration // from the start of the wrapper to the end of the part
	// Downtime is the start of the next planned downtime, and may be zero. A part that starts before it ends by Latest.
	Downtime, Latest time.Time
}

//go:embed notice.sh
var noticeText string

//go:embed preemption.sh
var preemptionText string

// noticeScript returns the functions of the wrapper that give the notice. It is empty for a code without checkpoints.
func (p Program) noticeScript() string {
	n := p.Notice
	if n.Signal == "" {
		return ""
	}
	sent, reaches := n.Signal, TermToCode
	if p.HasTasks { // launchers pass only this one on; see Task.NoticeSignal
		sent, reaches = "USR1", TermToTasks
	}
	return strings.NewReplacer(
		"@TO_GROUP@", fmt.Sprint(n.ToGroup),
		"@SIGNAL@", quote(sent), "@SIGNAL_OF_CODE@", quote(n.Signal), "@TERM_REACHES@", reaches,
		"@AFTER@", fmt.Sprint(n.After.Milliseconds()/10), "@STEP@", fmt.Sprint(int(max(1, n.Step.Seconds()))),
		"@LIMIT@", fmt.Sprint(int64(n.Limit.Seconds())),
		"@DOWNTIME@", fmt.Sprint(max(0, n.Downtime.Unix())), "@LATEST@", fmt.Sprint(max(0, n.Latest.Unix())),
	).Replace(preemptionText + noticeText)
}

// awaitNoticeScript returns the lines of the wrapper that follow the start of a code with checkpoints.
func (p Program) awaitNoticeScript() string {
	if p.Notice.Signal == "" {
		return ""
	}
	script := "start_notifiers\n"
	if p.hasOtherSignal() { // TERM would end it before it has saved
		script += `end_code() { if [ "$1" = KILL ] || [ -e "$dir/notice" ]; then signal_group "$1"; else give_notice ` +
			NoticeWallTime + "; fi; }\n"
	}
	return script
}

// hasOtherSignal reports whether a code in a batch system saves at another signal than TERM. Tasks do that themselves.
func (p Program) hasOtherSignal() bool {
	return p.Notice.Signal != "" && p.Notice.Signal != "TERM" && p.RunLimit > 0 && !p.HasTasks
}

// restoreInterrupt puts a program before a command that makes INT work again, which a shell cannot do. The env of BusyBox
// and of coreutils before 8.31 lacks the option.
const restoreInterrupt = `if /usr/bin/env --default-signal=INT /bin/sh -c : 2>/dev/null; then ` +
	`set -- /usr/bin/env --default-signal=INT "$@"; ` +
	`elif [ -x /usr/bin/perl ]; then ` +
	`set -- /usr/bin/perl -e '$SIG{INT} = "DEFAULT"; exec {$ARGV[0]} @ARGV; warn "$ARGV[0]: $!\n"; exit 127' -- "$@"; ` +
	`else echo "consort: the job may ignore SIGINT, because this node has neither Perl nor coreutils 8.31" >&2; fi; `

// command returns Args behind what lets the signal of the notice reach the code.
func (p Program) command() []string {
	script := ""
	if p.hasOtherSignal() {
		script = `[ -z "${CONSORT_IGNORE_TERM:-}" ] || trap '' TERM; unset CONSORT_IGNORE_TERM; `
	}
	if p.Notice.Signal == "INT" { // a shell starts background processes with INT ignored
		script += restoreInterrupt
	}
	if script == "" {
		return p.Args
	}
	return slices.Concat([]string{"/bin/sh", "-c", script + `exec "$@"`, "consort"}, p.Args)
}

// RequestNotice makes the wrapper in a folder give the notice, for a reason. An empty reason requests nothing.
func RequestNotice(dir, why string) error {
	return jobfile.Write(filepath.Dir(dir), filepath.Join(dir, stopFile), []byte(why+"\n"), 0o600)
}

// ReadNotice returns why the code in an attempt's folder got the notice, or "" if it got none.
func ReadNotice(dir string) string {
	data, _, err := readMarker(dir, noticeFile)
	if err != nil {
		return ""
	}
	if why := strings.TrimSpace(string(data)); why == NoticeWallTime || why == NoticeDowntime {
		return why
	}
	return NoticeBatchSystem
}

// MayBePreempted reports whether the wrapper could not find out if Slurm has asked the steps of the job to save and end.
func MayBePreempted(dir string) bool { return hasFile(dir, unansweredFile) }

// IsUnwatched reports whether the wrapper could not wait for the start of a grace time.
func IsUnwatched(dir string) bool { return hasFile(dir, unwatchedFile) }

// IgnoresTerm reports whether the wrapper has started the code with TERM ignored.
func IgnoresTerm(dir string) bool { return hasFile(dir, ignoresTermFile) }

func hasFile(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}
