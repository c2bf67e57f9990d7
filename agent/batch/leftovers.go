package batch

import (
	_ "embed"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"consort/agent/jobfile"
	"consort/shared/failpoint"
)

const (
	// leftoversFile exists if processes have outlived the code. It is empty unless the wrapper had to end them.
	leftoversFile = "leftovers"
	// taskLeftoversFile is like it, but exists only if a task of an MPI launcher had to end processes.
	taskLeftoversFile = "task-leftovers"
	// limitFile exists when the run limit is reached.
	limitFile = "limit"
)

// How long the wrapper waits for processes that outlive the code. Tests change the times.
var (
	leftoverIdle = 3 * time.Second                                   // while they neither write nor compute
	leftoverBusy = max(failpoint.Shorten(time.Minute), leftoverIdle) // in all
)

//go:embed leftovers.sh
var leftoversText string

// leftoversScript returns the part of the wrapper that waits for processes which outlive the code.
func leftoversScript() string {
	return strings.NewReplacer("@IDLE@", ticks(leftoverIdle), "@BUSY@", ticks(leftoverBusy)).Replace(leftoversText)
}

// Leftovers are processes that had outlived the code, and were ended.
type Leftovers struct {
	Why   string   // idle, busy, or stopped: by a cancel or by the run limit
	Names []string // of their programs; any bytes
}

// ReadLeftovers returns the processes that the wrapper in an attempt's folder or one of its tasks has ended, or nil.
func ReadLeftovers(dir string) *Leftovers {
	for _, name := range []string{taskLeftoversFile, leftoversFile} {
		if data, _, err := readMarker(dir, name); err == nil && len(data) > 0 {
			lines := strings.Split(strings.TrimSpace(string(data)), "\n")
			return &Leftovers{Why: lines[0], Names: lines[1:]}
		}
	}
	return nil
}

// Reason says for people why the processes were ended.
func (l *Leftovers) Reason() string {
	switch l.Why {
	case "idle":
		return fmt.Sprintf("they wrote nothing and used no CPU for %.0f s", leftoverIdle.Seconds())
	case "busy":
		return fmt.Sprintf("they had not finished after %.0f s", leftoverBusy.Seconds())
	}
	return "the job was stopped or reached its time limit"
}

// HasLeftovers reports whether the code of an attempt has ended, and other processes have outlived it.
func HasLeftovers(dir string) bool { return hasFile(dir, leftoversFile) }

// StopLeftovers notifies a wrapper that waits for such processes that the run limit is reached.
func StopLeftovers(dir string) error {
	return jobfile.Write(filepath.Dir(dir), filepath.Join(dir, limitFile), nil, 0o600)
}
