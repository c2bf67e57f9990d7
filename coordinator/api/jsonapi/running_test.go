package jsonapi_test

import (
	"sync"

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

	a.Fail(definition.ClassUser, "wrong", siteapi.Facts{})
}
