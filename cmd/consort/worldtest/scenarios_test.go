package worldtest

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/prov"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

type scenario struct {
	name string
	run  func(u *user)
}

// scenarios are typical actions of users. Each runs in one process and with the real programs.
var scenarios = []scenario{
	{"periodogram and fold", periodogramAndFold},
	{"probe", probe},
	{"fail", fail},
	{"abort", abort},
	{"delete", deleteRunning},
	{"execution duration", executionDuration},
	{"retry", retry},
	{"secret", secret},
	{"many small files", manySmall},
	{"idempotency", idempotency},
	{"missing hardware", missingHardware},
}

// TestInOneProcess also archives a job. Real programs do that only after they have run for three minutes.
//
// The test is not parallel, because it keeps all cores busy by itself.
func TestInOneProcess(t *testing.T) {
	runScenarios(t, newInProcess(t), scenario{"destruction", destruction})
}

// TestAsPrograms is not parallel, because it keeps all cores busy by itself.
func TestAsPrograms(t *testing.T) { runScenarios(t, newStandalone(t, "", "").world) }

// runScenarios runs all scenarios in parallel in one world, and then searches its files for secrets.
func runScenarios(t *testing.T, w *world, more ...scenario) {
	t.Run("scenarios", func(t *testing.T) {
		for _, s := range append(more, scenarios...) {
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				s.run(w.userIn(t))
			})
		}
	})
	w.stop(t)
	w.searchSecret(t)
	w.start(t)
	w.userIn(t).wait(w.userIn(t).run("probe"), uws.Completed)
}

// sunspots is the series of the example "periodogram".
const sunspots = "../../../examples/periodogram/sunspots.csv"

var bestPeriod = regexp.MustCompile(`best period +([0-9.]+) yr`)

// showsSolarCycle reports whether the summary of a periodogram has a best period of about 11 years.
func showsSolarCycle(summary string) bool {
	match := bestPeriod.FindStringSubmatch(summary)
	if match == nil {
		return false
	}
	period, err := strconv.ParseFloat(match[1], 64)
	return err == nil && period >= 10.5 && period <= 11.5
}

func periodogramAndFold(u *user) {
	series, err := os.ReadFile(sunspots)
	if err != nil {
		u.Fatal(err)
	}
	first := submission("periodogram")
	first.Uploads = []userapi.Upload{upload("series", "sunspots.csv", series)}
	search := u.submit(first)
	u.wait(search, uws.Completed)
	found := u.readResults(search)
	if !showsSolarCycle(found["summary"]) {
		u.Fatalf("the summary is %q, want a best period of about 11 years", found["summary"])
	}
	match := bestPeriod.FindStringSubmatch(found["summary"])
	if !strings.Contains(found["plot"], "<svg") || !strings.Contains(found["periodogram"], "<VOTABLE") {
		u.Error("the plot is no SVG, or the periodogram no VOTable")
	}
	if u.mustGet(jobPath(search, "/results/result")) != found["summary"] {
		u.Error("results/result is not the main output")
	}
	fold := u.run("fold", "series", "consort:"+search.ID+"/cleaned", "period", match[1])
	u.wait(fold, uws.Completed)
	if folded := u.readResults(fold); !strings.Contains(folded["folded"], "<VOTABLE") ||
		!strings.Contains(folded["plot"], "<svg") {
		u.Errorf("fold left %v", slices.Collect(keys(folded)))
	}
	// The plot of the second job leads to the hash of the series of the first.
	hash := sha256.Sum256(series)
	text := u.mustGet(jobPath(search, "/provjson"))
	if !strings.Contains(text, hex.EncodeToString(hash[:])) {
		u.Error("the provenance of the periodogram does not hold the hash of the series")
	}
	u.readProvenance(search)
	if u.readProvenance(fold); !strings.Contains(u.mustGet(jobPath(fold, "/provjson")), search.ID) {
		u.Error("the provenance of the fold does not lead to the periodogram")
	}
}

func keys(m map[string]string) func(func(string) bool) {
	return func(yield func(string) bool) {
		for k := range m {
			if !yield(k) {
				return
			}
		}
	}
}

func probe(u *user) {
	s := submission("probe", "text", "höre -x; $(rm) 'q'", "seconds", "0.1")
	s.Label = "my run"
	s.Uploads = []userapi.Upload{upload("input", "a b.dat", []byte("content\x00\n"))}
	ref := u.submit(s)
	doc := u.wait(ref, uws.Completed)
	if want, got := "done\nhöre -x; $(rm) 'q'\ncontent\x00\n", u.readResults(ref)["answer"]; got != want {
		u.Errorf("the answer is %q, want %q", got, want)
	}
	if doc.RunID != "my run" || doc.StartTime.IsZero() || doc.EndTime.Before(doc.StartTime) {
		u.Errorf("the document is %+v", doc)
	}
	if out := u.readLog(ref, "stdout"); out != "" {
		u.Errorf("stdout is %q", out)
	}
	u.waitForNoProcess(ref)
}

