package web

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"consort/coordinator/jobs"
	"consort/coordinator/state"
)

func TestSortingReadsALimitedNumberOfJobs(t *testing.T) {
	reads := 0
	found, err := readForSorting(jobs.Query{Cursor: "0"}, func(q jobs.Query) (*state.JobPage, error) {
		if q.Cursor != strconv.Itoa(reads) {
			t.Fatalf("read %d has the cursor %q", reads, q.Cursor)
		}
		reads++
		return &state.JobPage{Jobs: []*state.Job{{}}, Next: strconv.Itoa(reads)}, nil
	})
	if err != nil || len(found.Jobs) != sortedReads || found.Next != strconv.Itoa(sortedReads) {
		t.Errorf("an endless list gives %v, %v; want %d pages, and the cursor of the rest", found, err, sortedReads)
	}
}

func TestJobsThatRunKeepTheirPlaces(t *testing.T) {
	const second = 1_000_000
	running := &state.Job{Id: "running", StartedUs: 80 * second}
	list := []*state.Job{
		{Id: "draft"}, running,
		{Id: "long", StartedUs: second, EndedUs: 31 * second}, {Id: "short", StartedUs: second, EndedUs: 11 * second},
	}
	for sort, want := range map[string][]string{
		"ran": {"short", "running", "long", "draft"}, "-ran": {"long", "running", "short", "draft"},
	} {
		o, _ := parseOrder(sort)
		running.EndedUs = 0
		var got []string
		for now, next := time.Unix(100, 0), ""; len(got) == 0 || next != ""; now = now.Add(time.Hour) {
			var all []line
			for _, j := range list {
				all = append(all, jobLine(j, jobs.Given{}))
			}
			from, err := parsePlace(next, now)
			if err != nil {
				t.Fatal(err)
			}
			var lines []*line
			lines, next = o.pageAfter(all, from, 1)
			got = append(got, lines[0].job.Id)
			running.EndedUs = 500 * second
		}
		if !slices.Equal(got, want) {
			t.Errorf("sort=%s, one job on each page: %v, want %v", sort, got, want)
		}
	}
}

func FuzzPlace(f *testing.F) {
	f.Add(place{Key: "night-019", CreatedUs: 5, ID: "j1", AtUs: 7}.String())
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parsePlace(text, time.Unix(1, 0))
		if err != nil || text == "" {
			return
		}
		if again, err := parsePlace(p.String(), time.Unix(2, 0)); err != nil || again != p {
			t.Errorf("%q is %+v, but after writing it %+v, %v", text, p, again, err)
		}
	})
}
