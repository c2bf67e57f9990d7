package jsonapi_test

import (
	"sync"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

func (c *contract) useRunningJob() {
	job := "/jobs/" + c.create(`{"definition":"trial"}`).ID
	c.call(409, "GET "+job+"/files", "")
	c.call(200, "POST "+job+"/run", "")
	a := c.Site.TakeLease()
	a.Report("running")

	var site sync.WaitGroup
	site.Go(func() { a.AnswerUntilSnapshot("figs/a", "abc") })
	c.call(200, "GET "+job+"/use", "")
	c.call(200, "GET "+job+"/files?directory=figs", "")
	if got := c.call(200, "GET "+job+"/files/content?path=figs/a", "").Text(); got != "abc" {
		c.T.Errorf("the snapshot is %q, want abc", got)
	}
	site.Wait()

	c.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Capabilities.Features = nil }
	c.Site.Poll(0, 0, siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch})
	c.Site.ChangePoll = nil
	coordtest.CheckHas(c.T, c.call(409, "GET "+job+"/files", "").Text(), "newer agent", a.Job+"-1/work")
	a.Fail(definition.ClassUser, "wrong", siteapi.Facts{})
}
