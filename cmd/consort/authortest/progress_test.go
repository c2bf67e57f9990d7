package authortest

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func sendProgress(t *testing.T, a *coordtest.Attempt, want int, fraction float64, text string) {
	t.Helper()
	report := siteapi.ProgressRequest{Fraction: &fraction, Text: text}
	if status, problem := a.Site.Call(a.Path()+"/progress", report, new(siteapi.Answer)); status != want {
		t.Fatalf("progress %q: status %d, %v; want %d", text, status, problem, want)
	}
}

func TestProgressIsShown(t *testing.T) {
	w := newWorld(t)
	id := w.bob.ok("job submit trial")
	a := w.TakeLeaseOf(id)
	a.Report("running")
	version := w.job(id).Version
	sendProgress(t, a, http.StatusOK, 0.4, "fitting \x1b[31m<b>")

	const bar = "[####------] 40% fitting <b>"
	w.bob.want(0, bar, "job get", id)
	w.bob.want(0, bar, "job ls")
	testenv.WaitFor(t, "the bar in the output of job wait", func() bool {
		var messages strings.Builder
		w.bob.run(t.Context(), &messages, "job wait --timeout 2s", id)
		return strings.Contains(messages.String(), bar)
	})
	b := coordtest.NewBrowser(t, w.Node).Login(coordtest.Bob)
	for _, page := range []string{"/jobs/" + id, "/jobs"} {
		coordtest.CheckHas(t, b.Open(http.StatusOK, page), `max="100" value="40"`, "fitting &lt;b&gt;")
	}
	if got := w.job(id).Version; got != version {
		t.Errorf("progress changed the version of the job from %d to %d", version, got)
	}

	a.Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
	sendProgress(t, a, http.StatusConflict, 0.5, "late")
	if got := w.job(id).Progress; got != (userapi.Progress{}) {
		t.Errorf("a completed job has the progress %+v, want none", got)
	}
}

func TestProgressEndsWithItsAttempt(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", growing), ""))
	id := w.bob.ok("job submit mine --more-memory")
	first := w.takeWith(1024)
	sendProgress(t, first, http.StatusOK, 0.9, "first")
	kill(first)
	second := w.takeWith(2048)
	if got := w.job(id).Progress; got != (userapi.Progress{}) {
		t.Errorf("a new attempt has the progress %+v, want none", got)
	}
	sendProgress(t, second, http.StatusOK, 7, "second")
	w.bob.want(0, "100% second", "job get", id)
}

// TestProgressThroughAnyNode sends reports to one follower, and waits for them at the other.
func TestProgressThroughAnyNode(t *testing.T) {
	nodes := coordtest.NewCluster(t, 3, coordtest.WithTestDefinitions)
	site := nodes[0].AddSite("paris")
	id := coordtest.JobID(nodes[0].Create("trial", "PHASE", "RUN"))
	a := site.TakeLease()
	a.Report("running")
	site.UseNode(nodes[1])

	var job userapi.Job
	nodes[2].JSON(coordtest.Operator, "/jobs/"+id, &job)
	wait := "/api/v1/jobs/" + id + "?wait=50&version=" + strconv.FormatUint(job.Version, 10)
	answered := make(chan string, 1)
	go func() {
		answered <- nodes[2].Do(coordtest.Request{Method: "GET", Path: wait, Token: coordtest.Operator}).Text()
	}()
	step := 0
	testenv.WaitFor(t, "the end of a wait for the job", func() bool {
		step++
		sendProgress(t, a, http.StatusOK, 0.4, "step "+strconv.Itoa(step))
		return len(answered) > 0
	})
	if got := <-answered; !strings.Contains(got, `"progress":{"fraction":0.4,"text":"step `) {
		t.Errorf("the wait ended with %s, want the progress", got)
	}
}
