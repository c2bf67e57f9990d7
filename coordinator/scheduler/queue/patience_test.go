package queue_test

import (
	"testing"
	"time"

	"consort/coordinator/scheduler/queue"
	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/siteapi"
)

func TestWhenJobLeavesItsInstallation(t *testing.T) {
	const never = time.Hour
	lock := &packages.Lock{Environments: []packages.Environment{{ID: "e", Platform: "linux-64"}}}
	for name, c := range map[string]struct {
		isUnderWay bool
		atFreeSite string
		want       time.Duration
	}{
		"queued, and the free site has the packages":      {false, siteapi.Installed, queue.MinPatience},
		"queued, and the free site is installing them":    {false, siteapi.Installing, queue.MinPatience},
		"queued, and the free site has nothing":           {false, "", queue.MinPatience},
		"under way, and the free site has the packages":   {true, siteapi.Installed, queue.MinPatience},
		"under way, and the free site is installing them": {true, siteapi.Installing, never},
		"under way, and the free site has nothing":        {true, "", never},
	} {
		t.Run(name, func(t *testing.T) {
			f := newClusters(t)
			for site, state := range map[string]string{"big": siteapi.Installing, "small": c.atFreeSite} {
				f.addSite(site, 4, func(p *siteapi.PollRequest) {
					p.Packages = &packages.Offer{Platform: "linux-64"}
					p.Environments = []siteapi.Environment{{ID: "e", State: state}}
				})
			}
			f.waitAt("big", "a", "ada", ask{})
			f.jobs["a"].Needs.AddDefinition(&definition.Definition{Lock: lock})
			f.polls["big"].Attempts[0].IsNext = c.isUnderWay
			f.batchQueue("small").Idle = node(4)

			got := time.Second
			for f.after(time.Second) == "" && got < never {
				got += time.Second
			}
			if got != c.want {
				t.Errorf("the job is recalled after %v, want %v (%v means never)", got, c.want, never)
			}
		})
	}
}
