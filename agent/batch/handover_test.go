package batch

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"consort/shared/siteapi"
)

func taskSpec(sweep, task string) Spec {
	return Spec{Name: sweep + task, Job: sweep + task, JobScript: &JobScript{Sweep: sweep, Task: task}}
}

func TestArrayWaitsUntilWhole(t *testing.T) {
	tracker := NewTracker(TrackerConfig{})
	ready := func(ctx context.Context, task string) {
		spec := taskSpec("s", task)
		tracker.enqueueHandOver(&submission{caller: ctx, job: tracker.Follow(spec, Ref{}, nil), kind: spec.kind()})
	}
	want := func(situation string, members int) {
		t.Helper()
		got := 0
		if next, _ := tracker.nextHandOver(); next != nil {
			got = len(next.members)
		}
		if got != members {
			t.Errorf("%s, the next array has %d tasks, want %d", situation, got, members)
		}
	}

	tracker.Intend("s0", "s")
	ready(t.Context(), "0")
	want("while leases may follow", 0)

	tracker.SetArrayOrders(map[string]siteapi.ArrayOrder{"s": {IsWhole: true}})
	tracker.Intend("s1", "s")
	giveUp := tracker.Intend("s2", "s")
	aborted, abort := context.WithCancel(t.Context())
	ready(aborted, "2")
	want("while a task is prepared", 0)

	ready(t.Context(), "1")
	want("when all are ready", 3)
	abort()
	giveUp()
	want("after an abort of one task", 2)
}

func TestConditionsForSlurm(t *testing.T) {
	tracker := NewTracker(TrackerConfig{})
	follow := func(sweep, task, id string, state State) {
		tracker.Follow(taskSpec(sweep, task), Ref{ID: id}, nil).evidence.status.State = state
	}
	follow("job", "", "5", Running)
	follow("forgotten", "", "6", "")
	follow("array", "1", "7_1", Queued)
	follow("array", "2", "7_2", Queued)
	follow("retried", "1", "8_1", Running)
	follow("retried", "2", "9_2", Queued)
	tracker.lastQuery = time.Now().Add(time.Second)
	tracker.handed.completed["done"] = time.Now()
	tracker.Intend("prepared", "")

	for text, want := range map[string]any{
		"afterok:job,afterany:array":    "afterok:5,afterany:7",
		"afterok:job?afternotok:array2": "afterok:5?afternotok:7_2",
		"aftercorr:array1":              "aftercorr:7",
		"afterok:done,after:job":        "after:5",
		"afterok:job?afterok:done":      "",
		"aftercorr:array2":              ErrCannotWait,
		"afternotok:done":               ErrCannotWait,
		"afterany:forgotten":            ErrCannotWait,
		"afterany:unknown":              ErrCannotWait,
		"afterok:retried":               ErrCannotWait,
		"singleton:job":                 ErrCannotWait,
		"afterok:prepared":              errEarly,
	} {
		spec := taskSpec("next", "1")
		for condition := range strings.SplitSeq(text, ",") {
			var alternatives []siteapi.Dependency
			for part := range strings.SplitSeq(condition, "?") {
				kind, source, _ := strings.Cut(part, ":")
				alternatives = append(alternatives, siteapi.Dependency{Kind: kind, Source: source})
			}
			spec.JobScript.After = append(spec.JobScript.After, alternatives)
		}

		conditions, err := tracker.conditionsOf([]*submission{{job: &Job{spec: spec}}})
		wantErr, _ := want.(error)
		if got := strings.Join(conditions, ","); !errors.Is(err, wantErr) || err == nil && got != want {
			t.Errorf("%s gives %q and %v, want %v", text, got, err, want)
		}
	}
}
