package shape_test

import (
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// TestSitesForParts: a job with checkpoints needs only the time for a part, and before a downtime also for its upload.
func TestSitesForParts(t *testing.T) {
	const day = 24 * 3600
	for _, c := range []struct {
		name                 string
		left, wall, downtime int64
		want                 shape.Rule
	}{
		{"a part fits", day, 600, day, ""},
		{"no part fits", day, 599, day, shape.RuleWallTime},
		{"the rest fits", 100, 100, day, ""},
		{"before a downtime", day, 600, 1200, ""},
		{"just before a downtime", day, 600, 1199, shape.RuleDowntime},
	} {
		job := &state.Job{RunLimitSeconds: 2 * day, StoppedPartsMs: 1000 * (2*day - c.left)}
		needs := shape.From(job, &state.Spec{Resources: &command.Resources{ShortestPartSeconds: 600}})
		site := &shape.Site{Downtime: &shape.Downtime{Left: c.downtime}, Poll: &siteapi.PollRequest{
			Accepts: []siteapi.AcceptRule{{}}, Total: siteapi.Capacity{Slots: 1},
			Capabilities: siteapi.Capabilities{MaxSeconds: c.wall},
		}}
		var got shape.Rule
		if reason := needs.Refusal(site); reason != nil {
			got = reason.Rule
		}
		if got != c.want {
			t.Errorf("%s: refused by the rule %q, want %q", c.name, got, c.want)
		}
	}
}
