package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"consort/shared/usagetext"
	"consort/shared/userapi"
	"consort/shared/value"
)

func (a *App) budgetCommand() *cobra.Command {
	cmd := commandGroup("budget", "List and change the core hours that groups may use",
		`A budget is how many core hours a group may use in a period of whole months, at all sites together or at one site. When
80 % is used, the group's users are warned. When the budget is used up, their new jobs wait; running jobs continue.`,
		a.budgetListCommand(), a.budgetSetCommand(), a.budgetRemoveCommand())
	cmd.Aliases = []string{"budgets"}
	completeArguments(cmd, cobra.NoFileCompletions)
	return cmd
}

func (a *App) budgetListCommand() *cobra.Command {
	return listCommand("Show what is left of the budgets",
		`List the budgets of your groups and those for your sites. Operators and auditors see all.`,
		"  consort budget ls\n  consort budget ls -o json",
		a.withClient(func(ctx context.Context, c *userapi.Client, _ []string) error {
			list, err := c.Budgets(ctx)
			if err != nil {
				return err
			}
			heading := []string{"GROUP", "SITE", "PERIOD", "CORE HOURS", "USED", "LEFT", "AT THIS PACE"}
			return printList(a, list.Budgets, heading, func(b userapi.Budget) []string {
				return []string{
					b.Group, cmp.Or(b.Site, "(all)"), usagetext.Period(b.After, b.Before), usagetext.Hours(b.CoreHours),
					fmt.Sprint(usagetext.Percent(&b), " %"), usagetext.Hours(b.LeftCoreHours), usagetext.Outlook(&b),
				}
			})
		}))
}

func (a *App) budgetSetCommand() *cobra.Command {
	var b userapi.SetBudget
	var hours string
	cmd := command("set GROUP", "Give a group a budget",
		`Give a group a budget. It replaces any budget with the same site and period. Core hours that the group has already used
in the period are charged to it. Only operators can do this.`,
		`  consort budget set radio --core-hours 700000 --after 2026-10-01 --before 2027-04-01
  consort budget set radio --core-hours 50000 --after 2026-10-01 --before 2027-04-01 --site meudon`,
		argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
		number, err := value.ParseNumber(hours)
		if err != nil {
			return usageError(cmd, "--core-hours %s: %v", hours, err)
		}
		b.CoreHours = new(number.Float(64))
		if err := c.SetBudget(ctx, args[0], b); err != nil {
			return err
		}
		a.notify("The budget of group %s is set.", args[0])
		return nil
	})
	cmd.Flags().StringVar(&hours, "core-hours", "", "`number` of core hours")
	must(cmd.MarkFlagRequired("core-hours"))
	addBudgetFlags(cmd, &b)
	return cmd
}

func (a *App) budgetRemoveCommand() *cobra.Command {
	var b userapi.SetBudget
	cmd := command("rm GROUP", "Remove a budget",
		"Remove a group's budget for the given period and site. Only operators can do this.",
		"  consort budget rm radio --after 2026-10-01 --before 2027-04-01",
		argumentCount(1, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			if err := c.RemoveBudget(ctx, args[0], b); err != nil {
				return err
			}
			a.notify("The budget of group %s is removed.", args[0])
			return nil
		}))
	addBudgetFlags(cmd, &b)
	return cmd
}

func addBudgetFlags(cmd *cobra.Command, b *userapi.SetBudget) {
	cmd.Flags().StringVar(&b.After, "after", "", "the period begins with this `month`, given as its first day, "+
		"such as 2026-10-01")
	cmd.Flags().StringVar(&b.Before, "before", "", "the period ends when this `month` begins, given as its first "+
		"day, such as 2027-04-01")
	cmd.Flags().StringVar(&b.Site, "site", "", "only for this `site` (default: all sites together)")
	must(cmd.MarkFlagRequired("after"))
	must(cmd.MarkFlagRequired("before"))
}
