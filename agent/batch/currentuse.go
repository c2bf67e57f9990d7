package batch

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"consort/agent/jobfile"
	"consort/shared/siteapi"
)

// measureGap is the usual time between two questions to a batch system about the use of one job.
const measureGap = 30 * time.Second

// Measurer is implemented by a System that knows what a running batch job uses.
type Measurer interface {
	// Measure returns the use of all processes of the batch job, or nil if that is not known.
	Measure(ctx context.Context, id string) *siteapi.CurrentUse
}

// lastMeasurement is the last answer of a Measurer.
type lastMeasurement struct {
	mu   sync.Mutex
	time time.Time
	use  *siteapi.CurrentUse
}

// CurrentUse returns the last measurement of a running job, or nil. The wrapper takes its samples anyway, so the batch
// system is asked only about processes that the wrapper does not see.
func (j *Job) CurrentUse(ctx context.Context) *siteapi.CurrentUse {
	t := j.tracker
	t.mu.Lock()
	id := j.ref.ID
	t.mu.Unlock()

	system, canMeasure := t.system.(Measurer)
	if canMeasure && t.direct {
		return system.Measure(ctx, id)
	}

	sampled := readCurrentUse(j.spec)
	isUnseen := j.spec.JobScript != nil || sampled != nil && sampled.Partial
	if canMeasure && isUnseen && !j.IsPacked() {
		if measured := j.measured.renew(ctx, t, system, id); measured != nil {
			return measured
		}
	}
	return sampled
}

func (last *lastMeasurement) renew(ctx context.Context, t *Tracker, system Measurer, id string) *siteapi.CurrentUse {
	last.mu.Lock()
	defer last.mu.Unlock()
	gap := measureGap
	if last.use == nil { // the job may have just started
		gap /= 3
	}
	if time.Since(last.time) < gap || !t.claimMeasurement() {
		return last.use
	}
	use := system.Measure(ctx, id)
	if use != nil && last.use != nil {
		use.PeakMemoryBytes = max(use.PeakMemoryBytes, last.use.PeakMemoryBytes)
	}
	last.use = use
	last.time = time.Now()
	return use
}

// claimMeasurement reports whether the administrator's gap allows a question about any job now, and counts it.
func (t *Tracker) claimMeasurement() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.measured) < t.allowedGap(0) {
		return false
	}
	t.measured = time.Now()
	return true
}

func readCurrentUse(spec Spec) *siteapi.CurrentUse {
	_, _ = jobfile.Refresh(spec.Dir) // otherwise the file seems to be missing for a while
	data, _, _ := readMarker(spec.Dir, usageFile)
	_, last, _ := strings.Cut(string(data), "\n")
	var kibibytes, percent int64
	if _, err := fmt.Sscanf(last, "%d %d\n", &kibibytes, &percent); err != nil || kibibytes < 0 || kibibytes > 1<<48 {
		return nil
	}

	highest := ReadSamples(spec.Dir)
	return &siteapi.CurrentUse{
		MemoryBytes: kibibytes << 10, PeakMemoryBytes: max(highest.TotalBytes, highest.LargestBytes),
		BusyCores: float64(max(0, percent)) / 100, Partial: highest.HasSteps || spec.Resources.Nodes > 1,
	}
}
