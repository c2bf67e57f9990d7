// Command consort-agent runs at a site. It gets jobs from the coordinators, runs them in the site's batch system and
// sends their results back. This package only parses flags; package agent does the work.
package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/shared/flagvalue"
	"consort/shared/interrupt"
	"consort/shared/telemetry"
)

// version is the version of this program. The agent sends it to the coordinators.
var version = telemetry.Version().Version

// Exit statuses.
const (
	exitOK      = 0
	exitFailure = 1
	exitFenced  = 3 // another agent replaced this one; a restart would stop that one. 2 is a crash of a Go program
)

func main() {
	limitMemory()
	err := rootCommand().ExecuteContext(interrupt.Context())
	if err != nil {
		fmt.Fprintln(os.Stderr, "consort-agent:", err)
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Path == "agent.toml" {
		fmt.Fprintln(os.Stderr, "Run the command in the agent's directory and as the agent's account, or name the "+
			"file with --config.")
		fmt.Fprintln(os.Stderr, "If you installed the .deb or .rpm, the account is consort-agent and the "+
			"directory is /var/lib/consort-agent/site.")
	}
	os.Exit(exitStatus(err))
}

func exitStatus(err error) int {
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, agent.ErrFenced):
		return exitFenced
	}
	return exitFailure
}

// limitMemory keeps the agent small, as it runs on login nodes. GOGC and GOMEMLIMIT override it.
func limitMemory() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(50)
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(256 << 20)
	}
}

func rootCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "consort-agent",
		Short: "Run astronomy jobs of a Consort federation at this site",
		Long: `consort-agent connects your cluster to the coordinators (the servers) of a
Consort federation. It asks them for jobs, runs those that your policy allows,
and sends the results back.

It needs no root account and no open port: it only opens connections to the
coordinators, over HTTPS and SFTP. HTTPS_PROXY, ALL_PROXY and
NO_PROXY are used.

If the agent is stopped or killed, or loses the network, running jobs continue.
The next start collects their results.`,
		Example: `  consort-agent enroll --server https://consort.example.org --token TOKEN
  consort-agent doctor       # check network, batch system and disk
  consort-agent allow probe  # review a code and allow it
  consort-agent service      # start the agent as a systemd service`,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,

		PersistentPreRunE: flagvalue.ExpandHome,
	}
	flagvalue.ShowPlainSwitches(cmd)
	cmd.SetVersionTemplate("consort-agent {{.Version}}\n")
	cmd.AddCommand(enrolCommand(), doctorCommand(), allowCommand(), softwareCommand(), runCommand(), serviceCommand(),
		statusCommand(), packagesCommand(), drainCommand(), resumeCommand(), moveCommand(), personalCommand(), versionCommand())
	return cmd
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		Run:   func(cmd *cobra.Command, _ []string) { fmt.Fprintln(cmd.OutOrStdout(), "consort-agent", version) },
	}
}
