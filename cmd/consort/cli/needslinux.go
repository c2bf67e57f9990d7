package cli

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"
)

// NeedsLinux makes the command that other systems have in place of a command for Linux. It fails with any arguments.
func NeedsLinux(name, short string) *cobra.Command {
	return &cobra.Command{
		Use:                name,
		Short:              short + " (needs Linux)",
		Args:               cobra.ArbitraryArgs,
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return fmt.Errorf("%q needs Linux; run it on a Linux host or in a Linux virtual machine", cmd.CommandPath())
		},
	}
}

// noServerAdvice is for a user who has named no server.
func noServerAdvice(s system) string {
	if s != onLinux {
		return `Log in to a server with "consort login URL".`
	}
	return `Log in to a server with "consort login URL", or start one on this machine with "consort dev".`
}

// afterInit names the next step for a new definition.
func afterInit(s system, dir string) string {
	if s != onLinux {
		return "Check it with: consort definition lint " + s.quote(dir)
	}
	return "Try it with: consort definition try " + s.quote(dir) + " -f curve=@" + s.quote(filepath.Join(dir, "lc.csv"))
}
