package nodestest

import (
	"bufio"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// follow opens a page and its events. The function that it returns reads events until one has a text.
func follow(t *testing.T, b *coordtest.Browser, page string) (await func(text string)) {
	link := regexp.MustCompile(`data-live="([^"]+)"`).FindStringSubmatch(b.Open(http.StatusOK, page))
	stream, stop := b.Follow(html.UnescapeString(link[1]), "same-origin")
	t.Cleanup(stop)
	events := bufio.NewReader(stream.Body)
	return func(text string) {
		t.Helper()
		defer time.AfterFunc(5*time.Second, stop).Stop() // before the page is refreshed without an event
		for line := ""; !strings.Contains(strings.ToLower(line), text); {
			var err error
			if line, err = events.ReadString('\n'); err != nil {
				t.Fatalf("%s got no event with %q: %v", page, text, err)
			}
		}
	}
}

func TestPagesSurviveChangesOfLeader(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		alice := coordtest.NewBrowser(t, b).Login(coordtest.Alice)
		alice.Node = c // the session is valid at once on all nodes
		for _, page := range []string{"/", "/codes/trial", "/account"} {
			coordtest.CheckHas(t, alice.Open(http.StatusOK, page), "alice")
		}
		list := follow(t, alice, "/jobs")
		job := coordtest.JobID(alice.Submit("/rest/trial", "PHASE", "RUN"))
		list(job)

		site := b.AddSite("brest")
		attempt := site.TakeLease()
		attempt.Report("running")
		page := follow(t, alice, "/jobs/"+job)
		log := ""
		write := func(line string) {
			t.Helper()
			running := siteapi.AttemptInfo{Job: job, Epoch: attempt.Epoch}
			if answer := site.Poll(0, 10, running); len(answer.Watch) != 1 {
				t.Fatalf("%s: the site is not asked for the log: %+v", line, answer)
			}
			log += line + "\n"
			b.Do(coordtest.Request{
				Method: http.MethodPost, Path: attempt.Path() + "/logs/stdout/live?offset=0",
				Token: site.Token(), Body: strings.NewReader(log),
			})
			page(line)
		}

		write("on a follower")
		c.Lead()
		write("on the new leader")
		a.Lead()
		write("on a former leader")
		stop(t, a)
		write("after the end of the leader")

		attempt.Commit(siteapi.Facts{}, coordtest.MainOutput("the final answer"))
		page("answer.txt")
		list("completed")
	})
}
