//go:build !linux

package cli

import "github.com/spf13/cobra"

func (a *App) tryCommand() *cobra.Command { return needsLinux("try", "Run your code without a server") }
