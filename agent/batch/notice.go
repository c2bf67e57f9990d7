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

	unansweredFile = "unanswered" // exists if Slurm did not say whether it preempts the job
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
}

//go:embed notice.sh
var noticeText string

// noticeScript returns the functions of the wrapper that give the notice. It is empty for a code without checkpoints.
func (p Program) noticeScript() string {
	n := p.Notice
	if n.Signal == "" {
		return ""
	}
	if p.HasTasks { // launchers pass only this one on; see Task.NoticeSignal
		n.Signal = "USR1"
	}
	return strings.NewReplacer("@SIGNAL@", quote(n.Signal), "@AFTER@", fmt.Sprint(n.After.Milliseconds()/10),
		"@STEP@", fmt.Sprint(int(max(1, n.Step.Seconds())))).Replace(noticeText)
}

// awaitNoticeScript returns the lines of the wrapper that follow the start of a code with checkpoints.
func (p Program) awaitNoticeScript() string {
	if p.Notice.Signal == "" {
		return ""
	}
	script := `[ -z "$caught" ] || give_notice ` + NoticeBatchSystem + "\n" // a signal came during the start
	script += "await_notice &\nnotifier=$!\n"
	if p.ignoresTerm() { // its own signal ends it at the run limit
		script += `end_code() { signal_group "$1"; give_notice ` + NoticeWallTime + "; }\n"
	}
	return script
}

// ignoresTerm reports whether the code starts with TERM ignored. At a preemption, batch systems send TERM to all
// processes of a job, which would end the code before its own signal arrives. The batch system local does not preempt.
func (p Program) ignoresTerm() bool {
	return p.Notice.Signal != "" && p.Notice.Signal != "TERM" && p.RunLimit > 0 && !p.HasTasks
}

// command returns Args behind what lets the signal of the notice reach the code.
func (p Program) command() []string {
	script := ""
	if p.ignoresTerm() {
		script = "trap '' TERM; "
	}
	if p.Notice.Signal == "INT" { // a shell starts background processes with INT ignored
		const restore = "/usr/bin/env --default-signal=INT"
		script += "! " + restore + " /bin/sh -c : 2>/dev/null || set -- " + restore + ` "$@"; `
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
func MayBePreempted(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, unansweredFile))
	return err == nil
}
