package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

func (a *App) siteCommand() *cobra.Command {
	cmd := commandGroup("site", "List the sites that run jobs, invite new ones",
		`A site is a cluster that runs jobs. Its agent connects to the server and asks for jobs; the server never connects to
a site.`,
		a.siteListCommand(), a.siteAddCommand(), a.siteRevokeCommand(), a.removalCommand("site", "meudon"),
		a.siteDrainCommand(), a.siteResumeCommand(), a.siteStatusCommand(), a.siteDowntimeCommand(), a.siteTestCommand(),
		a.siteConnectCommand(), a.siteAllowCommand(), a.siteDisconnectCommand(), a.sitePersonalCommand())
	cmd.Aliases = []string{"sites"}
	completeArguments(cmd, cobra.NoFileCompletions)
	return cmd
}

func (a *App) siteListCommand() *cobra.Command {
	return listCommand("List the sites",
		`List the sites with their state: invited, online, paused, downtime, offline or revoked. Below the list, the command
prints planned downtimes, and the reason if a site accepts no jobs, is drained, or has a policy rule that gets no jobs.
Operators also see there whether jobs can reach a site's key or policy.`,
		"  consort site ls\n  consort site ls -o json",
		a.connected(func(ctx context.Context, c *userapi.Client, _ []string) error {
			list, err := c.Sites(ctx)
			if err != nil {
				return err
			}
			if a.output == jsonFormat {
				return a.printJSON(list.Sites)
			}
			rows := make([][]string, len(list.Sites))
			for i, s := range list.Sites {
				slots := ""
				if s.Slots > 0 {
					slots = fmt.Sprintf("%d of %d", s.Free, s.Slots)
				}
				running := ""
				if s.Running != nil {
					running = strconv.Itoa(*s.Running)
				}
				rows[i] = []string{s.Name, cmp.Or(s.Status, s.State), s.Batch, slots, running, timeText(s.LastSeen), s.Title}
			}
			heading := []string{"NAME", "STATE", "BATCH", "FREE SLOTS", "RUNNING", "LAST SEEN (UTC)", "TITLE"}
			if err := a.printTable(heading, rows); err != nil {
				return err
			}
			return a.printSiteProblems(list.Sites)
		}))
}

func (a *App) printSiteProblems(sites []userapi.Site) error {
	for _, s := range sites {
		for _, text := range siteProblems(s) {
			if _, err := fmt.Fprintf(a.Out, "\n%s%s\n", safeLine(s.Name), safeLine(text)); err != nil {
				return err
			}
		}
	}
	return nil
}

// siteProblems returns texts that follow the name of a site.
func siteProblems(s userapi.Site) (all []string) {
	switch {
	case s.Owner != "" && isDown(s):
		all = append(all, " of "+s.Owner+" is offline"+whyDown(s)+userapi.RestartAdvice(s.Name))
	case s.Problem != "":
		all = append(all, " accepts no jobs: "+s.Problem)
	case s.Closed != "":
		all = append(all, ": "+s.Closed)
	}
	for _, d := range s.Downtimes {
		all = append(all, " has a planned downtime "+downtimeText(d))
	}
	for _, text := range s.BlockedRules {
		all = append(all, " has a rule that gets no jobs: "+text)
	}
	for _, text := range s.SuspectedNodes {
		all = append(all, ": "+text)
	}
	if s.Unprotected != "" {
		all = append(all, " is not protected: jobs there can "+s.Unprotected+
			`; its administrator can correct that with "consort-agent doctor"`)
	}
	return all
}

func (a *App) siteAddCommand() *cobra.Command {
	var title string
	var isPersonal bool
	cmd := command("add NAME", "Invite a site",
		`Invite a site: create a one-time token for its agent, and print the lines to paste into a shell at the site. The lines
download consort-agent into ~/consort, verify its checksum, enrol the site and start the agent.

If you have logged in with --ca, the lines also install that certificate authority for the agent.

The token is shown only once and expires soon. If it is lost, invite the site again. Operators and the site's
administrators can use this command.`,
		`  consort site add meudon --title "Observatoire de Paris, Meudon"`,
		argumentCount(1, 1), nil)
	cmd.RunE = a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
		authority, err := a.siteAuthority(c.Server())
		if err != nil {
			return err
		}
		if isPersonal {
			return a.addOwnSite(cmd, c, args[0], title, authority)
		}
		invitation, err := c.AddSite(ctx, userapi.AddSite{Name: args[0], Title: title})
		if err != nil {
			return adviseOperator(err)
		}
		invitation.Command = linesWithAuthority(invitation.Command, authority, false)
		if a.output == jsonFormat {
			return a.printJSON(invitation)
		}
		return a.printInvitation(invitation)
	})
	cmd.Flags().BoolVar(&isPersonal, "personal", false, `print lines that set up a personal site, as "consort `+
		`site connect" does over SSH; any user can do this`)
	a.addAuthorityFlag(cmd, siteAuthorityUsage)
	cmd.Flags().StringVar(&title, "title", "", "full `name` of the site, such as \"Observatoire de Paris, Meudon\"")
	return cmd
}

func (a *App) printInvitation(i *userapi.Invitation) error {
	if i.Agent == nil {
		a.notify("%s.\nSo copy the program to the site first, for example with:\n"+
			"  ssh LOGIN-NODE mkdir -p -m 700 consort && scp consort-agent LOGIN-NODE:consort/\n", i.Problem)
	}
	a.notify("Paste these lines into a shell at the site before %s UTC. The token is shown only once:",
		timeText(i.Expires))
	return a.printLine(safeText(i.Command))
}

func (a *App) siteRevokeCommand() *cobra.Command {
	return command("revoke NAME", "Revoke a site's key",
		`Revoke a site's key, for example because the key was stolen or the site has left. The site gets no more jobs and cannot
deliver results. To accept the site again, invite it again. Operators and the site's administrators can use this
command.`,
		"  consort site revoke meudon",
		argumentCount(1, 1), a.changeNamed((*userapi.Client).RevokeSite, "The site %s is revoked."))
}
