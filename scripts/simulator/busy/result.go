package busy

import (
	"slices"
	"time"
)

// Result has the waits of a simulation, from the submission to Consort until the start of the code.
type Result struct {
	Jobs        int     `json:"jobs"`
	WaitP50     float64 `json:"wait_p50_s"`
	WaitP95     float64 `json:"wait_p95_s"`
	WaitMean    float64 `json:"wait_mean_s"`
	MovesPerJob float64 `json:"moves_per_job"`
	// Delayed is the share of all jobs that would have started earlier in a batch queue that they have left.
	Delayed float64 `json:"delayed_by_move"`
}

func (w *world) result() Result {
	if len(w.jobs) == 0 {
		return Result{}
	}

	var waits []float64
	var sum, moves, delayed float64
	for _, j := range w.jobs {
		wait := j.batchJob.started.Sub(time.UnixMicro(j.Place)).Seconds()
		waits = append(waits, wait)
		sum += wait
		moves += float64(j.Moves)
		if j.isDelayed {
			delayed++
		}
	}

	slices.Sort(waits)
	last := len(waits) - 1
	count := float64(len(waits))
	return Result{
		Jobs: len(waits), WaitP50: waits[last/2], WaitP95: waits[last*95/100], WaitMean: sum / count,
		MovesPerJob: moves / count, Delayed: delayed / count,
	}
}