func fail(u *user) {
	ref := u.run("probe", "fail", "true")
	doc := u.wait(ref, uws.Error)
	if doc.Error == nil || !strings.Contains(doc.Error.Message, "failed, as asked") {
		u.Errorf("the error is %+v", doc.Error)
	}
	j := u.job(ref)
	if j.Error == nil || j.Error.Class != "user" || len(j.Attempts) != 1 || j.Attempts[0].ExitCode == nil ||
		*j.Attempts[0].ExitCode != 1 {
		u.Errorf("the job is %+v", j)
	}
	if log := u.readLog(ref, "stderr"); log != "probe: failed, as asked\n" {
		u.Errorf("stderr is %q", log)
	}
	if log := u.mustGet(jobPath(ref, "/stderr")); log != "probe: failed, as asked\n" {
		u.Errorf("stderr in UWS is %q", log)
	}
	u.waitForAttempt(ref, "failed")
}

// waitForAttempt waits until the last attempt of a job has a state, and checks that it is in the provenance.
func (u *user) waitForAttempt(ref userapi.Ref, state string) {
	u.Helper()
	eventually(u, "the attempt is closed", func() error {
		j := u.job(ref)
		if last := j.Attempts[len(j.Attempts)-1]; last.State != state {
			return fmt.Errorf("it is %s", last.State)
		}
		return nil
	})
	g := u.readProvenance(ref)
	activities := slices.Collect(g.Statements(prov.Activity))
	if len(activities) < 2 {
		u.Errorf("the provenance has %d activities, want the job and its attempt at least", len(activities))
	}
}

// startProcessTree submits a job that starts several processes, and waits until they run.
func (u *user) startProcessTree() userapi.Ref {
	u.Helper()
	ref := u.run("tree")
	u.readLogUntil(ref, "stdout", "growing")
	u.waitForPhase(ref, uws.Executing)
	if n := len(jobProcesses(u, ref.ID)); n < 5 {
		u.Errorf("only %d processes are alive", n)
	}
	return ref
}

func abort(u *user) {
	ref := u.startProcessTree()
	if err := u.client.Abort(u.Context(), ref); err != nil {
		u.Fatal(err)
	}
	doc, err := u.client.UWSJob(u.Context(), ref, uws.Wait{})
	if err != nil || doc.Phase != uws.Aborted || doc.EndTime.IsZero() {
		u.Errorf("right after ABORT: %+v, %v", doc, err)
	}
	u.waitForNoProcess(ref)
	u.waitForAttempt(ref, "cancelled")
	if log := u.readLog(ref, "stderr"); log != "something to say\n" {
		u.Errorf("stderr is %q", log)
	}
}

// missingHardware submits jobs that a single machine without GPUs cannot run. They wait, and say for what.
func missingHardware(u *user) {
	for definition, reason := range map[string]string{
		"gpu": "1 GPU is over its limit of 0",
		"mpi": "2 nodes are over its limit of 1",
	} {
		ref := u.run(definition)
		eventually(u, "the job says what the site lacks", func() error {
			if text := u.mustGet(jobPath(ref, "")); !strings.Contains(text, reason) {
				return errors.New(text)
			}
			return nil
		})
		if err := u.client.Abort(u.Context(), ref); err != nil {
			u.Fatal(err)
		}
	}
}

func deleteRunning(u *user) {
	ref := u.startProcessTree()
	other := u.run("probe")
	u.consort(0, "job", "rm", ref.ID, other.ID)
	if status, _ := u.get(jobPath(other, "")); status != http.StatusNotFound {
		u.Errorf("the second deleted job: status %d", status)
	}
	if status, _ := u.get(jobPath(ref, "")); status != http.StatusNotFound {
		u.Errorf("after DELETE: %d", status)
	}
	u.waitForNoProcess(ref)
}

func executionDuration(u *user) {
	s := submission("tree")
	s.Duration = time.Second
	ref := u.submit(s)
	doc := u.wait(ref, uws.Aborted)
	if doc.Info == nil || !strings.Contains(doc.Info.Reason, "duration") && !strings.Contains(doc.Info.Reason, "limit") {
		u.Errorf("the reason is %+v", doc.Info)
	}
	u.waitForNoProcess(ref)
	if doc.ExecutionDuration != 1 {
		u.Errorf("the execution duration is %d", doc.ExecutionDuration)
	}
	eventually(u, "the provenance is there", func() error {
		if status, body := u.get(jobPath(ref, "/provjson")); status != http.StatusOK {
			return errors.New(string(body))
		}
		return nil
	})
	u.readProvenance(ref)
}

func destruction(u *user) {
	ref := u.run("probe")
	u.wait(ref, uws.Completed)
	answer := u.job(ref).Results[0].URL
	u.mustGet(answer)
	coordtest.Soon(u, func(at string) (int, string) { return u.tryPost(jobPath(ref, "/destruction"), "DESTRUCTION", at) })
	u.waitForPhase(ref, uws.Archived)
	if status, _ := u.get(answer); status < 400 || status >= 500 {
		u.Errorf("a result of the archived job: %d", status)
	}
	u.readProvenance(ref)
}

