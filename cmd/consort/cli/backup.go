package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"consort/shared/atomicfile"
	"consort/shared/backupfile"
	"consort/shared/userapi"
)

func (a *App) clusterBackupCommand() *cobra.Command {
	return command("backup FILE", "Save state, keys and all files",
		`Save everything that "consort cluster restore" needs in a new file. The cluster continues to work meanwhile. FILE
appears only when it is complete and checked. Keep it secret: it has the data of all users.

If stored files cannot be read on any node, the backup is saved without them, and the command fails.`,
		"  consort cluster backup consort.backup", argumentCount(1, 1),
		operate(a, saveBackup, func(s backupfile.Summary) error {
			a.notify("Saved cluster %s as it was at %s UTC, with %d files (%s).",
				safeLine(s.Cluster), timeText(s.Time), s.Files, bytesText(s.Bytes))
			return nil
		}))
}

func saveBackup(c *userapi.Client, ctx context.Context, path string) (s backupfile.Summary, err error) {
	if path == "-" {
		return s, errors.New("a backup cannot go to the standard output; give the name of a file")
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) { // an older backup may have a file that is lost now
		return s, fmt.Errorf("%s exists, or cannot be created; choose another name", path)
	}
	err = atomicfile.WriteWith(path, 0o600, func(w io.Writer) (err error) {
		s, err = c.Backup(ctx, w)
		return err
	})
	switch {
	case errors.Is(err, backupfile.ErrDamaged):
		return s, fmt.Errorf("%w; nothing was saved; see the log of the coordinator, and run the command again", err)
	case err == nil && s.Missing > 0:
		return s, fmt.Errorf("%s is saved, but without %d files that no node could read; "+
			"the log of the coordinator names them; keep your older backups", path, s.Missing)
	}
	return s, err
}
