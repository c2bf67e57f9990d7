package batch

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestEndOfJobScript(t *testing.T) {
	done := &Exit{Cause: Exited}
	for name, c := range map[string]struct {
		evidence
		want Cause // empty: it has not ended
	}{
		"may be requeued":     {evidence{exit: done, status: Status{State: Ending}}, ""},
		"old file exit":       {evidence{exit: done, status: Status{State: Ended, Cause: Exited}, goneFor: 1}, ""},
		"late file exit":      {evidence{status: Status{State: Ended, Cause: Exited}, goneFor: time.Second}, ""},
		"killed at its limit": {evidence{status: Status{State: Ended, Cause: OverRunLimit}, goneFor: time.Second}, OverRunLimit},
		"not listed":          {evidence{exit: done, goneFor: time.Second}, ""},
		"in the accounting":   {evidence{exit: done, goneFor: time.Second, record: Record{Ended: true, Cause: OutOfMemory}}, OutOfMemory},
		"without accounting":  {evidence{exit: done, goneFor: time.Second, noAccounting: true}, Exited},
		"forgotten OOM kill":  {evidence{exit: done, goneFor: time.Minute, hasMemoryKill: true}, OutOfMemory},
		"tolerated OOM kill":  {evidence{exit: done, goneFor: time.Minute, hasMemoryKill: true, status: Status{Cause: Exited}}, Exited},
		"silent accounting":   {evidence{exit: done, goneFor: time.Minute}, Exited},
	} {
		e := c.evidence
		e.isScript = true
		e.started = &Started{Job: "a"}
		e.queryGap = 10 * time.Second
		e.fileDelay = time.Minute
		e.maxMissing = time.Hour
		if got := decide(e).Record.Cause; got != c.want {
			t.Errorf("%s: the cause is %q, want %q", name, got, c.want)
		}
	}
}

func scriptRow(number int) Spec {
	name := strconv.Itoa(number)
	return Spec{Name: name, JobScript: &JobScript{Sweep: "s"}, Row: Row{Sweep: "s", Name: name}}
}

func TestEndedRowsShareQueries(t *testing.T) {
	for ends, want := range map[int]int{0: 0, 1: 1, 20: endQueries} {
		tracker := NewTracker(TrackerConfig{})
		for i := range 30 {
			job := tracker.Follow(scriptRow(i), Ref{}, nil)
			if i >= 30-ends {
				job.noteScriptExit(&Exit{})
			}
		}
		got := 0
		for tracker.claimRowQuery() {
			got++
		}
		if got != want {
			t.Errorf("%d ends cause %d queries, want %d", ends, got, want)
		}
	}
}

func TestRowsAreSubmittedInOrder(t *testing.T) {
	tracker := NewTracker(TrackerConfig{})
	tracker.bursts.expected["11"] = expectation{until: time.Now().Add(time.Hour), row: scriptRow(11).Row}
	for _, i := range []int{10, 12, 1, 9} {
		job := tracker.Follow(scriptRow(i), Ref{}, nil)
		s := &submission{caller: t.Context(), job: job, alone: true, arrived: time.Now()}
		tracker.submits = append(tracker.submits, s)
	}

	got := ""
	for next, _, _ := tracker.nextSubmits(); next != nil; next, _, _ = tracker.nextSubmits() {
		got += " " + next[0].job.spec.Name
		tracker.dropSubmission(next[0])
	}
	if want := " 1 9 10"; got != want {
		t.Errorf("while row 11 is prepared, the next rows are%s, want%s", got, want)
	}
}

func TestRowsArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := NewTracker(TrackerConfig{})
		for i := range 100 {
			job := tracker.Follow(scriptRow(i), Ref{}, nil)
			tracker.submits = append(tracker.submits, &submission{caller: t.Context(), job: job, alone: true})
		}
		begun := time.Now()
		for len(tracker.submits) > 0 {
			next, _, left := tracker.nextSubmits()
			time.Sleep(left)
			for _, s := range next {
				tracker.dropSubmission(s)
			}
		}
		if took, want := time.Since(begun), (100-rowBurst)*rowGap; took != want {
			t.Errorf("100 rows took %v, want %v", took, want)
		}
	})
}

func TestOnlyTheEndOfAnArrayIsUrgent(t *testing.T) {
	tracker := NewTracker(TrackerConfig{})
	var tasks []*Job
	for _, task := range []string{"1", "2", "3"} {
		tasks = append(tasks, tracker.Follow(taskSpec("s", task), Ref{ID: "7_" + task}, nil))
	}

	for i, task := range tasks {
		task.noteScriptExit(new(Exit))
		isLast := i == len(tasks)-1
		if isAsked := tracker.claimEarlyQuery() || tracker.needsRowQuery(); isAsked != isLast {
			t.Errorf("the end of task %d causes an early query: %v, want %v", i+1, isAsked, isLast)
		}
	}
}
