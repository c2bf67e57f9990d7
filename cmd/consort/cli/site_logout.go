package cli

import (
	"context"
	"strings"
	"time"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/ids"
	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// logoutTime is how long a login node may need to end the processes of a session.
const logoutTime = 2 * time.Second

// checkLogout warns if the agent has ended with the login, as with systemd's KillUserProcesses. It reports whether the
// site seems ready.
func (o *siteConnect) checkLogout(ctx context.Context) bool {
	if o.isLocal {
		if o.Getenv("SLURM_JOB_ID") != "" {
			o.notify("Warning: an agent that was started in a batch job stops when that job ends. When that " +
				"happens, connect again on a login node.")
		}
		return true
	}

	hasEnded, err := o.hasAgentEnded(ctx)
	if err != nil {
		o.notify("Warning: cannot check whether the agent has survived the logout: %v", err)
	} else if hasEnded {
		o.notify("Warning: the agent did not survive the logout, so no job can start. This cluster seems to kill "+
			"your processes when you log out.\nUnless your scrontab already restarts the agent, run: consort site "+
			"connect %s --restart scrontab\nOr ask the cluster's administrators to allow \"loginctl enable-linger\", "+
			"and use --restart systemd.", ids.ShortSite(o.name))
	}
	return !hasEnded
}

func (o *siteConnect) hasAgentEnded(ctx context.Context) (bool, error) {
	if err := retry.Sleep(ctx, logoutTime); err != nil {
		return false, err
	}
	sites, _, err := ownSites(ctx, o.c)
	if err != nil {
		return false, err
	}
	if site := ownscript.FindSite(sites, o.name); site != nil && isDown(*site) {
		return true, nil
	}

	// A killed agent counts as online for a while. A living one answers, if only to refuse a question without a signature.
	answer, err := o.c.AskSite(ctx, o.name, siteapi.FileQuestion{ID: ids.NewKey(), Time: time.Now()})
	if err != nil {
		return false, err
	}
	return strings.HasSuffix(answer.Problem, userapi.RestartAdvice(o.name)), nil
}

// whyDown continues the words "is offline" with what the agent has reported at its end.
func whyDown(s userapi.Site) string {
	if why, found := strings.CutSuffix(s.Problem, ", and "+siteapi.AgentStopped); found {
		return " (" + safeLine(why) + ")"
	}
	return ""
}
