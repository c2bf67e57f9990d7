package jobs

import (
	"testing"
	"time"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestCompareUse checks when a better value is clear.
func TestCompareUse(t *testing.T) {
	const gib = 1 << 30
	job := usedJob{
		asked: siteapi.Resources{Cores: 8, MemoryBytes: 32 * gib}, runLimit: 86400, cores: 0.97, memory: gib, seconds: 500,
	}
	cores := "Ask for 1 instead of 8 cores: no job used more."
	memory := "Ask for 1.5 GiB instead of 32 GiB of memory: no job used more than 1 GiB."
	limit := "Ask for a time limit of 20 m instead of 1 d: no job ran longer than 8 m 20 s."
	for name, c := range map[string]struct {
		jobs      int
		change    func(last *usedJob)
		overLimit int
		limits    definition.Limits
		want      [3]string
	}{
		"clear":         {jobs: 10, want: [3]string{cores, memory, limit}},
		"too few jobs":  {jobs: 4},
		"no jobs":       {},
		"one used all":  {jobs: 10, change: func(j *usedJob) { j.cores, j.memory, j.seconds = 7.5, 30*gib, 80000 }},
		"several tasks": {jobs: 10, change: func(j *usedJob) { j.asked.Tasks = 2 }, want: [3]string{"", "", limit}},
		"over the limit": {jobs: 6, overLimit: 2, want: [3]string{cores, memory,
			"Ask for a longer time limit: 2 of 8 jobs reached their limit."}},
		"once over it": {jobs: 10, overLimit: 1, want: [3]string{cores, memory, ""}},
		"not lower at all": {jobs: 10, limits: definition.Limits{
			Cores: definition.Range[int]{Min: 8}, Memory: definition.Range[config.Size]{Min: 32 * gib},
		}, want: [3]string{"", "", limit}},
	} {
		used := make([]usedJob, c.jobs)
		for i := range used {
			used[i] = job
		}
		if c.change != nil {
			c.change(&used[len(used)-1])
		}
		got := compareUse(used, c.overLimit, &c.limits)
		if texts := [3]string{got.Cores.Advice, got.Memory.Advice, got.Time.Advice}; texts != c.want {
			t.Errorf("%s: %q, want %q", name, texts, c.want)
		}
		if c.jobs > 0 && (got.Memory.Asked != 32*gib || got.Memory.Median != gib || got.Time.Most != 500) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestPercentile(t *testing.T) {
	values := []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	for percent, want := range map[int]int{1: 1, 50: 5, 90: 9, 91: 10, 100: 10} {
		if got := percentile(values, percent); got != want {
			t.Errorf("%d %%: %d, want %d", percent, got, want)
		}
	}
}

func TestRounding(t *testing.T) {
	for bytes, want := range map[int64]int64{0: 1 << 20, 1<<20 + 1: 3 << 19, 5 << 20: 6 << 20, 7 << 30: 8 << 30,
		1 << 62: 1 << 60} {
		if got := roundSize(bytes); got != want {
			t.Errorf("%d bytes: %d, want %d", bytes, got, want)
		}
	}
	for given, want := range map[time.Duration]time.Duration{time.Second: time.Minute, 25 * time.Hour: 48 * time.Hour} {
		if got := roundTime(given); got != want {
			t.Errorf("%s: %s, want %s", given, got, want)
		}
	}
}
