package coordinator_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func postSweep(w *coordtest.World, token, path, body string, status int) *coordtest.Answer {
	w.T.Helper()
	return w.Want(status, w.Do(coordtest.Request{
		Method: http.MethodPost, Path: "/api/v1/sweeps" + path, Token: token, Type: "application/json", Body: strings.NewReader(body),
	}))
}

func sweepCounts(w *coordtest.World, name string) userapi.SweepCounts {
	var s userapi.Sweep
	w.JSON(coordtest.Alice, "/sweeps/"+name, &s)
	return s.Counts
}

func usageOfAlice(w *coordtest.World) (account userapi.Account) {
	w.JSON(coordtest.Alice, "/account", &account)
	return account
}

// TestLargeSweep: a sweep queues only some of its rows, another user's job does not wait for them, and an abort reaches
// all rows, which needs many commands.
func TestLargeSweep(t *testing.T) {
	w := coordtest.NewWorld(t, coordtest.InMemory)
	postSweep(w, coordtest.Alice, "", `{"name": "scan", "definition": "trial",
		"each": [{"name": "number", "text": "0..9"}, {"name": "resource_cores", "text": "1..60"}, {"name": "text", "text": "a,b"}]}`,
		http.StatusCreated)
	testenv.WaitFor(t, "1,000 jobs", func() bool { return usageOfAlice(w).UsedJobs == 1000 })

	single := coordtest.JobID(w.CreateAs(coordtest.Bob, "trial", "PHASE", "RUN"))
	if first, second := w.Site.TakeLease(), w.Site.TakeLease(); first.Job != single && second.Job != single {
		t.Errorf("the first leases are those of %q and %q; want bob's job among them", first.Label, second.Label)
	}

	postSweep(w, coordtest.Alice, "/scan/abort", "{}", http.StatusNoContent)
	testenv.WaitFor(t, "1,200 aborted rows", func() bool { return sweepCounts(w, "scan").Aborted == 1200 })
	if used := usageOfAlice(w).UsedJobs; used != 0 {
		t.Errorf("%d jobs wait or run after the abort", used)
	}
}

// TestSweepWithRenewedKeys: rows whose URLs have new keys are the same rows, and not further ones.
func TestSweepWithRenewedKeys(t *testing.T) {
	w := coordtest.NewWorld(t, coordtest.InMemory)
	submit := func(key string, ids []int, replace bool, status int) string {
		var urls []string
		for _, id := range ids {
			urls = append(urls, fmt.Sprintf(`"https://example.org/get?id=%d&token=%s"`, id, key))
		}
		return postSweep(w, coordtest.Alice, "", fmt.Sprintf(`{"name": "keyed", "definition": "trial", "replace": %t,
			"each": [{"name": "data", "values": [%s]}]}`, replace, strings.Join(urls, ",")), status).Text()
	}
	submit("A", []int{1}, false, http.StatusCreated)
	w.WantWords(submit("B", []int{1, 2}, false, http.StatusConflict), "differs in 1 row", "has a different access key")
	w.WantWords(submit("B", []int{1, 2}, true, http.StatusOK), `"new":1`, `"replaced":1`)
	if got := sweepCounts(w, "keyed").Rows; got != 2 {
		t.Errorf("the sweep has %d rows, want 2", got)
	}
}

// TestFilesOfSweepsExpire: uploads are kept for a day without a submit, and for as long as the results with one.
func TestFilesOfSweepsExpire(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		upload := func(name, text string) string {
			sum := fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
			put(w, coordtest.Alice, "/sweeps/"+name+"/files/"+sum, text, http.StatusNoContent)
			return sum
		}
		upload("never", "forgotten")
		postSweep(w, coordtest.Alice, "", fmt.Sprintf(`{"name": "scan", "definition": "trial", "each": [{"name": "data", "text": "@a"}],
			"settings": {"DESTRUCTION": [%q]}, "files": {"a": {"sha256": %q, "size": 5}}}`,
			time.Now().Add(30*time.Hour).UTC().Format(time.RFC3339), upload("scan", "night")), http.StatusCreated)
		w.Site.TakeLease().Fail(definition.ClassDefinition, "no events", siteapi.Facts{})

		plan := usageOfAlice(w).UsedBytes - 14
		for _, step := range []struct {
			hours time.Duration
			bytes int64
		}{{23, 14}, {4, 5}, {6, 0}} {
			time.Sleep(step.hours * time.Hour)
			if got := usageOfAlice(w).UsedBytes - plan; got != step.bytes {
				t.Fatalf("at %v, %d bytes of files count for alice; want %d", time.Now(), got, step.bytes)
			}
		}
		if c := sweepCounts(w, "scan"); c.Failed != 1 {
			t.Errorf("the expired sweep has the counts %+v; want its failed row", c)
		}
		w.WantWords(postSweep(w, coordtest.Alice, "/scan/retry", "{}", http.StatusBadRequest).Text(), "have expired")
	})
}
