package jobs

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

const (
	maxUsed  = 200 // recent jobs that are compared
	minClear = 5   // jobs from which a better value is clear
)

// Use compares what recent jobs of a definition asked for with what they used.
type Use struct {
	AllOwners           bool // false: only the jobs of the caller
	Jobs                int  // that completed, at most 200
	Cores, Memory, Time Comparison
}

// Comparison compares one resource. Its values are cores, bytes on one node, or seconds. They are 0 if the
// sites measured nothing.
type Comparison struct {
	Asked  float64 // median; 0 for a run limit means none
	Median float64 // used by half of the jobs
	Most   float64 // 90 % of the jobs used no more
	Advice string  // a sentence with a better value; "" if none is clear
}

// usedJob is a completed job with what its site measured.
type usedJob struct {
	asked    siteapi.Resources
	runLimit int64
	cores    float64 // that were busy on average
	memory   int64
	seconds  float64
}

// Use returns how recent jobs of a definition used what they asked for: those of all owners for a caller who may know
// them, or else those of p.
func (s *Service) Use(ctx context.Context, p auth.Principal, published *definitions.Published) (*Use, error) {
	name := published.Record.Name
	query, none, err := s.stateQuery(p, &Query{Definition: name, Limit: maxUsed})
	if none || err != nil {
		return &Use{}, err
	}
	query.AllOwners = s.cfg.Guard.Allow(p, auth.ReadUse, auth.Definition(name)) == nil

	var used []usedJob
	overLimit := 0
	err = s.view(ctx, func(v *state.View) error {
		query.Phases = []string{string(uws.Aborted)}
		aborted, err := v.Page(query)
		if err != nil {
			return err
		}
		for _, j := range aborted.Jobs {
			if j.OverRunLimit {
				overLimit++
			}
		}

		query.Phases = []string{string(uws.Completed)}
		completed, err := v.Page(query)
		if err != nil {
			return err
		}
		used, err = readUse(v, completed.Jobs)
		return err
	})
	if err != nil {
		return nil, err
	}
	limits := &published.Definition.Limits
	if query.AllOwners {
		limits = new(definition.Limits) // authors can change them
	}
	use := compareUse(used, overLimit, limits)
	use.AllOwners = query.AllOwners
	return use, nil
}

func readUse(v *state.View, completed []*state.Job) ([]usedJob, error) {
	var used []usedJob
	for _, j := range completed {
		if j.ReusedFrom != "" {
			continue
		}
		spec, err := v.Spec(j.Id)
		if err != nil {
			return nil, err
		}
		a, err := v.Attempt(j.Id, j.ResultsEpoch)
		if errors.Is(err, state.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		measured := a.Facts.GetUsage()
		job := usedJob{
			asked: shape.Resources(spec.ResourcesWith(a.RaisedMemory)), runLimit: j.RunLimitSeconds,
			memory: max(measured.GetNodeMemoryBytes(), measured.GetMaxRssBytes()), seconds: measured.GetWallSeconds(),
		}
		if job.seconds > 0 {
			job.cores = measured.GetCpuSeconds() / job.seconds
		}
		job.seconds += float64(a.EarlierPartsMs) / 1000
		used = append(used, job)
	}
	return used, nil
}

// compareUse compares what jobs asked for with what they used. overLimit more jobs reached their run limit.
func compareUse(used []usedJob, overLimit int, limits *definition.Limits) *Use {
	use := &Use{Jobs: len(used)}
	cores := use.Cores.fill(used, func(j *usedJob) (float64, float64) { return float64(j.asked.TotalCores()), j.cores })
	memory := use.Memory.fill(used, func(j *usedJob) (float64, float64) {
		return float64(j.asked.MemoryBytes), float64(j.memory)
	})
	longest := use.Time.fill(used, func(j *usedJob) (float64, float64) { return float64(j.runLimit), j.seconds })

	isMulti := slices.ContainsFunc(used, func(j usedJob) bool { return j.asked.TotalTasks() > 1 })
	if n := max(1, math.Ceil(cores-0.1), float64(limits.Cores.Min)); !isMulti && use.Cores.isClear(cores, n) {
		use.Cores.Advice = fmt.Sprintf("Ask for %.0f instead of %.0f cores: no job used more.", n, use.Cores.Asked)
	}
	// With several processes, samples can miss the peak.
	isMulti = isMulti || cores > 1.1
	size := max(roundSize(int64(memory*1.5)), int64(limits.Memory.Min))
	if !isMulti && use.Memory.isClear(memory, float64(size)) {
		use.Memory.Advice = fmt.Sprintf("Ask for %s instead of %s of memory: no job used more than %s.",
			config.Size(size).Text(), config.Size(use.Memory.Asked).Text(), config.Size(memory).Text())
	}
	limit := roundTime(time.Duration(longest * 2 * float64(time.Second)))
	switch {
	case overLimit*10 > len(used)+overLimit:
		use.Time.Advice = fmt.Sprintf("Ask for a longer time limit: %d of %d jobs reached their limit.",
			overLimit, len(used)+overLimit)
	case overLimit == 0 && use.Time.isClear(longest, limit.Seconds()):
		use.Time.Advice = fmt.Sprintf("Ask for a time limit of %s instead of %s: no job ran longer than %s.",
			config.Duration(limit).Text(), secondsText(use.Time.Asked), secondsText(longest))
	}
	return use
}

func secondsText(seconds float64) string {
	return config.Duration(time.Duration(math.Ceil(seconds)) * time.Second).Text()
}

// fill compares one resource. It returns the greatest use, 0 if too few jobs were measured for an advice.
func (c *Comparison) fill(used []usedJob, of func(*usedJob) (asked, used float64)) (greatest float64) {
	var asked, measured []float64
	for i := range used {
		a, u := of(&used[i])
		asked = append(asked, a)
		if u > 0 {
			measured = append(measured, u)
		}
	}
	slices.Sort(asked)
	slices.Sort(measured)
	if len(asked) > 0 {
		c.Asked = percentile(asked, 50)
	}
	if len(measured) == 0 {
		return 0
	}
	c.Median, c.Most = percentile(measured, 50), percentile(measured, 90)
	if len(measured) < minClear {
		return 0
	}
	return measured[len(measured)-1]
}

// isClear reports whether a smaller value is clearly better: it is at most half of what most jobs ask for.
func (c *Comparison) isClear(greatest, better float64) bool {
	return greatest > 0 && better <= c.Asked/2
}

// roundSize rounds a size up to 1, 1.5, 2, 3, 4, 6 … MiB.
func roundSize(bytes int64) int64 {
	size := int64(1 << 20)
	for ; size < bytes && size < 1<<60; size *= 2 {
		if bytes <= size*3/2 {
			return size * 3 / 2
		}
	}
	return size
}

// roundTime rounds a time up to one that people use.
func roundTime(d time.Duration) time.Duration {
	const m, h = time.Minute, time.Hour
	for _, step := range []time.Duration{m, 2 * m, 5 * m, 10 * m, 20 * m, 30 * m, h, 2 * h, 3 * h, 6 * h, 12 * h} {
		if d <= step {
			return step
		}
	}
	return (d + 24*h - 1).Truncate(24 * h)
}
