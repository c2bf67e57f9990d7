package cli

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

func (a *App) groupCommand() *cobra.Command {
	cmd := commandGroup("group", "List and change groups of users",
		`Groups give their members limits and the right to use some definitions and sites. A group's limits apply to each member
separately; if a user is in several groups, the highest limits apply. Add users with "consort user set --group".

While jobs of several groups wait, each group gets cores according to its share. A user's jobs are charged to that user's
group with the highest share.

Two groups always exist: "users" contains all users except those of applications, and "anonymous" contains everybody who
is not logged in.`,
		a.groupListCommand(), a.groupSaveCommand("add", true), a.groupSaveCommand("set", false),
		a.groupRemoveCommand())
	cmd.Aliases = []string{"groups"}
	completeArguments(cmd, cobra.NoFileCompletions)
	return cmd
}

func (a *App) groupListCommand() *cobra.Command {
	return listCommand("List the groups", `List the groups with their shares and limits.`,
		"  consort group ls\n  consort group ls -o json",
		a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) error {
			list, err := c.Groups(ctx)
			if err != nil {
				return err
			}
			heading := []string{"NAME", "SHARE", "MAX JOBS", "MAX SIZE", "MAX DURATION", "MAX CORE HOURS", "PUBLIC RESULTS", "TITLE"}
			return printList(a, list.Groups, heading, func(g userapi.Group) []string {
				jobs, size := limitTexts(g.MaxJobs, g.MaxBytes)
				public := ""
				if g.PublicResults {
					public = "allowed"
				}
				return []string{g.Name, strconv.Itoa(g.Share), jobs, size, userapi.MaxRunLimitText(g.MaxRunLimitSeconds),
					userapi.MaxCoreHoursText(g.MaxCoreHours), public, g.Title}
			})
		}))
}

// groupSaveCommand returns the command that creates a group, or the one that changes it.
func (a *App) groupSaveCommand(name string, create bool) *cobra.Command {
	short, long := "Create a group", "Create a group. Only operators can do this."
	example, done := `  consort group add radio --title "Radio astronomy" --max-jobs 50 --max-size 1TB`, "created"
	if !create {
		short, long = "Change a group", "Change the group's settings that you give as flags. Only operators can "+
			"do this."
		example, done = `  consort group set users --max-jobs 100
  consort group set anonymous --max-duration 10m --max-core-hours 200
  consort group set radio --share 3 --public-results`, "changed"
	}

	var (
		title  string
		share  int32
		public bool
		f      limitFlags
	)
	cmd := command(name+" NAME", short, long, example, argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
		group := userapi.SaveGroup{Title: ifGiven(cmd, "title", title), Share: ifGiven(cmd, "share", share)}
		group.MaxJobs, group.MaxBytes = f.given(cmd)
		group.MaxRunLimitSeconds, group.MaxCoreHours = f.givenTimes(cmd)
		group.PublicResults = ifGiven(cmd, "public-results", public)

		var err error
		if create {
			group.Name = args[0]
			err = c.AddGroup(ctx, group)
		} else {
			err = c.ChangeGroup(ctx, args[0], group)
		}
		if err != nil {
			return err
		}
		a.notify("Group %s is %s.", args[0], done)
		return nil
	})
	cmd.Flags().StringVar(&title, "title", "", "full `name` of the group")
	cmd.Flags().Int32Var(&share, "share", 1,
		"the group's `share` of all sites' cores when several groups have waiting jobs: a weight from 1 to 1000, "+
			"relative to the other groups")
	cmd.Flags().BoolVar(&public, "public-results", false, "let the members make their results public; "+
		"--public-results=false ends that")
	f.add(cmd.Flags())
	return cmd
}

func (a *App) groupRemoveCommand() *cobra.Command {
	return command("rm NAME", "Delete a group",
		`Delete a group. Its members keep their accounts, but the group's limits stop applying to them. A group cannot be deleted
while an access rule names it. Only operators can do this.`,
		"  consort group rm radio",
		argumentCount(1, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			deleted, err := c.DeleteGroup(ctx, args[0])
			if err != nil {
				return err
			}
			if a.output == jsonFormat {
				return a.printJSON(deleted)
			}
			members := "It had no members."
			if len(deleted.Members) > 0 {
				members = "These users are no longer in it: " + strings.Join(deleted.Members, ", ")
			}
			a.notify("Group %s is deleted. %s", args[0], members)
			return nil
		}))
}

func (a *App) accessCommand() *cobra.Command {
	return commandGroup("access", "List and change who may use definitions and sites",
		`Everybody who can create jobs may use all definitions and all sites, unless an access rule limits one to some users or
groups. Other users do not see such a definition, and their jobs do not run at such a site.`,
		a.accessListCommand(), a.accessSetCommand())
}

func (a *App) accessListCommand() *cobra.Command {
	return listCommand("List the access rules", `List the definitions and sites that only some users may use,
and the sites that have access to drafts and restricted codes.`,
		"  consort access ls\n  consort access ls -o json",
		a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) error {
			list, err := c.AccessRules(ctx)
			if err != nil {
				return err
			}
			heading := []string{"KIND", "NAME", "USERS", "GROUPS", "SITES"}
			return printList(a, list.Rules, heading, func(r userapi.Access) []string {
				return []string{r.Kind, r.Name, strings.Join(r.Users, ", "), strings.Join(r.Groups, ", "),
					strings.Join(r.Sites, ", ")}
			})
		}))
}

func (a *App) accessSetCommand() *cobra.Command {
	var rule userapi.Access
	cmd := command("set definition|site NAME", "Set who may use a definition or a site",
		`Set who may use a definition or a site. The new users and groups replace the old ones. If you name none, everybody who
can create jobs may use it. Operators can do this, and so can a site's administrators and a code's authors.`,
		`  consort access set definition lofar-imaging --group radio --user ada
  consort access set site meudon --group users
  consort access set site meudon`,
		argumentCount(2, 2), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			rule.Kind, rule.Name = args[0], args[1]
			if err := c.SetAccess(ctx, rule); err != nil {
				return err
			}
			if len(rule.Users)+len(rule.Groups) == 0 {
				a.notify("Everybody who can create jobs may use the %s %s.", args[0], args[1])
				return nil
			}
			a.notify("Only these users and groups may use the %s %s.", args[0], args[1])
			if rule.Kind == "definition" {
				a.notify("The code now runs only at sites that have access to it. Grant access with: consort "+
					"definition grant %s --site SITE", args[1])
			}
			return nil
		}))
	cmd.Flags().StringSliceVar(&rule.Users, "user", nil, "allow this `user`; repeatable")
	cmd.Flags().StringSliceVar(&rule.Groups, "group", nil, "allow this `group`; repeatable")
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}
