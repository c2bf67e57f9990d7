package state

import (
	"slices"
	"testing"
	"time"

	"consort/shared/ids"
)

func TestEachMakerIsFoundAmongFewKeys(t *testing.T) {
	for _, gap := range []time.Duration{time.Millisecond, time.Minute, 24 * time.Hour} {
		var jobs []string
		for i := range 3000 {
			jobs = append(jobs, ids.NewJob(time.Unix(1.8e9, 0).Add(time.Duration(i)*gap)))
		}

		if few := ShortenMakers(jobs[:maxMakers]); !slices.Equal(few, jobs[:maxMakers]) {
			t.Errorf("%d jobs have the makers %v, want their whole ids", maxMakers, few)
		}
		makers := ShortenMakers(jobs)
		if len(makers) > maxMakers {
			t.Errorf("a job every %s gives %d makers, want at most %d", gap, len(makers), maxMakers)
		}
		for _, job := range jobs {
			if !slices.ContainsFunc(MakerStarts(job), func(start string) bool { return slices.Contains(makers, start) }) {
				t.Fatalf("the makers are %v, want a start of %s among them", makers, job)
			}
		}
	}
}
