package main

import (
	"github.com/spf13/cobra"

	"consort/cmd/consort/cli"
)

// addServerCommands adds the commands that work in a data folder.
func addServerCommands(root *cobra.Command) {
	for _, cmd := range []*cobra.Command{newDevCommand(), newCoordinatorCommand(), newStateCommand()} {
		cmd.GroupID = cli.GroupServe
		root.AddCommand(cmd)
	}
	cluster, _, _ := root.Find([]string{"cluster"})
	cluster.AddCommand(newRestoreCommand(), newRecoverCommand())
}
