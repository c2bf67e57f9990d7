package authortest

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return value
}

func TestTokenEndsWithLogin(t *testing.T) {
	w := newWorld(t)
	first := decode[userapi.Token](t, w.alice.ok("token add -o json"))
	if days := time.Until(first.Expires).Hours() / 24; days < 89 || days > 91 {
		t.Errorf("with a token that never ends, the new one has %.0f days, want 90", days)
	}
	login := decode[userapi.Token](t, w.alice.ok("token add --days 30 -o json"))
	w.alice.token = login.Token
	got := decode[userapi.Token](t, w.alice.ok("token add --name notebook -o json"))
	if !got.Expires.Equal(login.Expires) {
		t.Errorf("without --days the token ends at %s, want the end of the login, %s", got.Expires, login.Expires)
	}
	w.alice.want(1, "cannot be valid for longer", "token add --days 31")
}

func TestKeepAndShareByFilter(t *testing.T) {
	w := newWorld(t)
	var jobs []string
	for _, label := range []string{"paper-1", "paper-2", "other"} {
		url := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN", "RUNID", label)
		w.Site.Complete(url, coordtest.MainOutput(label))
		jobs = append(jobs, coordtest.JobID(url))
	}

	advice := "To keep them: consort job keep " + jobs[0] + " --days 365"
	link := w.alice.want(0, advice, "job share --link --days 365", jobs[0])
	if len(strings.Fields(link)) != 1 || !strings.Contains(link, "/open?key=") {
		t.Errorf("the standard output is %q, want only the link", link)
	}
	w.alice.want(0, "answer: "+w.URL+"/shared/"+jobs[0], "job share", jobs[0])

	sharedWithBob := func() []userapi.Summary {
		var list userapi.JobList
		w.JSON(coordtest.Bob, "/jobs?shared=true", &list)
		return list.Jobs
	}
	w.alice.want(0, "would share 2 jobs", "job share --label paper-* --user bob --dry-run")
	w.alice.want(1, "--yes", "job share --label paper-* --user bob")
	if got := sharedWithBob(); len(got) != 0 {
		t.Errorf("without a confirmation, bob sees %+v, want no job", got)
	}
	type shared struct {
		Job  string
		Link userapi.Link
	}
	links := decode[[]shared](t, w.alice.ok("job share --label paper-* --user bob --link --yes -o json"))
	if len(links) != 2 || links[0].Job != jobs[1] || w.Get(links[0].Link.Results[0].URL).Text() != "paper-2" {
		t.Errorf("got %+v, want two links, the newest job first, with the addresses of the results", links)
	}
	if got := sharedWithBob(); len(got) != 2 {
		t.Errorf("bob sees %+v, want the two jobs of the paper", got)
	}
	w.alice.want(0, "Job "+jobs[0]+" is not shared", "job share --label paper-* --stop --yes")

	expiry := func(job string) time.Time {
		return decode[userapi.Job](t, w.alice.ok("job get -o json", job)).Destruction
	}
	before := expiry(jobs[2])
	w.alice.ok("job keep --label paper-* --yes")
	if !expiry(jobs[0]).After(before) || !expiry(jobs[1]).After(before) || !expiry(jobs[2]).Equal(before) {
		t.Errorf("the jobs expire at %s, %s and %s, want only the first two after %s",
			expiry(jobs[0]), expiry(jobs[1]), expiry(jobs[2]), before)
	}
}
