package nodestest

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const scanCode = `format = 2
name = "scan"
version = "1"
title = "Scan"
run.command = ["/bin/true"]
parameter = [{ name = "x", type = "double", default = 0 }]
output = [{ name = "answer", main = true, file = "answer.txt" }]
`

// scanWorld has a sweep of four rows. Its site has the first three, and has reported no start.
type scanWorld struct {
	*coordtest.World
	rows []*coordtest.Attempt
}

func newScanWorld(t *testing.T, n *coordtest.Node) *scanWorld {
	w := &scanWorld{World: &coordtest.World{T: t, Node: n}}
	w.Site = w.AddSite("paris")
	code := noError(definition.Load(fstest.MapFS{"definition.toml": {Data: []byte(scanCode)}}, "."))
	noError(w.API().Publish(t.Context(), code, false))

	w.post(http.StatusCreated, "", `{"name": "s", "definition": "scan", "each": [{"name": "x", "text": "1..4"}]}`)
	for range 3 {
		w.rows = append(w.rows, w.Site.TakeLease())
	}
	return w
}

func withScan(t *testing.T, test func(w *scanWorld)) {
	coordtest.FakeTime(t, func(t *testing.T) {
		test(newScanWorld(t, startWith(t, coordtest.NewConfig(t, simulated))))
	})
}

func (w *scanWorld) post(status int, path, body string) string {
	w.T.Helper()
	return w.Want(status, w.Do(coordtest.Request{
		Method: http.MethodPost, Path: "/api/v1/sweeps" + path, Token: coordtest.Operator,
		Type: "application/json", Body: strings.NewReader(body),
	})).Text()
}

func (w *scanWorld) sweep() *userapi.Sweep {
	time.Sleep(time.Second) // of simulated time, in which the leader does all that it can
	return noError(w.API().Sweep(w.T.Context(), "s"))
}

func (w *scanWorld) waiting() (all []siteapi.AttemptInfo) {
	for _, a := range w.rows {
		all = append(all, siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch, Recallable: true})
	}
	return all
}

func (w *scanWorld) wantRecalls(answer *siteapi.PollResponse, want ...int) {
	w.T.Helper()
	var got []int
	for i, a := range w.rows {
		if slices.Contains(answer.Recall, siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}) {
			got = append(got, i)
		}
	}
	if !slices.Equal(got, want) || len(answer.Cancel) > 0 {
		w.T.Fatalf("the poll recalls rows %v and cancels %v, want %v and no cancel", got, answer.Cancel, want)
	}
}

func (w *scanWorld) poll() *siteapi.PollResponse {
	w.sweep()
	return w.Site.Poll(0, 0, w.waiting()...)
}

func (w *scanWorld) giveBack(row int) {
	w.T.Helper()
	w.Want(http.StatusOK, w.Site.Post(w.rows[row].Path()+"/return", siteapi.ReturnRequest{Reason: "recalled"}))
}

func (w *scanWorld) complete(row int) { w.rows[row].Commit(siteapi.Facts{}, coordtest.MainOutput("1")) }

// wantRows compares the phases of the rows. A row without a job is "-".
func (w *scanWorld) wantRows(want string) {
	w.T.Helper()
	w.sweep()
	var list userapi.SweepRows
	w.JSON(coordtest.Operator, "/sweeps/s/rows", &list)

	var phases []string
	for _, row := range list.Rows {
		if row.Job == "" {
			row.Phase = "-"
		}
		phases = append(phases, row.Phase)
	}
	if got := strings.Join(phases, " "); got != want {
		w.T.Fatalf("the rows are %q, want %q", got, want)
	}
}

func (w *scanWorld) wantNote(words ...string) {
	w.T.Helper()
	w.WantWords(strings.Join(w.sweep().Notes, "\n"), words...)
}

func TestPauseTakesOnlyReturnedRows(t *testing.T) {
	withScan(t, func(w *scanWorld) {
		held := w.HoldPoll(w.Site, w.Site.PollRequest(0, 50, w.waiting()...))
		w.post(http.StatusNoContent, "/s/pause", "{}")
		w.wantRecalls(&(<-held).PollResponse, 0, 1, 2)
		w.wantRows("QUEUED QUEUED QUEUED -")
		w.wantNote("recalling 3 rows from site paris")

		time.Sleep(5 * time.Minute)
		w.wantNote("3 rows at site paris may still run", "offline")

		w.complete(0)
		w.rows[1].Report("running")
		w.wantRecalls(w.poll(), 2)
		w.giveBack(2)
		w.giveBack(2) // as after a lost answer
		w.wantRows("COMPLETED EXECUTING - -")

		w.post(http.StatusNoContent, "/s/resume", "{}")
		w.wantRows("COMPLETED EXECUTING QUEUED QUEUED")
	})
}

func TestPauseAtOutdatedAgent(t *testing.T) {
	withScan(t, func(w *scanWorld) {
		w.Site.ChangePoll = outdate
		wantReminder(w.T, w.Site, "install.sh", w.waiting()...)
		w.post(http.StatusNoContent, "/s/pause", "{}")
		w.wantNote("3 rows at site paris may still run", "needs an upgrade")
	})
}

func TestPauseTakesUnconfirmedLeaseBack(t *testing.T) {
	withScan(t, func(w *scanWorld) {
		lease := w.Site.Poll(1, 5, w.waiting()...).Leases[0]
		w.post(http.StatusNoContent, "/s/pause", "{}")
		w.poll()
		w.wantRows("QUEUED QUEUED QUEUED -")

		if kept := w.Site.Confirm(siteapi.AttemptRef{Job: lease.Job, Epoch: lease.Epoch}); len(kept) > 0 {
			w.T.Errorf("the site may start %v, want the confirmation refused", kept)
		}
	})
}

func TestLowerLimitRecallsNewestRows(t *testing.T) {
	withScan(t, func(w *scanWorld) {
		w.post(http.StatusNoContent, "/s/resume", `{"parallel": 2}`)
		w.wantRecalls(w.poll(), 2)

		w.rows[2].Report("running")
		w.wantRecalls(w.poll(), 1)
		w.giveBack(1)
		w.wantRows("QUEUED - EXECUTING -")
	})
}

func TestStopAfterFailuresKeepsStartedRows(t *testing.T) {
	withScan(t, func(w *scanWorld) {
		w.post(http.StatusNoContent, "/s/resume", `{"maxFailures": 1}`)
		w.rows[0].Fail(definition.ClassUser, "no stars", siteapi.Facts{})
		w.wantRecalls(w.poll(), 1, 2)
		w.giveBack(2)
		w.wantRows("ERROR QUEUED - -")

		w.WantWords(w.post(http.StatusOK, "/s/retry", "{}"), "1 row but not yet reported a start")
		w.complete(1)
		w.wantRows("QUEUED COMPLETED QUEUED QUEUED")
	})
}

func TestNewLeaderContinuesRecall(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		nodes := coordtest.NewCluster(t, 3, simulated)
		w := newScanWorld(t, nodes[0])
		w.post(http.StatusNoContent, "/s/pause", "{}")

		nodes[1].Lead()
		w.wantRecalls(w.poll(), 0, 1, 2)
		w.giveBack(0)
		w.wantRows("- QUEUED QUEUED -")

		// A resume withdraws the recalls. A job that is on its way back keeps its row.
		w.post(http.StatusNoContent, "/s/resume", "{}")
		w.wantRecalls(w.poll())
		w.giveBack(1)
		w.wantRows("QUEUED QUEUED QUEUED QUEUED")
	})
}
