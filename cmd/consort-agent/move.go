package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/shared/shellword"
)

func moveCommand() *cobra.Command {
	var configFile string
	cmd := &cobra.Command{
		Use:   "move DIRECTORY",
		Short: "Move the key and the policy to where jobs cannot reach them",
		Long: `Move agent.toml, the site's key, the policy, the state directory and this program
into a new DIRECTORY, and write their new paths into agent.toml. The work
directory stays where it is.

Jobs run under this account, so choose a disk that the compute nodes do not
mount. "consort-agent doctor" proposes one. Stop the agent first; its jobs
continue.`,
		Example: "  consort-agent move /local/consort",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			cfg, err := agent.LoadConfig(configFile)
			if err != nil {
				return err
			}
			moved, err := agent.Move(cfg, args[0])
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), `Moved. Check the site, and start the agent as a service with the new paths:
  %[1]s doctor --config %[2]s
  %[1]s service --config %[2]s
Without systemd, use "run" in place of "service". If you have written a unit yourself, change its paths.
`, shellword.Quote(moved.Program), shellword.Quote(moved.ConfigFile))
			if len(moved.Left) > 0 {
				return fmt.Errorf("cannot remove these files from the old location: %s; remove them by hand", strings.Join(moved.Left, ", "))
			}
			return nil
		},
	}
	addConfigFlag(cmd, &configFile)
	return cmd
}
