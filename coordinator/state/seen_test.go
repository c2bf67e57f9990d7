package state

import (
	"slices"
	"testing"

	"consort/coordinator/command"
)

func TestUnseenProblems(t *testing.T) {
	w := newTestStore(t).setUp()
	fail := func(n int, class string) {
		epoch := w.running(n)
		w.ok(&command.FailAttempt{Job: jobID(n), Epoch: epoch, Site: "obs", Class: class})
	}
	want := func(numbers ...int) {
		t.Helper()
		var ids, got []string
		for _, n := range numbers {
			ids = append(ids, jobID(n))
		}
		w.view(func(v *View) error {
			jobs, err := v.UnseenProblems("alice", 10)
			for _, j := range jobs {
				got = append(got, j.Id)
			}
			return err
		})
		if !slices.Equal(got, ids) {
			t.Errorf("unseen: %v, want %v", got, ids)
		}
	}

	w.completed(1)
	fail(2, "user")
	fail(3, "run-limit")
	fail(4, "quota") // HELD
	w.ok(&command.AbortJob{Id: jobID(5), Epoch: w.running(5)})
	w.running(6)
	w.ok(&command.AbortJob{Id: jobID(6)})
	fail(7, "user")
	other := createJob(8)
	other.Owner = "bob"
	w.ok(other)
	want(7, 5, 4, 3, 2)

	for range 2 {
		w.ok(&command.MarkSeen{Id: jobID(3)})
	}
	w.expect(command.Result_ILLEGAL_PHASE, &command.MarkSeen{Id: jobID(4)})
	w.expect(command.Result_NOT_FOUND, &command.MarkSeen{Id: jobID(99)})
	w.ok(&command.DeleteJobs{Ids: []string{jobID(7)}})
	want(5, 4, 2)
	w.ok(&command.AbortJob{Id: jobID(4)})
	w.archive(5)
	w.reopen()
	want(2)

	w.view(func(v *View) error {
		if jobs, err := v.UnseenProblems("alice", 0); len(jobs) != 0 || err != nil {
			t.Errorf("with limit 0: %v, %v", jobs, err)
		}
		return nil
	})
}
