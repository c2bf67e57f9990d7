package cli

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/flagvalue"
	"consort/shared/userapi"
)

// defaultTokenDays is how long a new token is valid, unless the user chooses another time.
const defaultTokenDays = 90

func (a *App) tokenCommand() *cobra.Command {
	cmd := commandGroup("token", "List, create and revoke tokens",
		`A token lets a program act for a user. Create one for each program, so that you can revoke them separately. The scope
limits what a token can be used for:
  all     everything that the user may do
  jobs    read everything that the user may read, and create and change jobs
  read    only read
  backup  only make backups; for operators

An application's token lets a portal's server run selected codes for the portal's own users.`,
		a.tokenListCommand(), a.tokenAddCommand(), a.tokenRevokeCommand())
	cmd.Aliases = []string{"tokens"}
	completeArguments(cmd, cobra.NoFileCompletions)
	return cmd
}

func (a *App) tokenListCommand() *cobra.Command {
	var (
		user, application string
		all               bool
	)
	cmd := listCommand("List your tokens and logins",
		`List your tokens and logins, including expired and revoked ones. To log out a browser or program, revoke its
login. Operators can list the tokens of other users and of applications.`,
		"  consort token ls\n  consort token ls --user ada\n  consort token ls --all -o json",
		a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) error {
			if all {
				user = userapi.AllUsers
			} else if application != "" {
				user = "application:" + application
			}
			list, err := c.Tokens(ctx, user)
			if err != nil {
				return err
			}
			heading := []string{"ID", "USER", "STATE", "SCOPE", "CREATED (UTC)", "EXPIRES (UTC)", "NAME"}
			return printList(a, list.Tokens, heading, func(t userapi.Token) []string {
				return []string{t.ID, t.User, t.State, t.Scope, timeText(t.Created), timeText(t.Expires), tokenName(t)}
			})
		}))
	cmd.Flags().StringVar(&user, "user", "", "the tokens of this `user`")
	cmd.Flags().BoolVar(&all, "all", false, "the tokens of all users and applications")
	cmd.Flags().StringVar(&application, "application", "", "the tokens of the application with this `name`")
	cmd.MarkFlagsMutuallyExclusive("user", "all", "application")
	return cmd
}

// tokenName says what a token is for.
func tokenName(t userapi.Token) string {
	codes := "for " + strings.Join(t.Codes, ", ")
	switch {
	case t.Origin != "":
		return "portal " + t.Origin + " " + codes
	case t.Application != "":
		return strings.TrimSpace(t.Name + " " + codes)
	case t.Login != "":
		return "login by " + t.Login + " from " + t.Client
	}
	return t.Name
}

func (a *App) tokenAddCommand() *cobra.Command {
	var (
		token userapi.AddToken
		days  int
	)
	cmd := command("add", "Create a token",
		`Create a token and print it. It is shown only once. Operators can create tokens for other users.

A token cannot be valid for longer than the login or token with which you create it. Without --days, it expires together
with that login, but after 90 days at the latest.

With --application and --code, an operator creates a token for an application, which does not expire with the login. The
application sends the token as its HTTP Basic password with any user name, and then acts as the user NAME@APPLICATION.
That user can run only these codes, and sees only its own jobs.`,
		`  consort token add --name "notebook on my laptop" --scope jobs
  consort token add --user ada --days 365 > ada.token
  consort token add --application archive --code periodogram --code fold --days 365`,
		argumentCount(0, 0), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) error {
		const longest = 100 * 365
		if days < 0 || days > longest {
			return usageError(cmd, "--days must be 0 to %d", longest)
		}
		if days > 0 {
			token.Expires = time.Now().AddDate(0, 0, days).UTC().Truncate(time.Second)
		}
		token.OrEarlier = !cmd.Flags().Changed("days")
		added, err := c.AddToken(ctx, token)
		if err != nil {
			return err
		}
		if a.output == jsonFormat {
			return a.printJSON(added)
		}
		until := "until it is revoked"
		if !added.Expires.IsZero() {
			until = "until " + timeText(added.Expires) + " UTC"
		}
		a.notify("Token %s of %s is valid %s. It is shown only once:", added.ID, added.User, until)
		return a.printLine(safeLine(added.Token))
	})
	cmd.Flags().StringVar(&token.User, "user", "", "create the token for this `user`")
	cmd.Flags().StringVar(&token.Application, "application", "", "create the token for the application with this "+
		"`name`")
	cmd.Flags().StringSliceVar(&token.Codes, "code", nil, "`code` that the application's users may run; repeatable")
	cmd.MarkFlagsMutuallyExclusive("user", "application")
	cmd.MarkFlagsRequiredTogether("application", "code")
	cmd.Aliases = []string{"create"}
	cmd.Flags().StringVar(&token.Name, "name", "", "what the token is for")
	cmd.Flags().StringVar(&token.Scope, "scope", "all", "what the token may do: all, jobs, read or backup")
	cmd.Flags().Var(flagvalue.Whole(&days, defaultTokenDays), "days", "`number` of days until the token expires; "+
		"0 means never")
	return cmd
}

func (a *App) tokenRevokeCommand() *cobra.Command {
	return command("revoke ID", "Revoke a token",
		`Refuse a token from now on. Browsers that logged in with it are logged out. This cannot be undone.`,
		"  consort token revoke x3kq7mnb2a",
		argumentCount(1, 1), a.changeNamed((*userapi.Client).RevokeToken,
			"Token %s is revoked, with all tokens that were created with it."))
}
