package state

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

func withPublicLevel(t *testing.T) *testStore {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelNextRelease})
	return w
}

func publishJob(n int, files ...string) *command.PublishResult {
	return &command.PublishResult{Job: jobID(n), Author: "Ada", Title: "Fit", Files: files, List: "a"}
}

func (w *testStore) wantPublic(n int, want bool, when string) {
	w.t.Helper()
	if got := len(w.s.Accounts().PublicResults(w.head(jobID(n)).HistoryOf)) > 0; got != want {
		w.t.Errorf("%s: job %d is public: %t, want %t", when, n, got, want)
	}
}

func TestRefusalsOfPublicResult(t *testing.T) {
	w := withPublicLevel(t)
	for n := range 3 {
		w.completed(n)
	}
	w.archive(2)
	w.running(3)
	foreign := createJob(4)
	foreign.Owner = "eve"
	w.ok(foreign)

	mark := func(n int) *command.MarkHistory {
		return &command.MarkHistory{Job: jobID(0), History: []string{jobID(n)}, List: "a"}
	}
	for _, c := range []struct {
		want command.Result_Code
		body proto.Message
	}{
		{command.Result_NOT_FOUND, publishJob(0)}, // not marked
		{command.Result_OK, mark(0)},
		{command.Result_OK, mark(2)},
		{command.Result_ILLEGAL_PHASE, mark(3)},
		{command.Result_NOT_FOUND, mark(4)},
		{command.Result_NOT_FOUND, mark(5)},
		{command.Result_ILLEGAL_PHASE, publishJob(3)},
		{command.Result_INVALID, &command.PublishResult{Job: jobID(0), Title: "Fit"}},
		{command.Result_NOT_FOUND, publishJob(0, jobID(1)+"/answer")},
		{command.Result_NOT_FOUND, publishJob(0, jobID(2)+"/answer")},
		{command.Result_NOT_FOUND, publishJob(0, "answer")},
		{command.Result_OK, &command.WithdrawResult{Job: jobID(0)}},
		{command.Result_OK, publishJob(0)},
		{command.Result_OK, publishJob(0)},
		{command.Result_ILLEGAL_PHASE, &command.DeleteJobs{Ids: []string{jobID(1), jobID(2)}}},
	} {
		w.expect(c.want, c.body)
	}
	w.archive(0)
	w.phase(jobID(0), "COMPLETED")
}

func TestLongHistoryBecomesPublicAtOnce(t *testing.T) {
	const jobs = maxKeys/4 + 10
	w := withPublicLevel(t)
	w.completed(0)
	mark := &command.MarkHistory{Job: jobID(0), History: []string{jobID(0)}, List: "a"}
	for n := 1; n < jobs; n++ {
		w.ok(createJob(n))
		w.ok(&command.AbortJob{Id: jobID(n)})
		mark.History = append(mark.History, jobID(n))
	}

	commands := 1
	for !w.ok(mark).Done {
		commands++
	}
	if commands < 2 {
		t.Fatal("one command has marked all jobs, want a history that needs several")
	}
	w.wantPublic(1, false, "after the marks")

	w.ok(publishJob(0))
	w.reopen()
	w.wantPublic(jobs-1, true, "after a restart")

	w.ok(&command.WithdrawResult{Job: jobID(0)})
	w.wantPublic(jobs-1, false, "after the withdrawal")
	w.ok(&command.DeleteJobs{Ids: []string{jobID(0), jobID(1)}})
}
