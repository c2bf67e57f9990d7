package attentiontest

import (
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// TestOldAgents: the line names the faults of just that agent, is not urgent, and ends with the upgrade.
func TestOldAgents(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		n := newSimulated(t)
		site := n.AddSite("paris")
		pollAt := func(level int) {
			site.ChangePoll = func(r *siteapi.PollRequest) { r.Capabilities.Features = siteapi.FeatureLevels(level) }
			site.Poll(1, 0)
			time.Sleep(2 * time.Second)
		}

		for _, c := range []struct {
			level      int
			has, lacks string
		}{
			{definition.LevelFirstRelease, "results are missing symbolic links", "checkpoints"},
			{definition.LevelSecondRelease, "packed jobs share scratch directories", "DataLink"},
			{definition.LevelThirdRelease, "above its working directory", "checkpoints"},
		} {
			pollAt(c.level)
			wantLines(t, n, coordtest.Operator, "site-agent paris")
			var list userapi.AttentionList
			n.JSON(coordtest.Operator, "/attention", &list)
			if got := list.Attention[0]; got.Urgency != userapi.Soon || !strings.Contains(got.Effect, c.has) ||
				strings.Contains(got.Effect, c.lacks) {
				t.Errorf("level %d: got %+v, want a line for soon with %q and without %q", c.level, got, c.has, c.lacks)
			}
			coordtest.CheckHas(t, get(n, coordtest.Operator, "/admin").Text(), "Site paris has an old agent", c.has)
		}

		pollAt(definition.KnownLevel)
		wantLines(t, n, coordtest.Operator, "")
	})
}