func retry(u *user) {
	ref := u.run("flaky")
	u.wait(ref, uws.Completed)
	j := u.job(ref)
	if len(j.Attempts) != 2 {
		u.Fatalf("there were %d attempts", len(j.Attempts))
	}
	slices.SortFunc(j.Attempts, func(a, b userapi.Attempt) int { return int(a.Epoch) - int(b.Epoch) })
	first, second := j.Attempts[0], j.Attempts[1]
	if first.Error == nil || first.Error.Class != "site-transient" || first.ExitCode == nil || *first.ExitCode != 75 ||
		second.State != "committed" || second.Epoch != 2 {
		u.Errorf("the attempts are %+v", j.Attempts)
	}
	if answer := u.readResults(ref)["answer"]; answer != "done at last\n" {
		u.Errorf("the answer is %q", answer)
	}
	if lines := u.codeStarts(u, ref.ID); len(lines) != 2 || !strings.HasPrefix(lines[1], ref.ID+" 2 ") {
		u.Errorf("the starts are %q", lines)
	}
	u.readProvenance(ref)
}

// password is the secret parameter. Tests check that it is in no answer, log or file.
const password = "Xyzzy-4c1d-never-shown"

func secret(u *user) {
	ref := u.run("secret", "password", password, "steps", "+07", "kind", "hot")
	u.wait(ref, uws.Completed)
	found := u.readResults(ref)
	if want := "[model]\nsteps = 7\nkind = hot\ncores = 1\n"; found["model"] != want {
		u.Errorf("the configuration is %q, want %q", found["model"], want)
	}
	hash := sha256.Sum256([]byte(password))
	if want := "600\n" + hex.EncodeToString(hash[:]) + "\n"; found["proof"] != want {
		u.Errorf("the code saw %q, want %q", found["proof"], want)
	}
	u.readProvenance(ref)
	shown := map[string]string{"stdout": u.readLog(ref, "stdout"), "stderr": u.readLog(ref, "stderr")}
	for _, path := range []string{jobPath(ref, ""), jobPath(ref, "/parameters"), jobPath(ref, "/provjson"),
		jobPath(ref, "/provn"), "/api/v1/jobs/" + ref.ID} {
		shown[path] = u.mustGet(path)
	}
	for where, text := range shown {
		if strings.Contains(text, password) {
			u.Errorf("%s holds the secret", where)
		}
	}
	if !strings.Contains(shown["stdout"], "CONSORT_SECRETS=") {
		u.Errorf("the code did not show its environment: %q", shown["stdout"])
	}
	if status, body := u.get(jobPath(ref, "/parameters/password")); status == http.StatusOK {
		u.Errorf("the parameter itself: %q", body)
	}
}

func manySmall(u *user) {
	n := 700 // the manifest has three parts
	if testenv.SoakTier() {
		n = 5000
	}
	ref := u.run("many", "n", strconv.Itoa(n), "size", "100")
	u.wait(ref, uws.Completed)
	r := u.job(ref).Results[0]
	members := u.members(ref, r.ID)
	if !r.Collection || int(r.Files) != n || r.Size != int64(n)*100 || len(members) != n {
		u.Errorf("the result is %+v with %d members", r, len(members))
	}
	for _, i := range []int{0, 299, 300, n - 1} {
		m := members[i]
		if body := u.readChecked(m.URL, m.SHA256, m.Size); !strings.HasPrefix(body, fmt.Sprintf("%06d\n", i+1)) {
			u.Errorf("file %s begins with %.10q", m.Path, body)
		}
	}
	if table := u.mustGet(r.URL); strings.Count(table, "<TR>") != n {
		u.Errorf("the manifest has %d rows", strings.Count(table, "<TR>"))
	}
}

func idempotency(u *user) {
	s := submission("probe", "text", "once")
	s.Label, s.Key = "idempotent", newKey()
	ids := make(chan string, 8)
	for range cap(ids) {
		go func() {
			made, err := u.client.Submit(u.Context(), s)
			if err != nil {
				u.Error(err)
			}
			ids <- made.ID
		}()
	}
	first := <-ids
	for range cap(ids) - 1 {
		if id := <-ids; id != first {
			u.Errorf("the same request made %s and %s", first, id)
		}
	}
	u.wait(userapi.Ref{Definition: "probe", ID: first}, uws.Completed)
	if again := u.submit(s); again.ID != first {
		u.Errorf("repeated after the end it made %s, not %s", again.ID, first)
	}
	other := submission("probe", "text", "another")
	other.Key = s.Key
	if made, err := u.client.Submit(u.Context(), other); err == nil {
		u.Errorf("another request with the same key gave %s", made.ID)
	}
	if n := strings.Count(u.mustGet("/rest/probe"), "idempotent"); n != 1 {
		u.Errorf("the list has %d such jobs", n)
	}
}

// TestHelpers checks that the helpers find nothing for a job that does not exist.
func TestHelpers(t *testing.T) {
	if len(jobProcesses(t, "no-such-job")) != 0 {
		t.Error("processes of a job that does not exist")
	}
	if w := newWorld(t); len(w.codeStarts(t, "no-such-job")) != 0 {
		t.Error("starts of a job that does not exist")
	}
}
