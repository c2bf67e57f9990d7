package cli

import (
	"context"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

func (a *App) jobPriorityCommand() *cobra.Command {
	return command("priority ID NUMBER", "Change which of your jobs starts first",
		`Change the priority of a job, from -10 to 10. Among your own queued jobs, those with a higher number start first. A new
job has priority 0. The jobs of other users are not affected.`,
		`  consort job priority j01ke5nz 5
  consort job priority j01ke5nz -- -5`,
		argumentCount(2, 2), func(cmd *cobra.Command, args []string) error {
			priority, err := userapi.ParsePriority(args[1])
			if err != nil {
				return usageError(cmd, "%s: expected a whole number from -10 to 10", args[1])
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			defer c.Close()
			id, err := c.FindID(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := c.SetPriority(cmd.Context(), id, priority); err != nil {
				return err
			}
			a.notify("%s: priority %d.", id, priority)
			return nil
		})
}

func (a *App) jobFirstCommand() *cobra.Command {
	var undo bool
	cmd := a.eachJobCommand("first ID...", "Move jobs to the front of the queue",
		`Move jobs to the front of the queue, ahead of all users' jobs. --undo returns them to their normal place. The audit log
records the change. Only operators can do this.`,
		`  consort job first j01ke5nz
  consort job first j01ke5nz --undo`, "has a new place in the queue",
		func(ctx context.Context, c *userapi.Client, job *userapi.Job) error {
			return c.PutFirst(ctx, job.ID, !undo)
		})
	cmd.Flags().BoolVar(&undo, "undo", false, "return the jobs to their normal place in the queue")
	return cmd
}

// closedCommand returns a command that drains a site or closes a definition, or the one that ends that. done completes
// its message "NAME …".
func (a *App) closedCommand(use, short, long, example, done string, change userapi.Closed) *cobra.Command {
	cmd := command(use, short, long, example, argumentCount(1, 1),
		a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			change.Name = args[0]
			if err := c.SetClosed(ctx, change); err != nil {
				return err
			}
			a.notify("%s %s.", args[0], done)
			return nil
		}))
	if change.Closed {
		cmd.Flags().StringVar(&change.Message, "message", "", "`text` for users: why, and until when")
	}
	if change.Kind == "definition" {
		cmd.ValidArgsFunction = a.completeDefinitions()
	}
	return cmd
}

func (a *App) siteDrainCommand() *cobra.Command {
	return a.closedCommand("drain NAME", "Stop giving new jobs to a site",
		`Stop giving new jobs to a site, for example before maintenance. Jobs that are already there continue. Users see the
message. Operators and the site's administrators can do this.`,
		`  consort site drain meudon --message "New disks until Friday"`,
		"gets no new jobs", userapi.Closed{Kind: "site", Closed: true})
}

func (a *App) siteResumeCommand() *cobra.Command {
	return a.closedCommand("resume NAME", "Give a drained site new jobs again",
		`Give a site new jobs again, after "consort site drain".`,
		"  consort site resume meudon", "gets new jobs", userapi.Closed{Kind: "site"})
}

func (a *App) definitionCloseCommand() *cobra.Command {
	return a.closedCommand("close NAME", "Stop accepting new jobs for a code",
		`Stop accepting new jobs for all versions of a code. Users see the message, and can still create draft jobs. Queued jobs
wait, and running jobs continue. Operators and the code's authors can do this.`,
		`  consort definition close fold --message "Version 2 comes on Monday"`,
		"takes no new jobs", userapi.Closed{Kind: "definition", Closed: true})
}

func (a *App) definitionOpenCommand() *cobra.Command {
	return a.closedCommand("open NAME", "Accept new jobs for a closed code again",
		`Accept new jobs for a code again, after "consort definition close". Its queued jobs can then start. If an operator
closed the code, only an operator can open it.`,
		"  consort definition open fold", "takes new jobs", userapi.Closed{Kind: "definition"})
}
