package cli

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
)

// ExplainMissingCommands adds each command of a server that root lacks, as a command that says that it needs Linux.
func ExplainMissingCommands(root *cobra.Command) {
	cluster, _, err := root.Find([]string{"cluster"})
	must(err)
	for _, c := range []struct {
		parent             *cobra.Command
		group, name, short string
	}{
		{root, GroupServe, "dev", "Try Consort with a server and a site in one process"},
		{root, GroupServe, "coordinator", "Run the server of a federation"},
		{root, GroupServe, "state", "Inspect the state of a stopped coordinator"},
		{cluster, "", "restore", "Create a data directory from a backup"},
		{cluster, "", "recover", "Continue with one node after most were lost"},
	} {
		if !slices.ContainsFunc(c.parent.Commands(), func(cmd *cobra.Command) bool { return cmd.Name() == c.name }) {
			cmd := needsLinux(c.name, c.short)
			cmd.GroupID = c.group
			c.parent.AddCommand(cmd)
		}
	}
}

// needsLinux makes the command that other systems have in place of a command for Linux. It fails with any arguments.
func needsLinux(name, short string) *cobra.Command {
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
