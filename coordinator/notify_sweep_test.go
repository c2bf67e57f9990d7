package coordinator_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/notify"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// runSweepWithNotice runs a sweep of which one row fails and two complete.
func runSweepWithNotice(w *coordtest.World, notify string) {
	w.T.Helper()
	send(w, coordtest.Alice, http.MethodPost, "/sweeps", http.StatusCreated, userapi.SubmitSweep{
		Name: "scan", Definition: "fit", Each: []userapi.Each{{Name: "guess", Text: "1..3"}},
		Settings: map[string][]string{"NOTIFY": {notify}},
	})
	w.Site.TakeLease().Fail("user", "no stars", siteapi.Facts{})
	for range 2 {
		w.Site.TakeLease().Commit(siteapi.Facts{}, coordtest.MainOutput("{}"))
	}
}

func TestOneMailForASweep(t *testing.T) {
	server := testenv.NewMailServer(t, 0)
	w := coordtest.NewWorld(t, withMail(server.Port), coordtest.WithFit)
	addMailAddress(w)
	runSweepWithNotice(w, "mail")

	mail := receive(t, server.Mails)
	if got, want := mail.Headers["Subject"], "Consort: sweep scan is done: 1 failed, 2 completed"; got != want {
		t.Errorf("got the subject %q, want %q", got, want)
	}
	w.WantWords(mail.Body, "https://consort.example.org/sweeps/s", "consort sweep retry scan")
}

func TestOneWebhookForEachEndOfASweep(t *testing.T) {
	bodies := make(chan []byte, 10)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- body
	}))
	defer receiver.Close()
	w := coordtest.NewWorld(t, coordtest.WithFit, func(c *coordinator.Config) { c.Webhooks.Local = true })
	send(w, coordtest.Alice, http.MethodPut, "/account/webhook", http.StatusOK, userapi.Webhook{URL: receiver.URL})
	want := func(kind string, counts userapi.SweepCounts) {
		t.Helper()
		var e notify.Event
		body := receive(t, bodies)
		err := json.Unmarshal(body, &e)
		if err != nil || e.Type != kind || e.Data.Name != "scan" || *e.Data.Counts != counts {
			t.Fatalf("got the webhook %s, want %s of scan with %+v", body, kind, counts)
		}
	}

	runSweepWithNotice(w, "webhook")
	want("sweep.error", userapi.SweepCounts{Rows: 3, Completed: 2, Failed: 1})
	send(w, coordtest.Alice, http.MethodPost, "/sweeps/scan/retry", http.StatusOK, userapi.RetrySweep{})
	w.Site.TakeLease().Commit(siteapi.Facts{}, coordtest.MainOutput("{}"))
	want("sweep.completed", userapi.SweepCounts{Rows: 3, Completed: 3})
}
