package jsonapi_test

import (
	"sync"
	"time"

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
	site.Go(func() { c.answerUntilSnapshot(a) })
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

func (c *contract) answerUntilSnapshot(a *coordtest.Attempt) {
	file := coordtest.Output{Path: siteapi.SnapshotName, Data: []byte("abc")}
	answer := siteapi.JobAnswer{
		Use:   &siteapi.CurrentUse{MemoryBytes: 1, PeakMemoryBytes: 2, BusyCores: 0.5, Partial: true},
		Files: []siteapi.WrittenFile{{Path: "figs/a", Size: 3, Modified: time.Now()}},
	}
	var offsets siteapi.OffsetResponse
	c.Site.Call(a.Path()+"/offsets", siteapi.OffsetRequest{}, &offsets)

	for answer.Snapshot == nil {
		for _, q := range c.Site.Poll(0, 2, siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch}).JobQuestions {
			if q.Upload != 0 {
				upload := *a
				upload.Epoch = q.Upload
				upload.PushOutputs(file)
				answer.Snapshot = &siteapi.SentSnapshot{Node: offsets.Node, SHA256: file.SHA256()}

				seal := siteapi.SealRequest{Files: []siteapi.File{{Path: file.Path, SHA256: file.SHA256(), Size: 3}}}
				if got := c.Site.Post(upload.Path()+"/seal", seal); got.Status != 409 {
					c.T.Errorf("sealing a snapshot has the status %d, want 409", got.Status)
				}
			}
			answer.ID = q.ID
			c.Site.Post(siteapi.RunningPath, answer)
		}
	}
}
