package cli

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/shared/userapi"
)

func (a *App) userCommand() *cobra.Command {
	cmd := commandGroup("user", "List and change the users of the server",
		`Users have roles and groups. A user without a role can create jobs, and sees only those jobs. The roles are:
  operator         sees and changes everything
  auditor          sees everything and changes nothing, except their own tokens
  site-admin:SITE  manages one site
  author           publishes new codes, and gets author:CODE for each
  author:CODE      publishes and withdraws versions of one code, chooses who may use it, and can always use it

Only operators can list and change users. Users are never deleted, because their names stay on their jobs; disable them instead.`,
		a.userListCommand(), a.userShowCommand(), a.userAddCommand(), a.userInviteCommand(), a.userSetCommand(),
		a.userDisconnectCommand(), a.userWebhookCommand(), a.userAlertsCommand())
	cmd.AddCommand(a.removalCommand("user", "ada"))
	cmd.Aliases = []string{"users"}
	completeArguments(cmd, cobra.NoFileCompletions)
	return cmd
}

func (a *App) userListCommand() *cobra.Command {
	return listCommand("List the users", `List the users with their roles, groups and limits.`,
		"  consort user ls\n  consort user ls -o json",
		a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) error {
			list, err := c.Accounts(ctx)
			if err != nil {
				return err
			}
			heading := []string{"NAME", "STATE", "ROLES", "GROUPS", "MAX JOBS", "MAX SIZE", "MAX DURATION", "MAX CORE HOURS",
				"FULL NAME"}
			return printList(a, list.Users, heading, func(u userapi.User) []string {
				state := "active"
				if u.Disabled {
					state = "disabled"
				}
				jobs, size := limitTexts(u.MaxJobs, u.MaxBytes)
				return []string{u.Name, state, strings.Join(u.Roles, ", "), strings.Join(u.Memberships(), ", "), jobs, size,
					userapi.MaxRunLimitText(u.MaxRunLimitSeconds), userapi.MaxCoreHoursText(u.MaxCoreHours), u.FullName}
			})
		}))
}

func (a *App) userShowCommand() *cobra.Command {
	return command("show [NAME]", "Show your account and its usage",
		`Show your roles and groups, and how much of your limits your jobs use. Operators can show other users.`,
		"  consort user show\n  consort user show ada -o json",
		argumentCount(0, 1), operate(a, (*userapi.Client).Account, a.printAccount))
}

func (a *App) printAccount(account *userapi.Account) error {
	name := account.Name
	if account.Anonymous {
		name = "anonymous"
	}
	jobs, size := limitTexts(account.MaxJobs, account.MaxBytes)
	heading := []string{"NAME", "ROLES", "GROUPS", "JOBS", "MAX JOBS", "SIZE", "MAX SIZE", "CORE-HOURS"}
	defer a.reportProviderGroups(&account.User)
	defer a.sayTimeLimits(account)
	if account.PackageBytes > 0 {
		defer a.notify("SIZE includes %s for the packages of codes and drafts; see consort definition rm --help.", bytesText(account.PackageBytes))
	}
	if account.DefinitionBytes > 0 {
		defer a.notify("SIZE includes %s for the files of codes and drafts.", bytesText(account.DefinitionBytes))
	}
	return a.printTable(heading, [][]string{{
		name, strings.Join(account.Roles, ", "), strings.Join(account.Memberships(), ", "),
		strconv.FormatInt(account.UsedJobs, 10), jobs, bytesText(account.UsedBytes), size,
		strconv.FormatFloat(float64(account.CoreSeconds)/3600, 'f', 1, 64),
	}})
}

// userFlags are the flags that set the fields of a user.
type userFlags struct {
	limitFlags
	fullName, email string
	roles, groups   []string
	disabled        bool
}

func (f *userFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.fullName, "full-name", "", "full `name`")
	flags.StringVar(&f.email, "email", "", "e-mail `address`")
	flags.StringSliceVar(&f.roles, "role", nil,
		"`role`: operator, auditor, author, author:CODE or site-admin:SITE; repeatable")
	flags.StringSliceVar(&f.groups, "group", nil, "`group` that the user belongs to; repeatable")
	f.limitFlags.add(flags)
}

// change returns the fields whose flags were given.
func (f *userFlags) change(cmd *cobra.Command) userapi.SaveUser {
	change := userapi.SaveUser{
		FullName: ifGiven(cmd, "full-name", f.fullName),
		Email:    ifGiven(cmd, "email", f.email),
		Roles:    ifGiven(cmd, "role", withoutEmpty(f.roles)),
		Groups:   ifGiven(cmd, "group", withoutEmpty(f.groups)),
		Disabled: ifGiven(cmd, "disabled", f.disabled),
	}
	change.MaxJobs, change.MaxBytes = f.limitFlags.given(cmd)
	change.MaxRunLimitSeconds, change.MaxCoreHours = f.limitFlags.givenTimes(cmd)
	return change
}

// withoutEmpty removes empty values, so that --role "" means no role.
func withoutEmpty(values []string) []string {
	kept := []string{}
	for _, v := range values {
		if v != "" {
			kept = append(kept, v)
		}
	}
	return kept
}

