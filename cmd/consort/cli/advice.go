package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

func (a *App) definitionAdviceCommand() *cobra.Command {
	cmd := command("advice NAME", "Compare the resources that jobs requested with what they used",
		`Compare the resources that a code's recent jobs requested with what they used (the median and the 90th percentile).
Jobs that request less start earlier. If the numbers suggest a better value, it is printed below the table.

You see your own jobs. The code's authors and operators see the jobs of all users.`,
		"  consort definition advice periodogram\n  consort definition advice periodogram -o json",
		argumentCount(1, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			found, err := c.Advice(ctx, withoutDirectory(args[0]))
			if userapi.IsNotFound(err) {
				return &advice{err, "List the available codes with: consort definition ls"}
			}
			if err != nil {
				return err
			}
			if a.output == jsonFormat {
				return a.printJSON(found)
			}
			return a.printAdvice(found)
		}))
	cmd.ValidArgsFunction = a.completeDefinitions()
	return cmd
}

func (a *App) printAdvice(r *userapi.ResourceAdvice) error {
	whose := "of yours"
	if r.AllUsers {
		whose = "of all users"
	}
	if r.Jobs == 0 {
		a.notify("No job %s has completed with this code, so there is no usage to compare.", whose)
	} else {
		a.notify("Based on the last %d completed jobs %s.", r.Jobs, whose)
	}

	row := func(name, unlimited string, u userapi.ResourceUse, text func(float64) string) []string {
		asked := text(u.Asked)
		if u.Asked == 0 && r.Jobs > 0 {
			asked = unlimited
		}
		return []string{name, asked, text(u.Median), text(u.Most)}
	}
	cores := func(n float64) string {
		if n == 0 {
			return ""
		}
		return fmt.Sprintf("%.3g", n)
	}
	memory := func(n float64) string { return sizeText(int64(n)) }
	err := a.printTable([]string{"RESOURCE", "ASKED", "HALF USED AT MOST", "90 % USED AT MOST"}, [][]string{
		row("cores", "", r.Cores, cores), row("memory", "", r.Memory, memory),
		row("run time", "no limit", r.RunTime, secondsText),
	})
	if err != nil {
		return err
	}
	counted := ""
	if r.Memory.Most > 0 {
		counted = "Memory is the total of all processes on a node, or the memory of the largest process if the " +
			"site does not measure the total."
	}
	return a.printLines(counted, r.Cores.Advice, r.Memory.Advice, r.RunTime.Advice)
}
