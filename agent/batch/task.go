package batch

import (
	_ "embed"
	"fmt"
	"strings"
	"time"
)

var (
	//go:embed task.sh
	taskText string
	//go:embed mpitask.sh
	mpiTaskText string
	//go:embed init.sh
	initText string
	//go:embed launcher.sh
	launcherText string
)

// silentSeconds is how long a task that fails without a word waits for another one to say why. Tests shorten it.
var silentSeconds = 2

// Task is one task of an MPI launcher.
type Task struct {
	Dir      string        // the wrapper's folder, by the path that the task sees
	OK       []int         // the exit codes that mean success; empty: 0
	RunLimit time.Duration // as in Program
	// NoticeSignal is Notice.Signal. The task gets it in place of the USR1 that the launcher passes on.
	NoticeSignal string
}

// Command returns the command to put between an MPI launcher and its program. It does for one task what the wrapper
// does for a whole code: it keeps the run limit, and waits for processes that outlive the task. It also records a
// failure, see TaskFiles. Program.HasTasks must be set.
func (t Task) Command() []string {
	ok := "0"
	if len(t.OK) > 0 {
		ok = strings.Trim(fmt.Sprint(t.OK), "[]")
	}
	role := strings.NewReplacer("@OK@", ok, "@LIMIT@", limitScript(t.RunLimit), "@PAUSE@", fmt.Sprint(silentSeconds),
		"@NOTICE@", quote(t.NoticeSignal), "@KILLS@", killsText)
	return taskCommand(t.Dir, role.Replace(mpiTaskText))
}

// InitCommand returns the command that runs its last arguments as the first process of a container. It forwards
// signals, and waits for processes that outlive the code. dir is the wrapper's folder in the container. The container
// ends when no process has the named pipe $CONSORT_LIFELINE open for writing.
func InitCommand(dir string) []string { return taskCommand(dir, initText) }

func taskCommand(dir, role string) []string {
	script := strings.NewReplacer(
		"@ROLE@", role, "@DIR@", quote(dir), "@SIGNALS@", signalsText, "@LEFTOVERS@", leftoversScript(),
	)
	return []string{"/bin/sh", "-c", script.Replace(taskText), "consort"}
}

// HasTaskFailed reports whether a task has recorded that it failed by itself with a status.
func HasTaskFailed(dir string, status int) bool {
	data, _, err := readMarker(dir, "task-status")
	return err == nil && strings.Contains(string(data), fmt.Sprintln("failed", status))
}

// TaskFiles returns the names of two files from the first task that has failed by itself with a status, and had
// something to say: the end of its standard error, and its error file. Either may be missing.
func TaskFiles(status int) (stderr, errorFile string) {
	return fmt.Sprint("task-stderr-", status), fmt.Sprint("task-error-", status)
}

// launcherScript returns the part of the wrapper for a code with tasks. It is empty for other codes.
func (p Program) launcherScript() string {
	if !p.HasTasks {
		return ""
	}
	return launcherText
}

//go:embed ownsteps.sh
var ownStepsText string

// ownStepsScript returns the part of the wrapper that gives the tasks of a code's own srun time to save at the run limit.
func (p Program) ownStepsScript() string {
	if p.RunLimit == 0 || p.HasTasks || p.IsLocal {
		return ""
	}
	return ownStepsText
}
