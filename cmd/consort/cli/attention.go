package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

func (a *App) clusterAttentionCommand() *cobra.Command {
	call := func(c *userapi.Client, ctx context.Context, _ string) (*userapi.AttentionList, error) {
		return c.Attention(ctx)
	}
	return command("attention", "List the problems that need attention, worst first",
		`List current problems with nodes, sites, backups, certificates and email. Each entry gives the effect and what to do. A
site administrator sees only the problems of that site. To have them sent to you, use "consort user set-alerts".`,
		"  consort cluster attention\n  consort cluster attention -o json", argumentCount(0, 0),
		operate(a, call, func(list *userapi.AttentionList) error {
			text := attentionText(list.Attention)
			if text == "" {
				text = userapi.AllClear(list.Notes) + ".\n"
			}
			text += notesText(list.Notes)
			if len(list.Checked) > 0 {
				text += "Checked, and no problem found: " + strings.Join(list.Checked, ", ") + ".\n"
			}
			return a.printText(text)
		}))
}

func attentionText(lines []userapi.Attention) string {
	var text strings.Builder
	for _, line := range lines {
		fmt.Fprintf(&text, "Attention: %s\n  %s\n  Do this %s: %s\n", line.Title, line.Effect, line.Urgency, line.Action)
	}
	return text.String()
}

func notesText(notes []string) string {
	var text strings.Builder
	for _, note := range notes {
		fmt.Fprintf(&text, "Note: %s\n", note)
	}
	return text.String()
}

func (a *App) userAlertsCommand() *cobra.Command {
	cmd := command("set-alerts mail|webhook|none", "Choose how you receive alerts about problems",
		`Receive the problems of "consort cluster attention" by email, or at the URL set with "consort user set-webhook". You get
one message when a problem has lasted for a minute, one if it becomes urgent, and one when it is resolved.

This command is for operators, auditors and site administrators.`,
		"  consort user set-alerts mail\n  consort user set-alerts none",
		cobra.MatchAll(argumentCount(1, 1), endsWithNotifyValue),
		a.changeNamed((*userapi.Client).SetAlerts, "Your setting for alerts is now: %s."))
	cmd.ValidArgs = notifyValues
	return cmd
}
