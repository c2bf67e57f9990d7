package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

// clientFunc does the work of a command that calls the server.
type clientFunc func(ctx context.Context, c *userapi.Client, args []string) error

// connected opens a client for the time that a command runs.
func (a *App) connected(run clientFunc) runFunc {
	return func(cmd *cobra.Command, args []string) error {
		c, err := a.client()
		if err != nil {
			return err
		}
		defer c.Close()

		return run(cmd.Context(), c, args)
	}
}

// withClient is connected with advice: if the right is missing, the error advises to ask an operator, or to use another
// token.
func (a *App) withClient(run clientFunc) runFunc {
	return a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
		return adviseOperator(run(ctx, c, args))
	})
}

// operate returns the function of a command that makes one call. The answer is printed as JSON, or by show.
func operate[A any](
	a *App, call func(c *userapi.Client, ctx context.Context, argument string) (A, error), show func(A) error,
) runFunc {
	return a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
		answer, err := call(c, ctx, strings.Join(args, ""))
		if err != nil {
			return err
		}

		if a.output == jsonFormat {
			return a.printJSON(answer)
		}
		return show(answer)
	})
}

// changeNamed returns the function of a command that changes what its argument names. done is the format of the message
// after the change, with %s for the name.
func (a *App) changeNamed(call func(c *userapi.Client, ctx context.Context, name string) error, done string) runFunc {
	return a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
		if err := call(c, ctx, args[0]); err != nil {
			return err
		}
		a.notify(done, args[0])
		return nil
	})
}
