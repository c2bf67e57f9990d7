package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"consort/shared/backupfile"
	"consort/shared/backupstore"
	"consort/shared/userapi"
)

type backupFlags struct {
	incremental bool
	keep        int
	recipients  backupstore.Recipients
}

func (a *App) clusterBackupCommand() *cobra.Command {
	var f backupFlags
	var keys []string
	save := func(c *userapi.Client, ctx context.Context, path string) (backupstore.Saved, error) {
		return a.saveBackup(ctx, c, path, f)
	}
	cmd := command("backup PATH", "Back up the state, the keys and all files",
		`Save everything that "consort cluster restore" needs. The cluster keeps working meanwhile. The backup appears only when
it is complete and verified. Keep it secret or encrypt it, because it contains all users' data. The command needs an
operator's token; the scope "backup" is enough.

PATH is a new file. With --incremental, PATH is a directory that holds many backups, and only new files are copied.

If some stored files cannot be read on any node, the backup is saved without them, and the command fails.`,
		`  consort cluster backup consort.backup
  consort cluster backup /backups/consort --incremental --keep 30 --encrypt-to "$(age-keygen -y backup.key)"`,
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) (err error) {
			if cmd.Flags().Changed("keep") && (f.keep < 1 || !f.incremental) {
				return usageError(cmd, "--keep must be 1 or more, and needs --incremental")
			}
			if f.recipients, err = backupstore.ParseRecipients(keys); err != nil {
				return usageError(cmd, "--encrypt-to: %v", err)
			}
			return operate(a, save, func(s backupstore.Saved) error {
				a.notify("Saved %s.", backupText(s.Summary))
				if f.incremental {
					a.notify("The backup is %s. New files: %d (%s). Older backups that were deleted: %d.", s.Path, s.NewFiles,
						bytesText(s.NewBytes), s.Deleted)
				}
				return nil
			})(cmd, args)
		})
	cmd.Flags().BoolVar(&f.incremental, "incremental", false, "treat PATH as a directory of backups that share "+
		"their files")
	cmd.Flags().IntVar(&f.keep, "keep", 0, "keep this `number` of backups in the directory, and delete older ones "+
		"(default: all)")
	cmd.Flags().StringArrayVar(&keys, "encrypt-to", nil, "encrypt the backup for this age public `key` (repeatable)")
	return cmd
}

func backupText(s backupfile.Summary) string {
	return fmt.Sprintf("cluster %s as it was at %s UTC, with %d files (%s)",
		safeLine(s.Cluster), timeText(s.Time), s.Files, bytesText(s.Bytes))
}

func (a *App) saveBackup(ctx context.Context, c *userapi.Client, path string, f backupFlags) (s backupstore.Saved, err error) {
	switch {
	case path == "-":
		return s, errors.New("a backup cannot be written to standard output; give a file name")
	case f.incremental:
		progress := a.newMeter()
		defer progress.clear()
		s, err = backupstore.Incremental{Folder: path, Recipients: f.recipients, Keep: f.keep,
			Progress: func(done, total int64) { progress.show("new files: " + bytesText(done) + " of " + bytesText(total)) },
		}.Save(ctx, c)
	default:
		s.Summary, err = backupstore.SaveFile(ctx, c, path, f.recipients)
		s.Path, s.NewFiles, s.NewBytes = path, s.Files, s.Bytes
	}
	switch {
	case errors.Is(err, backupfile.ErrDamaged) && (s.Path == "" || !f.incremental):
		return s, fmt.Errorf("%w; nothing was saved; see the log of the coordinator, and run the command again", err)
	case err == nil && s.Missing > 0:
		return s, fmt.Errorf("%s is saved, but without %d files that no node could read; the log of the "+
			"coordinator names them; keep your older backups, which may still contain those files", s.Path, s.Missing)
	}
	return s, err
}

// AddIdentityFlag adds the flag that OpenBackup reads.
func AddIdentityFlag(cmd *cobra.Command) {
	cmd.Flags().String("identity", "", "`file` with the secret key for an encrypted backup, as written by age-keygen")
}

// OpenBackup opens a saved backup.
func OpenBackup(cmd *cobra.Command, path string) (*backupstore.Backup, error) {
	keys, err := backupstore.ReadIdentities(cmd.Flag("identity").Value.String())
	if err != nil {
		return nil, err
	}
	return backupstore.Open(path, keys)
}

func (a *App) clusterCheckBackupCommand() *cobra.Command {
	cmd := command("check-backup BACKUP", "Check a backup without restoring it",
		`Read a whole backup, or the newest backup in a directory, and verify all of its checksums. The command needs no server
and changes nothing. It fails if the backup is damaged or if files are missing.`,
		"  consort cluster check-backup consort.backup\n  consort cluster check-backup /backups/consort --identity backup.key",
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			backup, err := OpenBackup(cmd, args[0])
			if err != nil {
				return err
			}
			defer backup.Close()
			return a.checkBackup(cmd.Context(), backup)
		})
	AddIdentityFlag(cmd)
	return cmd
}

func (a *App) checkBackup(ctx context.Context, backup *backupstore.Backup) error {
	damaged := 0
	s, err := backup.Check(ctx, func(err error) {
		damaged++
		fmt.Fprintln(a.Err, safeLine(err.Error()))
	})
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", backup.Path, err)
	case damaged > 0:
		return fmt.Errorf("%d files of %s are damaged or lost; delete the damaged files from the backup "+
			"directory, and the next backup will copy them again if the cluster still has them", damaged, backup.Path)
	case s.Missing > 0:
		return fmt.Errorf("%s is intact, but was saved without %d files that no node could read, or that were "+
			"deleted while the backup was made", backup.Path, s.Missing)
	case a.output == jsonFormat:
		return a.printJSON(s)
	}
	a.notify("%s is intact: %s.", backup.Path, backupText(s))
	return nil
}
