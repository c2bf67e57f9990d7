//go:build !linux

package cli

import "github.com/spf13/cobra"

func (a *App) opusImportCommand() *cobra.Command {
	return needsLinux("import", "Import the codes, users and jobs of an OPUS installation")
}
