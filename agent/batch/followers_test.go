package batch

import (
	"testing"

	"consort/shared/siteapi"
)

func TestFollowersLeaveFirst(t *testing.T) {
	tracker := NewTracker(TrackerConfig{})
	follow := func(name, id, own, source string) *Job {
		spec := Spec{Name: name, Job: name, JobScript: &JobScript{Dependency: own}}
		if source != "" {
			spec.JobScript.After = [][]siteapi.Dependency{{{Kind: "afterany", Source: source}}}
		}
		j := tracker.Follow(spec, Ref{ID: id}, nil)
		j.live = []Ref{j.ref}
		return j
	}
	first := follow("first", "1", "", "")
	second := follow("second", "2", "singleton", "first")
	third := follow("third", "3", "afterok:9:2", "")
	other := follow("other", "4", "afterok:11", "elsewhere")
	wantCancel := func(situation string, want bool) {
		t.Helper()
		tracker.claimEarlyQuery()
		tracker.cutOffFollowers()
		if got := first.needsCancel(); got != want {
			t.Errorf("%s, the first job is cancelled: %t, want %t", situation, got, want)
		}
	}

	first.Withdraw()
	wantCancel("while its follower can start", false)
	second.Withdraw()
	wantCancel("while the follower of its follower can start", false)
	third.evidence.cancelSent = true
	wantCancel("when all followers have left", true)

	for j, want := range map[*Job]CutOff{second: {MustReturn: true}, third: {ID: "2"}, other: {}} {
		if got := j.evidence.cutOff; got != want {
			t.Errorf("%s has %+v, want %+v", j.spec.Name, got, want)
		}
	}
}

func TestFailedDependencyReleasesFollowers(t *testing.T) {
	for _, hasOwnCondition := range []bool{true, false} {
		spec := taskSpec("s", "1")
		if hasOwnCondition {
			spec.JobScript.After = [][]siteapi.Dependency{{{Kind: "aftercorr", Source: "earlier"}}}
		}
		j := NewTracker(TrackerConfig{}).Follow(spec, Ref{ID: "7_1"}, nil)
		j.evidence.waitsInVain = true
		j.Withdraw()
		if got := j.mayRunLater(); got == hasOwnCondition {
			t.Errorf("with a condition of its own: %t, the task may run later: %t, want the opposite", hasOwnCondition, got)
		}
	}
}
