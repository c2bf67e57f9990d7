package coordinator_test

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/notify"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// withMail is an option that sends mails to a server.
func withMail(port int) func(*coordinator.Config) {
	return func(c *coordinator.Config) {
		c.PublicURL = "https://consort.example.org"
		c.Mail = &notify.Mail{Server: fmt.Sprint("127.0.0.1:", port), From: "Consort <consort@example.org>", TLS: "none"}
	}
}

// send sends JSON as a user.
func send(w *coordtest.World, token, method, path string, status int, body any) *coordtest.Answer {
	w.T.Helper()
	data, err := json.Marshal(body)
	if err != nil {
		w.T.Fatal(err)
	}
	return w.Want(status, w.Do(coordtest.Request{
		Method: method, Path: "/api/v1" + path, Token: token, Type: "application/json", Body: bytes.NewReader(data),
	}))
}

func addMailAddress(w *coordtest.World) {
	w.T.Helper()
	address := "alice@example.org"
	send(w, coordtest.Operator, http.MethodPatch, "/users/alice", http.StatusNoContent, userapi.SaveUser{Email: &address})
}

// runAs runs a job that asks for a notice, and completes or fails it.
func runAs(w *coordtest.World, notify, label string, end func(a *coordtest.Attempt)) string {
	w.T.Helper()
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN", "NOTIFY", notify, "RUNID", label)
	a := w.TakeLeaseOf(job)
	a.Report("running")
	end(a)
	return coordtest.JobID(job)
}

func receive[T any](t *testing.T, from <-chan T) T {
	t.Helper()
	select {
	case got := <-from:
		return got
	case <-time.After(time.Minute):
		t.Fatal("nothing came within a minute")
		panic("unreachable")
	}
}

// TestMailAfterOutages checks that a job has exactly one mail, although first the mail server and then the coordinator is
// restarted.
func TestMailAfterOutages(t *testing.T) {
	port, tries, stop := brokenServer(t)
	dir := t.TempDir()
	w := coordtest.NewWorld(t, onDir(dir), withMail(port))
	addMailAddress(w)
	id := runAs(w, "mail", "night-42", func(a *coordtest.Attempt) {
		a.Fail("user", "the series is empty\nBcc: eve@example.org", siteapi.Facts{})
	})
	w.PostAs(coordtest.Alice, "/rest/trial", http.StatusSeeOther, "NOTIFY", "MAIL") // a draft, which is not done
	receive(t, tries)
	halt(t, w.Server)
	stop()

	server := testenv.NewMailServer(t, port)
	restarted := coordtest.New(t, onDir(dir), withMail(port), coordtest.WithTestDefinitions)
	mail := receive(t, server.Mails)
	if mail.Headers["Subject"] != `Consort: trial "night-42" failed` || strings.Join(mail.To, " ") != "alice@example.org" ||
		mail.Headers["Auto-Submitted"] != "auto-generated" || mail.Headers["Bcc"] != "" {
		t.Errorf("mail %+v", mail)
	}
	for _, want := range []string{"the series is empty\n", "https://consort.example.org/jobs/" + id, "--notify"} {
		if !strings.Contains(mail.Body, want) {
			t.Errorf("%q is missing in the mail:\n%s", want, mail.Body)
		}
	}
	if strings.Contains(mail.Body, "Bcc") {
		t.Errorf("the mail has more than the first line of the error:\n%s", mail.Body)
	}

	halt(t, restarted.Server)
	w.Node = coordtest.New(t, onDir(dir), withMail(port), coordtest.WithTestDefinitions)
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN", "NOTIFY", "mail", "RUNID", "next")
	w.PostAs(coordtest.Operator, "/rest/trial/"+coordtest.JobID(job)+"/phase", http.StatusSeeOther, "PHASE", "ABORT")
	if next := receive(t, server.Mails); next.Headers["Subject"] != `Consort: trial "next" was aborted` {
		t.Errorf("the job has a second mail: %+v", next)
	}
}

// brokenServer closes each connection and reports it, until stop is called.
func brokenServer(t *testing.T) (port int, tries <-chan bool, stop func()) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	connections := make(chan bool, 100)
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			c.Close()
			connections <- true
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port, connections, func() { listener.Close() }
}

// TestRefusedNotices checks the errors of those who cannot get what they ask for.
func TestRefusedNotices(t *testing.T) {
	w := coordtest.NewWorld(t)
	for _, test := range []struct{ token, notify, want string }{
		{coordtest.Alice, "mail", "no mail server"},
		{coordtest.Alice, "webhook", "set it with"},
		{coordtest.Alice, "pigeon", "must be mail, webhook or none"},
		{"", "mail", "log in"},
	} {
		a := w.PostAs(test.token, "/rest/trial", http.StatusBadRequest, "NOTIFY", test.notify)
		w.WantWords(a.Text(), test.want)
	}
	job := w.CreateAs(coordtest.Alice, "trial", "NOTIFY", "none")
	send(w, coordtest.Bob, http.MethodPut, "/jobs/"+coordtest.JobID(job)+"/notify", http.StatusNotFound,
		userapi.Notify{Notify: "none"})
	if form := w.GetAs(coordtest.Alice, "/codes/trial"); strings.Contains(form.Text(), "Mail me") {
		t.Error("the form offers a mail")
	}
	for _, address := range []string{"http://example.org", "https://u:p@example.org", "file:///etc/passwd", "x"} {
		send(w, coordtest.Alice, http.MethodPut, "/account/webhook", http.StatusBadRequest, userapi.Webhook{URL: address})
	}
	send(w, "", http.MethodPut, "/account/webhook", http.StatusUnauthorized, userapi.Webhook{URL: "https://example.org"})
}

