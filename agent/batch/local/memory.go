package local

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	firstSample   = 50 * time.Millisecond // after the start of the job; the pause doubles up to longestSample
	longestSample = time.Minute
)

// memory measures the peak memory of a job's largest process, in bytes.
//
// The kernel reports this for an ended process, but never less than the peak of the process that started it. So for a
// job that needs less memory than the agent, the largest sampled value is used.
type memory struct {
	inherited int64        // peak memory of the agent when it started the job
	sampled   atomic.Int64 // peak memory of the job's processes while they ran
}

// trackMemory samples the memory of the job's processes until the job has ended.
func (p *process) trackMemory(ctx context.Context, gone <-chan struct{}) {
	p.memory.sampled.Store(peakOf(strconv.Itoa(p.pid))) // for a job that ends before the first pause does
	for pause := firstSample; ; pause = min(2*pause, longestSample) {
		select {
		case <-ctx.Done():
			return
		case <-gone:
			return
		case <-time.After(pause):
		}
		p.memory.sampled.Store(max(p.memory.sampled.Load(), largestPeak(p.pid)))
	}
}

// peak returns the peak memory of the job's largest process. usage is nil if an earlier agent started the job.
func (p *process) peak(usage *syscall.Rusage) int64 {
	// The kernel counts pages only roughly, so the same peak of the agent can differ a little between two readings.
	if usage != nil && usage.Maxrss<<10 > p.memory.inherited+p.memory.inherited/8 {
		return usage.Maxrss << 10
	}
	return p.memory.sampled.Load()
}

// largestPeak returns the highest peak memory of a process and its descendants.
func largestPeak(pid int) int64 {
	dir := strconv.Itoa(pid)
	most := peakOf(dir)
	tasks, _ := os.ReadDir(filepath.Join("/proc", dir, "task")) // it may have ended
	for _, task := range tasks {
		children, _ := os.ReadFile(filepath.Join("/proc", dir, "task", task.Name(), "children"))
		for _, child := range strings.Fields(string(children)) {
			if n, err := strconv.Atoi(child); err == nil {
				most = max(most, largestPeak(n))
			}
		}
	}
	return most
}

// peakOf returns the peak memory of one process, named as in /proc, or 0 if it has ended.
func peakOf(process string) int64 {
	data, _ := os.ReadFile(filepath.Join("/proc", process, "status"))
	_, line, _ := strings.Cut(string(data), "\nVmHWM:")
	line, _, _ = strings.Cut(line, " kB")
	kib, _ := strconv.ParseInt(strings.TrimSpace(line), 10, 64) // 0 if there is no such line
	return kib << 10
}
