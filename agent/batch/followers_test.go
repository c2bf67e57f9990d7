package batch

import (
	"context"
	"errors"
	"testing"

	"consort/shared/siteapi"
)

func TestFollowersLeaveFirst(t *testing.T) {
	config := TrackerConfig{Work: t.TempDir(), HasJobScripts: true}
	tracker := NewTracker(config)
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

	for j, want := range map[*Job]CutOff{second: {MustReturn: true}, other: {}} {
		if got := j.evidence.cutOff; got != want {
			t.Errorf("%s has %+v, want %+v", j.spec.Name, got, want)
		}
	}
	if got := third.evidence.cutOff.Failed; got == nil || got.Condition != "afterok:2" {
		t.Errorf("the job with Slurm's id has the failure %v, want one of afterok:2", got)
	}

	late := NewTracker(config).Follow(third.spec, Ref{}, nil)
	ended, cancel := context.WithCancel(t.Context()) // so that an accepted submit does not wait
	cancel()
	if err := late.Submit(ended, nil); !errors.Is(err, ErrRejected) {
		t.Errorf("after a restart, a submit with the same dependency gives %v, want a refusal", err)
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
