package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

// removalCommand returns the command that removes a user, a site or a definition.
func (a *App) removalCommand(kind, example string) *cobra.Command {
	var yes bool
	effect := userapi.Removal{Kind: kind}.Effect()
	cmd := command("remove NAME", "Remove a "+kind+" permanently", bySentence(effect+" Only operators can do this."),
		"  consort "+kind+" remove "+example, argumentCount(1, 1),
		a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			if !yes {
				if err := a.confirm(bySentence(effect) + "\nRemove " + args[0] + "? [y/N] "); err != nil {
					return err
				}
			}
			if err := c.Remove(ctx, userapi.Removal{Kind: kind, Name: args[0]}); err != nil {
				return err
			}
			a.notify("%s is removed.", safeLine(args[0]))
			return nil
		}))
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}

// bySentence begins a line for each sentence.
func bySentence(text string) string { return strings.ReplaceAll(text, ". ", ".\n") }
