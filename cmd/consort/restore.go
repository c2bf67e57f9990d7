//go:build linux

package main

import (
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli"
	"consort/coordinator"
	"consort/shared/backupstore"
)

const nextSteps = "Start the coordinator without --join, then invite further nodes. Never start the earlier nodes " +
	"again: delete their data directories."

func newRestoreCommand() *cobra.Command {
	cmd := withDataFolder(&cobra.Command{
		Use:   "restore BACKUP --data DIR",
		Short: "Create a data directory from a backup",
		Long: `Create the data directory of a single-node cluster from a file written by "consort cluster backup", or from the newest
backup in a directory. DIR must be empty. Stop all earlier nodes first. Users and sites keep their tokens and keys. Changes
made after the backup are lost.

Stored files that are missing or damaged in the backup are left out with a warning. The exit status is then 0, because
the cluster can start; with --strict it is 1.

The command needs no server. Run it as the coordinator's user. If it is interrupted, run it again.`,
		Example: "  consort cluster restore consort.backup --data /var/lib/consort",
		Args:    cobra.ExactArgs(1),
	}, restore)
	cli.AddIdentityFlag(cmd)
	cmd.Flags().Bool("strict", false, "exit with status 1 if a stored file is not restored")
	return cmd
}

func restore(cmd *cobra.Command, r coordinator.Rebuild) error {
	backup, err := cli.OpenBackup(cmd, cmd.Flags().Arg(0))
	if err != nil {
		return err
	}
	defer backup.Close()
	backup.Unreadable = func(err *backupstore.FileError) {
		r.Logger.Warn("a stored file is not restored, because "+
			"it is damaged or missing in the backup", "error", err)
	}
	endOnDiskFault(r.Dir, "run the command again")
	s, err := coordinator.Restore(cmd.Context(), backup, r)
	if err != nil {
		return fmt.Errorf("restore %s: %w", backup.Path, err)
	}
	cmd.PrintErrf("Cluster %s is restored as it was at %s UTC, with %d of %d files.\n%s\n",
		s.Cluster, s.Time.Format(time.DateTime), s.Files, s.Files+s.Missing, nextSteps)
	if s.Missing == 0 {
		return nil
	}
	lack := fmt.Errorf("%d of the stored files are damaged or missing in the backup, and were not restored; "+
		`"consort cluster status" names their jobs`, s.Missing)
	if strict, _ := cmd.Flags().GetBool("strict"); strict {
		return lack
	}
	cmd.PrintErrf("Warning: %v.\n", lack)
	return nil
}

func newRecoverCommand() *cobra.Command {
	return withDataFolder(&cobra.Command{
		Use:   "recover --data DIR",
		Short: "Continue with one node after most were lost",
		Long: `Turn a stopped node into a single-node cluster. Use this only if a majority of the nodes is permanently lost, or with
--new-keys after a node was compromised. It cannot be undone.

The node keeps all changes and files that it has received. Changes and files that only the other nodes had are lost.

The command needs no server. Run it as the coordinator's user. If it is interrupted, run it again.`,
		Example: "  consort cluster recover --data /var/lib/consort",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, r coordinator.Rebuild) error {
		endOnDiskFault(r.Dir, "run the command again")
		if err := coordinator.Recover(cmd.Context(), r, new(net.Dialer).DialContext); err != nil {
			return err
		}
		cmd.PrintErrf("This node is now a single-node cluster.\n%s\n", nextSteps)
		return nil
	})
}

// withDataFolder completes a command that changes the folder of --data.
func withDataFolder(cmd *cobra.Command, run func(*cobra.Command, coordinator.Rebuild) error) *cobra.Command {
	dir := cmd.Flags().String("data", "", "data `directory` of the coordinator (required)")
	newKeys := cmd.Flags().Bool("new-keys", false, "also replace the SSH host key and cluster.key, after a node "+
		"was compromised")
	_ = cmd.MarkFlagRequired("data")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		log, err := newLogger(cmd.ErrOrStderr(), "text", "warn")
		if err != nil {
			return err
		}
		if err := run(cmd, coordinator.Rebuild{Dir: *dir, NewKeys: *newKeys, Logger: log}); err != nil || !*newKeys {
			return err
		}
		cmd.PrintErrln("All keys of the cluster are new. docs/operators/backup.md lists the secrets that you must replace.")
		return nil
	}
	return cmd
}
