package sites

import (
	"fmt"
	"slices"
	"time"

	"consort/coordinator/peer"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// An agent below definition.LevelFloor is drained, and not refused. If its polls failed, its site would be silent, and
// the jobs that run there would be given up.

// reminderGap is the time between two reminders for one agent; see remind.
const reminderGap = 10 * time.Minute

// drainIfOutdated closes the poll of an agent below the floor to new jobs. It returns the reason, or "".
func (p *Presence) drainIfOutdated(site string, r *siteapi.PollRequest) string {
	if r.Level() >= definition.LevelFloor {
		return ""
	}

	// All other answers about the site are those that will hold after the upgrade.
	r.Capabilities.Features = slices.Concat(r.Capabilities.Features, siteapi.FeatureLevels(definition.LevelFloor))

	reason := "the site's agent is too old for new jobs; " + p.upgradeAdvice(site)
	r.Drain = true
	if r.Problem == "" {
		r.Problem = reason
	} else {
		r.Problem = reason + "; and " + r.Problem // siteapi.AgentStopped must stay at the end
	}
	return reason
}

func (p *Presence) upgradeAdvice(site string) string {
	if ids.IsPersonal(site) {
		return `to upgrade it, run "consort site connect --upgrade ` + ids.ShortSite(site) + `"`
	}
	return fmt.Sprintf(`to upgrade it, install the new package, or run "curl -fsS %s/agent/install.sh | sh" in the `+
		`agent's directory and restart the agent`, p.serverURL())
}

// remind fails a poll of an outdated agent now and then. The agent logs the error, which is the only way to reach its
// administrator. It has the code of ErrDisputed, which all nodes pass on, and after which the agent soon polls again.
func (st *sitePresence) remind() error {
	if st.outdated == "" || time.Since(st.reminded) < reminderGap {
		return nil
	}
	st.reminded = time.Now()
	return peer.NewError(ErrDisputed.Code, st.outdated)
}
