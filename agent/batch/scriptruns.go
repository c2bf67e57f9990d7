package batch

import (
	"syscall"
	"time"
)

// scriptRecordWait is how long a job script waits for figures that only the accounting has.
const scriptRecordWait = 20 * time.Second

// earlierRuns are the runs of a job script before its last requeue.
type earlierRuns struct {
	wall, cpu time.Duration // of the runs whose wrapper was not killed
	lastStart time.Time     // zero: there is no earlier run
}

// readEarlierRuns reads the files that the wrapper leaves at each further start.
func readEarlierRuns(dir string) (runs earlierRuns) {
	restarts := readEntries(dir, requeuedFile, "\n")
	if len(restarts) == 0 {
		return runs
	}

	_, runs.lastStart, _ = readMarker(dir, StartedFile)
	for _, restart := range restarts {
		data, end, _ := readMarker(dir, "exit-before-"+restart)
		if exit, err := parseExit(data); err == nil && !runs.lastStart.IsZero() {
			runs.wall += end.Sub(runs.lastStart)
			runs.cpu += exit.CPU
		}
		_, runs.lastStart, _ = readMarker(dir, "restart-"+restart)
	}
	return runs
}

// addEarlierRuns makes the record of a requeued job cover all its runs. The figures of the accounting do so already.
func (e evidence) addEarlierRuns(r *Record) {
	cpu := e.earlier.cpu
	end := time.Now()
	if e.exit != nil {
		cpu += e.exit.CPU
		end = e.exit.End
	}
	r.CPUSeconds = max(cpu.Seconds(), e.record.CPUSeconds)
	if r.Ran == 0 {
		r.Ran = e.earlier.wall + end.Sub(e.earlier.lastStart)
	}
}

// isPartlyMeasured reports whether the wrapper of a job script may have missed a part of its use of resources.
func (e evidence) isPartlyMeasured() bool {
	if !e.isScript || !e.started.isComplete() {
		return false
	}
	return e.exit == nil || e.exit.Signal() == int(syscall.SIGKILL) || !e.earlier.lastStart.IsZero()
}
