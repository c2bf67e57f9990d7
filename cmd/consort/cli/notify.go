package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

// notifyValues are the values of job notify.
var notifyValues = []string{"mail", "webhook", userapi.NotifyNone}

func endsWithNotifyValue(cmd *cobra.Command, args []string) error {
	if value := args[len(args)-1]; !slices.Contains(notifyValues, value) {
		return usageError(cmd, "%s: expected mail, webhook or none", value)
	}
	return nil
}

func (a *App) jobNotifyCommand() *cobra.Command {
	return command("notify ID mail|webhook|none", "Choose how you are notified when a job is done",
		`Get one email or one webhook call when a job has ended, or when it is HELD and needs you. You can change this until the
job ends. You are not notified about jobs that you abort yourself.`,
		`  consort job notify j01ke5nz mail
  consort job notify j01ke5nz none`,
		cobra.MatchAll(argumentCount(2, 2), endsWithNotifyValue),
		a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
			id, err := c.FindID(ctx, args[0])
			if err != nil {
				return err
			}
			if err := c.SetNotify(ctx, id, args[1]); err != nil {
				return err
			}
			a.notify("%s: notification when the job is done: %s.", id, args[1])
			return nil
		}))
}

func (a *App) userWebhookCommand() *cobra.Command {
	return command("set-webhook URL", "Set the URL that receives your job notifications",
		`Set the URL that gets a POST request when a job is done, for jobs with "--notify webhook". The new secret that signs the
requests is printed on standard output. It is shown only once; running the command again creates a new secret.

The requests follow https://www.standardwebhooks.com. An empty URL turns webhooks off.`,
		`  consort user set-webhook https://example.org/consort
  consort user set-webhook ""`,
		argumentCount(1, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			secret, err := c.SetWebhook(ctx, args[0])
			if err != nil {
				return err
			}
			if secret == "" {
				a.notify("Your webhooks are turned off.")
				return nil
			}
			return a.printLine(secret)
		}))
}