// TestMailFromPages asks for a mail on the pages.
func TestMailFromPages(t *testing.T) {
	server := testenv.NewMailServer(t, 0)
	w := coordtest.NewWorld(t, withMail(server.Port))
	addMailAddress(w)
	w.WantWords(w.GetAs(coordtest.Alice, "/codes/trial").Text(), "Mail me when it is done")
	job := w.PostAs(coordtest.Alice, "/codes/trial", http.StatusSeeOther, "PHASE", "RUN").Header.Get("Location")
	path := "/jobs/" + coordtest.JobID(job)
	w.WantWords(w.GetAs(coordtest.Alice, path).Text(), "Mail me")
	w.PostAs(coordtest.Alice, path+"/notify", http.StatusSeeOther, "NOTIFY", "mail")
	w.WantWords(w.GetAs(coordtest.Alice, path).Text(), "You get an email")
	w.PostAs(coordtest.Operator, path+"/notify", http.StatusBadRequest, "NOTIFY", "none")

	w.TakeLeaseOf(job)
	w.PostAs(coordtest.Operator, "/rest/trial/"+coordtest.JobID(job)+"/phase", http.StatusSeeOther, "PHASE", "ABORT")
	w.WantWords(receive(t, server.Mails).Headers["Subject"], "trial was aborted")
}

// delivered is a webhook that a receiver got.
type delivered struct {
	header http.Header
	body   []byte
}

// TestWebhook checks signature and content, and that a failed webhook is repeated with the same id.
func TestWebhook(t *testing.T) {
	testenv.Slow(t)
	got, status := make(chan delivered, 10), http.StatusServiceUnavailable
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.WriteHeader(status)
		status = http.StatusNoContent
		got <- delivered{r.Header, body}
	}))
	defer receiver.Close()

	w := coordtest.NewWorld(t, func(c *coordinator.Config) { c.Webhooks.Local = true })
	client, err := userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Alice})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	secret, err := client.SetWebhook(context.Background(), receiver.URL)
	if err != nil {
		t.Fatal(err)
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_"))
	if err != nil || len(key) != 32 {
		t.Fatalf("secret %q: %v", secret, err)
	}

	id := runAs(w, "webhook", "", func(a *coordtest.Attempt) { a.Fail("user", "x", siteapi.Facts{}) })
	first, second := receive(t, got), receive(t, got)
	if first.header.Get("Webhook-Id") != second.header.Get("Webhook-Id") {
		t.Error("the repeated webhook has another id")
	}
	hash := hmac.New(sha256.New, key)
	fmt.Fprintf(hash, "%s.%s.%s", second.header.Get("webhook-id"), second.header.Get("webhook-timestamp"), second.body)
	if want := "v1," + base64.StdEncoding.EncodeToString(hash.Sum(nil)); second.header.Get("webhook-signature") != want {
		t.Errorf("signature %s, want %s", second.header.Get("webhook-signature"), want)
	}
	var event notify.Event
	if err := json.Unmarshal(second.body, &event); err != nil || event.Type != "job.error" || event.Data.ID != id ||
		event.Data.URL != w.URL+"/jobs/"+id || event.Data.Ended.IsZero() {
		t.Errorf("event %s: %v", second.body, err)
	}

	next := runAs(w, "webhook", "", func(a *coordtest.Attempt) { a.Fail("user", "x", siteapi.Facts{}) })
	if third := receive(t, got); !strings.HasPrefix(third.header.Get("Webhook-Id"), next) {
		t.Errorf("a third webhook for the same job: %s", third.body)
	}
}

func TestUserReadsThatAMailWasRefused(t *testing.T) {
	w := coordtest.NewWorld(t, withMail(testenv.NewMailServer(t, 0).Port))
	send(w, coordtest.Operator, http.MethodPatch, "/users/alice", 204, userapi.SaveUser{Email: new("unknown@example.org")})
	runAs(w, "mail", "", func(a *coordtest.Attempt) { a.Fail("user", "no stars", siteapi.Facts{}) })
	const problem = "mail to unknown@example.org was not sent"
	isShown := func() bool { return strings.Contains(w.GetAs(coordtest.Alice, "/account").Text(), problem) }
	testenv.WaitFor(t, "a warning on the page of the account", isShown)
	w.WantWords(send(w, coordtest.Alice, http.MethodPost, "/jobs", http.StatusCreated,
		json.RawMessage(`{"definition": "trial", "settings": {"NOTIFY": ["mail"]}}`)).Text(), problem)
	if addMailAddress(w); isShown() {
		t.Error("the warning stays with a new address")
	}
}
