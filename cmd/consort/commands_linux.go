package main

import "github.com/spf13/cobra"

func serverCommands() []*cobra.Command {
	return []*cobra.Command{newDevCommand(), newCoordinatorCommand(), newStateCommand()}
}

func clusterCommands() []*cobra.Command {
	return []*cobra.Command{newRestoreCommand(), newRecoverCommand()}
}
