package history

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func stepWith(job, path string, second int64) *Step {
	out := Output{Content: Content{"same", 1, second * 1e9}, Job: job, Delivered: second, IsCopy: job == "copier"}
	return &Step{Name: job, Kind: Run, Dir: "/p", Started: time.Unix(second, 0), IsDelivered: true, Outputs: map[string]Output{path: out}}
}

func TestMakers(t *testing.T) {
	r := New()
	r.Add(stepWith("copier", "/p/c", 1))
	r.Add(stepWith("second", "/p/a", 20))
	r.Add(stepWith("first", "/p/a", 10))
	r.Add(stepWith("other", "/p/b", 30))

	for _, c := range []struct {
		path     string
		modified int64
		want     string
	}{
		{"/p/a", 40, "second"}, {"/p/c", 40, "copier"}, {"/p/raw", 5, ""}, {"/p/copy", 15, "first"},
		{"/p/copy", 25, "second"}, {"/p/copy", 35, "other second"}, {"/q/copy", 25, ""},
	} {
		var jobs []string
		for _, made := range r.Makers(c.path[:2], c.path, Content{"same", 1, c.modified * 1e9}) {
			jobs = append(jobs, made.Job)
		}
		if got := strings.Join(jobs, " "); got != c.want {
			t.Errorf("%s of second %d comes from %q, want %q", c.path, c.modified, got, c.want)
		}
	}
}

func TestPrune(t *testing.T) {
	r := New()
	r.Add(stepWith("kept", "/p/b", 0))
	for i := range int64(300) {
		r.Add(stepWith(fmt.Sprint(i), "/p/a", i+1))
	}
	r.Prune("/p")
	if len(r.Steps()) != 102 || r.Step("kept") == nil || r.Step("299") == nil {
		t.Errorf("%d steps are left, want the 2 that have files and the 100 newest others", len(r.Steps()))
	}
}

func TestPruneSparesWithheldFiles(t *testing.T) {
	r := New()
	for i := range int64(300) {
		r.Add(stepWith(fmt.Sprint(i), "/p/a", i+1))
	}
	r.Step("1").NeededUntil = time.Now().Add(time.Hour)
	r.Step("2").NeededUntil = time.Now().Add(-time.Hour)
	r.Prune("/p")
	if r.Step("1") == nil || r.Step("2") != nil {
		t.Error("want the step whose files the server still has, and not the one whose files have expired")
	}
}
