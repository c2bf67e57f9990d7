//go:build linux

package main

import (
	"bufio"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"consort/coordinator"
)

const nextSteps = "Start the coordinator without --join, then invite further nodes. " +
	"Never start the earlier nodes again: delete their data folders."

func newRestoreCommand() *cobra.Command {
	return withDataFolder(&cobra.Command{
		Use:   "restore FILE --data DIR",
		Short: "Make a data folder from a backup",
		Long: `Make the data folder of a cluster of one from a file of "consort cluster backup". DIR must be empty. Stop all
earlier nodes first. Users and sites keep their tokens and keys. Changes after the backup are lost.

The command needs no server. Run it as the user of the coordinator. If it is interrupted, run it again.`,
		Example: "  consort cluster restore consort.backup --data /var/lib/consort",
		Args:    cobra.ExactArgs(1),
	}, restore)
}

func restore(cmd *cobra.Command, dir string, log *slog.Logger) error {
	file, err := os.Open(cmd.Flags().Arg(0))
	if err != nil {
		return err
	}
	defer file.Close()
	s, err := coordinator.Restore(cmd.Context(), bufio.NewReader(file), dir, log)
	if err != nil {
		return fmt.Errorf("restore %s: %w", file.Name(), err)
	}
	cmd.PrintErrf("Cluster %s is restored as it was at %s UTC, with %d of %d files.\n%s\n",
		s.Cluster, s.Time.Format(time.DateTime), s.Files, s.Files+s.Missing, nextSteps)
	return nil
}

func newRecoverCommand() *cobra.Command {
	return withDataFolder(&cobra.Command{
		Use:   "recover --data DIR",
		Short: "Continue with one node after most were lost",
		Long: `Make a stopped node a cluster of one. Use this only if most nodes are lost for ever: it cannot be undone.
The node keeps all changes and files that it has received. Those that only the lost nodes had are lost.

The command needs no server. Run it as the user of the coordinator. If it is interrupted, run it again.`,
		Example: "  consort cluster recover --data /var/lib/consort",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, dir string, log *slog.Logger) error {
		if err := coordinator.Recover(cmd.Context(), dir, new(net.Dialer).DialContext, log); err != nil {
			return err
		}
		cmd.PrintErrf("This node is now a cluster of one.\n%s\n", nextSteps)
		return nil
	})
}

// withDataFolder completes a command that changes the folder of --data.
func withDataFolder(cmd *cobra.Command, run func(*cobra.Command, string, *slog.Logger) error) *cobra.Command {
	dir := cmd.Flags().String("data", "", "data `folder` of the coordinator (required)")
	_ = cmd.MarkFlagRequired("data")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		log, err := newLogger(cmd.ErrOrStderr(), "text", "warn")
		if err != nil {
			return err
		}
		return run(cmd, *dir, log)
	}
	return cmd
}
