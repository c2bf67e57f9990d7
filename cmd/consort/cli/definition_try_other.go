//go:build !linux

package cli

import "github.com/spf13/cobra"

func (a *App) tryCommand() *cobra.Command { return NeedsLinux("try", "Run your code without a server") }
