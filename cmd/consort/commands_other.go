//go:build !linux

package main

import "github.com/spf13/cobra"

// addServerCommands adds nothing, because the coordinator and the agent need Linux.
func addServerCommands(*cobra.Command) {}
