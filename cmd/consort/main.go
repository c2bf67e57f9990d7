// Command consort runs astronomy codes on the clusters of several observatories. It contains the commands for users
// (package cli) and those that work in a data folder, such as "consort dev" and "consort coordinator".
package main

import (
	"os"

	"consort/cmd/consort/cli"
	"consort/shared/interrupt"
	_ "consort/shared/startheap" // commands start faster
	"consort/shared/telemetry"
)

func main() { os.Exit(run(os.Args[1:])) }

func run(args []string) int {
	ctx := interrupt.Context()
	app := cli.New(telemetry.Version().String())
	root := app.Root()
	addServerCommands(root)
	cli.ExplainMissingCommands(root)
	return app.Run(ctx, root, args)
}
