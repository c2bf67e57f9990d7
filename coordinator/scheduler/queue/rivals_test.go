package queue_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"consort/coordinator/scheduler/queue"
	siteids "consort/shared/ids"
	"consort/shared/siteapi"
)

var pinned = ask{wanted: []string{"small"}}

// frees lets the site small report idle cores, and returns the jobs that it gets and those that are recalled.
func (f *clusters) frees(cores int) string {
	f.polls["small"].Free = siteapi.Capacity{Slots: cores, Cores: cores}
	f.batchQueue("small").Idle = node(cores)
	f.poll()
	leased := ids(f.Match("small", 100, f.now))
	f.batchQueue("small").Idle = nil
	return leased + " | " + f.after(0)
}

// withRows returns clusters in which ada runs a job at small, and has more jobs for that site in the queue.
func withRows(t *testing.T) *clusters {
	f := newClusters(t)
	f.SetRun(queue.Run{Job: "running", Owner: "ada", Site: "small", Room: pinned.needs("ada").Capacity(), Leased: f.now})
	for i := range 8 {
		f.put(fmt.Sprint("row", i), "ada", pinned)
	}
	return f
}

func TestWaitingJobHasItsTurnAtFreeSite(t *testing.T) {
	for name, c := range map[string]struct {
		setUp func(f *clusters)
		cores int
		want  string
	}{
		"another user's job": {func(f *clusters) { f.waitAt("big", "bob", "bob", ask{}) }, 1, " | bob"},
		"waiting jobs do not count as use, moving ones do": {func(f *clusters) {
			for i := range 9 {
				f.waitAt("big", fmt.Sprint("bob", i), "bob", ask{})
			}
		}, 3, "row0 | bob7 bob8"},
		"a user who has had more": {func(f *clusters) {
			f.SetRun(queue.Run{Job: "wide", Owner: "bob", Site: "big", Room: siteapi.Capacity{Cores: 8}, Leased: f.now})
			f.waitAt("big", "bob", "bob", ask{})
		}, 1, "row0 | "},
		"the same user's job": {func(f *clusters) { f.waitAt("big", "own", "ada", ask{}) }, 1, "row0 | "},
		"the same user's urgent job": {func(f *clusters) {
			f.waitAt("big", "own", "ada", ask{})
			f.jobs["own"].Priority = 1
		}, 1, " | own"},
		"the turn goes to the user's job without a site": {func(f *clusters) {
			for i := range 9 {
				f.waitAt("big", fmt.Sprint("bob", i), "bob", ask{})
			}
			f.put("queued", "bob", pinned)
		}, 1, "queued | "},
		"a job that an operator has put first": {func(f *clusters) {
			f.waitAt("big", "own", "ada", ask{})
			f.jobs["own"].First = true
		}, 1, " | own"},
		"a job that does not fit": {func(f *clusters) { f.waitAt("big", "bob", "bob", ask{cores: 2}) }, 1, "row0 | "},
		"a job at a personal site": {func(f *clusters) {
			f.addFullSite(siteids.PersonalSite("bob", "home"), 4)
			f.waitAt(siteids.PersonalSite("bob", "home"), "bob", "bob", ask{})
		}, 1, "row0 | "},
	} {
		t.Run(name, func(t *testing.T) {
			f := withRows(t)
			c.setUp(f)
			f.Rebuild()
			f.want("recalled while small is full", f.after(queue.MinPatience), "")
			f.want("leased | recalled", f.frees(c.cores), c.want)
		})
	}
}

// The site never stays free, because the rows take its room. So the time since its first offer is the evidence.
func TestLongWaitingJobIsNotPassedForEver(t *testing.T) {
	f := withRows(t)
	f.waitAt("big", "bob", "bob", ask{})
	f.after(time.Hour)
	f.want("leased | recalled at first", f.frees(1), "row0 | ")
	f.after(10 * time.Minute)
	f.want("leased | recalled later", f.frees(1), " | bob")
}

// Rows of one core end one at a time, so the site never has room for a wider job by itself.
func TestSiteKeepsRoomForWideWaitingJob(t *testing.T) {
	f := newClusters(t)
	row := ask{limit: 300, wanted: []string{"small"}}
	for i := range 200 {
		f.put(fmt.Sprint("row", i), "ada", row)
	}
	running := strings.Fields(f.offer("small", 4))
	f.waitAt("big", "bob", "bob", ask{cores: 4})
	f.polls["small"].Free = siteapi.Capacity{}

	began := f.now
	for len(f.Recalls()) == 0 && f.Len() > 0 {
		f.after(30 * time.Second)
		if len(running) > 0 {
			f.EndRun(running[0], f.now)
			running = running[1:]
		}
		leased, _, _ := strings.Cut(f.frees(4-len(running)), "|")
		for _, job := range strings.Fields(leased) {
			f.StartRun(job, f.now)
			running = append(running, job)
		}
	}
	if waited := f.now.Sub(began); f.Len() == 0 || waited > queue.Patience+10*time.Minute {
		t.Errorf("the wide job has waited %v with %d rows left, want a move soon after %v", waited, f.Len(), queue.Patience)
	}
}
