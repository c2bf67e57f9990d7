package queue_test

import (
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/scheduler/queue"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// TestPreferData: a job waits a while for the site with its data, but only if that site could run it.
func TestPreferData(t *testing.T) {
	w := newWorld(t)
	w.addSite("archive", 2, func(p *siteapi.PollRequest) { p.Data = []string{"https://a.org/"} })
	w.addSite("roomy", 16, func(p *siteapi.PollRequest) { p.URLs = []string{"https://a.org/"} })
	put := func(id, path string, cores int32, failed ...string) {
		w.Put(queue.Job{ID: id, Owner: "x:ada", Place: w.now.UnixMicro(), Needs: shape.From(
			&state.Job{FailedSites: failed}, &state.Spec{
				Resources: &command.Resources{Cores: cores},
				Inputs:    []*command.Input{{Source: command.Input_URL, Url: "https://a.org/" + path}},
			})})
	}

	put("old", "x", 1)
	w.now = w.now.Add(queue.PreferData)
	w.want("both have room", w.Place([]string{"old"}, w.now)[0].Site, "archive")

	w.offer("archive", 0)
	put("job", "x", 1)
	w.want("a new job waits", ids(w.Place([]string{"job"}, w.now))+w.offer("roomy", 16), "")
	put("large", "x", 4)
	w.want("too large for the archive", w.offer("roomy", 16), "large")
	put("query", "x?cutout", 1)
	w.want("not a file", w.offer("roomy", 16), "query")
	put("failed", "x", 1, "archive")
	w.want("the archive lacks the file", w.offer("roomy", 16), "failed")
	w.now = w.now.Add(queue.PreferData)
	w.want("the wait is over", w.offer("roomy", 16), "job")

	put("last", "x", 1)
	w.SetOffline("archive")
	w.want("the archive is offline", w.offer("roomy", 16), "last")
}
