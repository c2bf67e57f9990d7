package cli

import (
	"context"

	"consort/shared/userapi"
)

// warnOfLostHistory names the later results that lose their history by a deletion, and reports whether there are any.
func (a *App) warnOfLostHistory(ctx context.Context, c *userapi.Client, d userapi.Deletion) (bool, error) {
	isCut := len(d.Jobs) > userapi.MaxCheckedJobs
	if isCut {
		d.Jobs = d.Jobs[:userapi.MaxCheckedJobs]
	}
	lost, err := c.LostHistory(ctx, d)
	if err != nil {
		return false, err
	}
	lost.Incomplete = lost.Incomplete || isCut
	if lost.Warning() == "" {
		return false, nil
	}

	a.insist("Warning: %s", lost.Warning())
	for _, step := range lost.Later {
		a.insist("  %s", step.Text())
	}
	for _, line := range lost.Rest() {
		a.insist("  %s", line)
	}
	return true, nil
}

// wasTyped reports whether a person has typed the command. A question must not stop a script that runs in a terminal.
func (a *App) wasTyped() bool { return a.canAsk() && isTerminal(a.Err) && leadsProcessGroup() }