func (a *App) userAddCommand() *cobra.Command {
	var f userFlags
	cmd := command("add NAME", "Create a user",
		`Create a user. Then create a link with "consort user invite NAME", with which the user can set a password.
Only operators can do this.`,
		`  consort user add ada --full-name "Ada Lovelace" --group radio
  consort user add obs-admin --role site-admin:meudon`,
		argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
		user := f.change(cmd)
		user.Name = args[0]
		if err := c.AddUser(ctx, user); err != nil {
			return err
		}
		a.notify("User %s is created. To let the user in: consort user invite %s", args[0], args[0])
		return nil
	})
	f.add(cmd.Flags())
	return cmd
}

func (a *App) userInviteCommand() *cobra.Command {
	return command("invite NAME", "Let a user set a password",
		`Print a link to a page on which the user sets a password, or connects an OpenID Connect login. The link works once,
within seven days. Send it only to that user. Use it also when a user has forgotten their password. Only operators
can do this.`,
		`  consort user invite ada`,
		argumentCount(1, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			invitation, err := c.InviteUser(ctx, args[0])
			if err != nil {
				return err
			}
			if a.output == jsonFormat {
				return a.printJSON(invitation)
			}
			a.notify("Send this link to %s. It works once, until %s UTC:", args[0], timeText(invitation.Expires))
			return a.printLine(safeLine(invitation.Link))
		}))
}

func (a *App) userSetCommand() *cobra.Command {
	var f userFlags
	var add, remove []string
	cmd := command("set NAME", "Change or disable a user",
		`Change the user's settings that you give as flags. --add-group and --remove-group change single groups. --role and
--group replace the whole list; an empty value clears it. Groups from a login provider do not change.

A disabled user cannot log in, and their waiting jobs do not start. The links to their jobs stop working, and so do the
tokens that they have issued for others. Only operators can do this.`,
		`  consort user set ada --add-group radio --remove-group solar
  consort user set ada --group radio,solar --max-jobs 100 --max-size 2TB
  consort user set ada --max-jobs none
  consort user set ada --disabled
  consort user set ada --disabled=false --role ""`,
		argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
		change := f.change(cmd)
		change.AddGroups = ifGiven(cmd, "add-group", add)
		change.RemoveGroups = ifGiven(cmd, "remove-group", remove)
		if change == (userapi.SaveUser{}) {
			return usageError(cmd, "give at least one value to change")
		}
		if err := a.changeUser(ctx, c, args[0], change); err != nil {
			return err
		}
		if change.Disabled != nil {
			a.reportLinksOf(args[0], *change.Disabled)
			a.reportJobsOf(ctx, c, args[0], *change.Disabled)
		}
		return nil
	})
	f.add(cmd.Flags())
	cmd.Flags().StringSliceVar(&add, "add-group", nil, "add the user to this `group`; repeatable")
	cmd.Flags().StringSliceVar(&remove, "remove-group", nil, "remove the user from this `group`; repeatable")
	cmd.MarkFlagsMutuallyExclusive("group", "add-group")
	cmd.MarkFlagsMutuallyExclusive("group", "remove-group")
	cmd.Flags().BoolVar(&f.disabled, "disabled", false, "disable the user; --disabled=false enables the user again")
	return cmd
}

// reportLinksOf prints what other people lose or get back when a user is disabled or enabled.
func (a *App) reportLinksOf(user string, disabled bool) {
	effect := "work again, unless they have expired or were revoked"
	if disabled {
		effect = "stop working until the user is enabled again"
	}
	a.notify("Links to the jobs of %s, and tokens that %[1]s has issued for others, %s.", user, effect)
}

// reportJobsOf prints what happens to the jobs of a user who was disabled or enabled.
func (a *App) reportJobsOf(ctx context.Context, c *userapi.Client, user string, disabled bool) {
	account, err := c.Account(ctx, user)
	switch {
	case err != nil:
		a.notify("The jobs of %s cannot be counted: %v", user, err)
	case disabled && account.UsedJobs == 0:
		a.notify("%s has no waiting or running jobs.", user)
	case disabled:
		a.notify("Waiting or running jobs of %s: %d. Queued jobs wait until the user is enabled again; jobs that "+
			"are already at a site continue.", user, account.UsedJobs)
		a.notify("To abort them all: consort job abort --owner %s", a.system.quote(user))
		hasOwnJobs := func(s userapi.Site) bool { return s.Owner == user && s.Running != nil && *s.Running > 0 }
		if list, err := c.Sites(ctx); err == nil && slices.ContainsFunc(list.Sites, hasOwnJobs) {
			a.insist("Warning: jobs at a personal site of %s keep running even then, because its agent cannot connect. "+
				"To cancel them, abort them while the user is enabled.", user)
		}
	case account.UsedJobs > 0:
		a.notify("Waiting or running jobs of %s: %d. Queued jobs can start again.", user, account.UsedJobs)
	}
}

func (a *App) userDisconnectCommand() *cobra.Command {
	return command("disconnect NAME", "Let a user connect with another OpenID Connect identity",
		`Unlink a user from their identities at OpenID Connect providers. The groups from these providers end. A verified email
address or an invitation connects the user again. Only operators can do this.`,
		"  consort user disconnect ada",
		argumentCount(1, 1), a.changeNamed((*userapi.Client).DisconnectUser, "User %s is disconnected."))
}
