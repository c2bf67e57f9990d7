package local

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"consort/agent/batch"
	"consort/shared/siteapi"
)

const (
	firstSample   = 50 * time.Millisecond // after the start of the job
	longestSample = 30 * time.Second
	costlySample  = 8 << 30 // bytes from which the kernel needs noticeable time to count them
)

// memory measures the peak memory of a job's largest process, in bytes.
//
// The kernel reports this for an ended process, but never less than the peak of the process that started it. So for a
// job that needs less memory than the agent, the largest sampled value is used.
type memory struct {
	inherited int64        // peak memory of the agent when it started the job
	sampled   atomic.Int64 // peak memory of the job's processes while they ran

	total, cpuTicks atomic.Int64 // the highest samples of all processes together

	current atomic.Pointer[siteapi.CurrentUse]
}

// trackMemory samples the memory of the job's processes until the job has ended.
func (p *process) trackMemory(ctx context.Context, gone <-chan struct{}) {
	p.memory.sampled.Store(peakOf(strconv.Itoa(p.pid))) // for a job that ends before the first pause does
	began := time.Now()
	var before sample
	var beforeAt time.Time
	for pause := firstSample; ; {
		select {
		case <-ctx.Done():
			return
		case <-gone:
			return
		case <-time.After(pause):
		}

		sampledAt := time.Now()
		now := p.takeSample()
		if !beforeAt.IsZero() {
			computed := time.Duration(max(0, now.cpuTicks-before.cpuTicks)) * tick
			p.memory.current.Store(&siteapi.CurrentUse{
				MemoryBytes: now.total, PeakMemoryBytes: max(p.memory.total.Load(), p.memory.sampled.Load()),
				BusyCores: computed.Seconds() / sampledAt.Sub(beforeAt).Seconds(),
			})
		}
		before = now
		beforeAt = sampledAt

		pause = min(2*pause, max(time.Second, time.Since(began)/10), longestSample)
		if p.memory.total.Load() > costlySample {
			pause += 30 * time.Since(sampledAt)
		}
	}
}

func (p *process) takeSample() sample {
	var s sample
	s.addTree(p.pid)
	p.memory.sampled.Store(max(p.memory.sampled.Load(), s.largest))
	p.memory.total.Store(max(p.memory.total.Load(), s.total))
	p.memory.cpuTicks.Store(max(p.memory.cpuTicks.Load(), s.cpuTicks))
	return s
}

// Measure implements batch.Measurer with the last two samples.
func (s *System) Measure(_ context.Context, id string) *siteapi.CurrentUse {
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.jobs[id]; j != nil && j.memory != nil {
		return j.memory.current.Load()
	}
	return nil
}

// samples returns what is known of an ended job.
func (p *process) samples(usage *syscall.Rusage) batch.Samples {
	return batch.Samples{
		LargestBytes: p.peak(usage),
		TotalBytes:   p.memory.total.Load(),
		CPUSeconds:   (time.Duration(p.memory.cpuTicks.Load()) * tick).Seconds(),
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

// sample is one look at the processes of a job.
type sample struct{ largest, total, cpuTicks int64 }

// addTree adds a process and its descendants. Pss counts a page that they share only once.
func (s *sample) addTree(pid int) {
	dir := strconv.Itoa(pid)
	st, _ := readStat(pid) // it may have ended
	s.largest, s.cpuTicks = max(s.largest, peakOf(dir)), s.cpuTicks+st.cpuTicks
	s.total += cmp.Or(readSize(dir, "smaps_rollup", "Pss"), readSize(dir, "status", "VmRSS"))

	tasks, _ := os.ReadDir(filepath.Join("/proc", dir, "task"))
	for _, task := range tasks {
		children, _ := os.ReadFile(filepath.Join("/proc", dir, "task", task.Name(), "children"))
		for _, child := range strings.Fields(string(children)) {
			if n, err := strconv.Atoi(child); err == nil {
				s.addTree(n)
			}
		}
	}
}

// peakOf returns the peak memory of one process, named as in /proc, or 0 if it has ended.
func peakOf(process string) int64 { return readSize(process, "status", "VmHWM") }

// readSize returns the bytes in a line of a file of a process.
func readSize(process, file, key string) int64 {
	data, _ := os.ReadFile(filepath.Join("/proc", process, file))
	_, line, _ := strings.Cut(string(data), "\n"+key+":")
	line, _, _ = strings.Cut(line, " kB")
	kib, _ := strconv.ParseInt(strings.TrimSpace(line), 10, 64) // 0 if there is no such line
	return kib << 10
}
