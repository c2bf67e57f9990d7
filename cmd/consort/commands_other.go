//go:build !linux

package main

import (
	"github.com/spf13/cobra"

	"consort/cmd/consort/cli"
)

func serverCommands() []*cobra.Command {
	return []*cobra.Command{
		cli.NeedsLinux("dev", "Try Consort with a server and a site in one process"),
		cli.NeedsLinux("coordinator", "Run the server of a federation"),
		cli.NeedsLinux("state", "Look into the state of a stopped coordinator"),
	}
}

func clusterCommands() []*cobra.Command {
	return []*cobra.Command{
		cli.NeedsLinux("restore", "Make a data folder from a backup"),
		cli.NeedsLinux("recover", "Continue with one node after most were lost"),
	}
}
