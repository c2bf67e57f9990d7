package batch

import (
	_ "embed"
	"fmt"
	"strings"
	"time"

	"consort/shared/failpoint"
)

const (
	// usageFile has the highest values of the wrapper's samples, in one line: KiB of the largest process, KiB of all
	// processes, ticks of CPU time, and 1 if srun was among the processes. A second line has the last sample: KiB of all
	// processes, and their CPU use since the sample before in percent of a core.
	usageFile = "usage"
	// nodeMemoryFile exists if a process was killed for memory, and it is not known to which lane of a runner it belonged.
	nodeMemoryFile = "node-memory"
	// outsideLaneFile exists if step.sh has refused a step of srun, and has ended the code.
	outsideLaneFile = "outside-lane"
)

// stallTime is how long a code in such a lane may be idle after the kill. Tests shorten it.
var stallTime = failpoint.Shorten(time.Minute)

//go:embed kills.sh
var killsText string

//go:embed memory.sh
var memoryText string

//go:embed watch.sh
var watchText string

//go:embed diskwatch.sh
var diskWatchText string

// watchScript returns the part of the wrapper that watches the running code. Package local does that itself,
// and leaves only the disk to the wrapper.
func (p Program) watchScript() string {
	if p.IsLocal {
		return diskWatchText
	}
	return strings.NewReplacer("@STALL@", ticks(stallTime), "@GRACE@", fmt.Sprint(wholeSeconds(killGrace))).
		Replace(watchText)
}

// ticks returns a duration in the unit of the scripts, 10 ms.
func ticks(d time.Duration) string { return fmt.Sprint(d.Milliseconds() / 10) }

// Samples are the highest values that were seen of a code's processes on its first node. They are zero for a short code.
type Samples struct {
	LargestBytes int64   // peak memory of the largest process
	TotalBytes   int64   // memory of all processes together
	CPUSeconds   float64 // of the processes and of the children for which they have waited
	HasSteps     bool    // the code has called srun, whose tasks are no descendants of the wrapper

	// NodeRanOut means that a process of this attempt, or of another one in its runner, was killed for memory.
	NodeRanOut bool
}

// ReadSamples returns the samples of the wrapper in an attempt's folder.
func ReadSamples(dir string) Samples {
	s := Samples{NodeRanOut: HasNodeRunOut(dir)}

	data, _, _ := readMarker(dir, usageFile) // a short code has none
	var largest, total, cpu, steps int64
	_, err := fmt.Sscanf(string(data), "%d %d %d %d\n", &largest, &total, &cpu, &steps)
	if err == nil && min(largest, total, cpu) >= 0 && max(largest, total, cpu) <= 1<<48 {
		s.LargestBytes, s.TotalBytes, s.CPUSeconds, s.HasSteps = largest<<10, total<<10, float64(cpu)/100, steps > 0
	}
	return s
}

// HasNodeRunOut returns Samples.NodeRanOut for an attempt's folder.
func HasNodeRunOut(dir string) bool { return hasFile(dir, nodeMemoryFile) }

// HasOutgrownLane reports whether the code of an attempt was ended because a step of its srun could not be kept in
// its lane. Whatever its status is, it must run again, in a batch job of its own.
func HasOutgrownLane(dir string) bool { return hasFile(dir, outsideLaneFile) }

// AddTo completes the record of an ended job. Its CPU time lacks the processes that were killed with their parents.
func (s Samples) AddTo(r *Record) {
	r.MaxRSSBytes, r.CPUSeconds = max(r.MaxRSSBytes, s.LargestBytes), max(r.CPUSeconds, s.CPUSeconds)
	if s.TotalBytes > 0 {
		r.NodeMemoryBytes = max(s.TotalBytes, s.LargestBytes)
	}
}

// judgeKill corrects the cause of a job in a lane that had no memory limit of its own when its node ran out of memory.
// A job that has used more than it had would also have been killed alone. For another one, the kill is only suspected.
func (s Samples) judgeKill(r *Record, memory int64) {
	switch {
	case !s.NodeRanOut || r.Cause != Exited && r.Cause != OutOfMemory && r.Cause != OverRunLimit:
	case memory > 0 && r.NodeMemoryBytes > memory:
		r.Cause, r.ExitCode, r.Signal = OutOfMemory, 0, 0
	case r.Cause == OutOfMemory:
		r.Cause, r.Reason = Unknown, "it was killed or stalled when the memory that it shared with other jobs ran out"
	}
}
