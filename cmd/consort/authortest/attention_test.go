package authortest

import (
	"strings"
	"testing"

	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestAttentionOnTheCommandLine(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.AddSite("lyon")
	w.operator.ok("user set bob --role site-admin:lyon")
	poll := w.Site.PollRequest(0, 0)
	poll.Drain, poll.Problem = true, siteapi.ProblemDiskFull
	w.SendPoll(w.Site, poll)

	const line = "Attention: the disk of site paris is full\n  New jobs go to other sites"
	testenv.WaitFor(t, "the status has the line", func() bool {
		return strings.Contains(w.operator.ok("cluster status"), line)
	})
	w.operator.want(0, line, "cluster attention")
	w.operator.want(0, `"kind": "site-disk"`, "cluster attention -o json")
	w.bob.want(0, "Nothing needs your attention.", "cluster attention")

	w.bob.ok("user set-webhook https://example.org/hook")
	w.bob.want(0, "Your setting for alerts is now: webhook.", "user set-alerts webhook")
	w.bob.want(0, `"alerts": "webhook"`, "cluster attention -o json")
	w.bob.ok("user set-alerts none")
}
