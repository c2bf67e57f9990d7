package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/selection"
	"consort/shared/definition"
	"consort/shared/userapi"
)

func (a *App) jobFilesCommand() *cobra.Command {
	var to string
	cmd := command("files JOB [PATH]", "List or download the files of a running job",
		`List the files that a running job has written so far, newest first. If PATH is a file, download a snapshot of it and
print where it was saved. If PATH is a directory, list only that directory.

A snapshot is not a result, and never overwrites a local file. It is saved in the directory snapshots-JOB, which git and
later jobs ignore. A second snapshot of trace.png is called trace-2.png.`,
		`  consort job files j01ke5nz
  consort job files j01ke5nz figs/trace.png
  consort job files j01ke5nz chain.txt --to - | tail`, argumentCount(1, 2),
		a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			job, err := a.findJob(ctx, c, args[0])
			if err != nil {
				return err
			}
			if len(args) == 2 {
				return a.getOrListFiles(ctx, c, job.ID, filepath.ToSlash(args[1]), to)
			}
			if to != "" {
				return errors.New("--to needs the path of a file of the job to save, as in: consort job files JOB " +
					"PATH --to DESTINATION; list the files with: consort job files " + job.ID)
			}
			list, err := c.RunningFiles(ctx, job.ID, "")
			if err != nil {
				return err
			}
			return a.printRunningFiles(list)
		}))
	cmd.Flags().StringVar(&to, "to", "", "save the snapshot as this new `file`, or in this directory; - is "+
		"standard output")
	return cmd
}

func (a *App) getOrListFiles(ctx context.Context, c *userapi.Client, job, file, to string) error {
	err := a.getSnapshot(ctx, c, job, file, to)
	if !userapi.IsNotFound(err) {
		return err
	}
	list, listErr := c.RunningFiles(ctx, job, file)
	if listErr != nil {
		return listErr
	}
	if len(list.Files) == 0 || to != "" {
		return &advice{err, "List the job's files with: consort job files " + job}
	}
	return a.printRunningFiles(list)
}

func (a *App) printRunningFiles(list *userapi.RunningFiles) error {
	if a.output == jsonFormat {
		return a.printJSON(list)
	}
	if len(list.Files) == 0 {
		a.notify("The job has not written any output files yet.")
		return nil
	}
	var rows [][]string
	for _, f := range list.Files {
		rows = append(rows, []string{timeText(f.Modified), bytesText(f.Size), f.Path})
	}
	if list.More > 0 {
		defer a.notify("%d older files are not listed. Name a directory to list only its files.", list.More)
	}
	return a.printTable([]string{"MODIFIED (UTC)", "SIZE", "PATH"}, rows)
}

func (a *App) getSnapshot(ctx context.Context, c *userapi.Client, job, file, to string) error {
	if strings.HasSuffix(filepath.ToSlash(to), "/") {
		if err := os.MkdirAll(to, 0o777); err != nil {
			return err
		}
	}
	info, err := os.Stat(to)
	isDirectory := err == nil && info.IsDir()
	if err == nil && !isDirectory && to != "-" {
		return fmt.Errorf("%s exists, and a snapshot never overwrites a file; choose another name", to)
	}

	near := filepath.Dir(to)
	mode := fs.FileMode(0o666)
	switch {
	case to == "-":
		near = os.TempDir()
		mode = 0o600
	case isDirectory:
		near = to
	}
	staged, err := os.OpenFile(filepath.Join(near, definition.ReservedDir+"-snapshot-"+rand.Text()), newFile, mode)
	if err != nil {
		return fmt.Errorf("cannot write to the directory %s: %w", near, errors.Unwrap(err))
	}
	defer os.Remove(staged.Name())
	defer staged.Close()

	changed, err := c.Snapshot(ctx, job, file, staged)
	if err != nil {
		return err
	}
	if changed {
		a.notify("Warning: the job wrote to %s while the site copied it, so the snapshot may be inconsistent.", safeLine(file))
	}
	if to == "-" {
		return a.printSnapshot(staged)
	}
	if err := staged.Close(); err != nil {
		return err
	}

	if to == "" || isDirectory {
		to, err = a.placeNumbered(staged.Name(), to, job, path.Base(file))
	} else {
		err = moveToNew(staged.Name(), to)
	}
	if err != nil {
		return err
	}
	return a.printJSONOrLine(map[string]any{"path": to, "changed": changed}, to)
}

func (a *App) printSnapshot(staged io.Reader) error {
	out, closeOut := a.rawOutput()
	_, err := io.Copy(out, staged)
	return errors.Join(err, closeOut())
}

// placeNumbered moves a snapshot to the first free name in a directory, or in the job's default directory.
func (a *App) placeNumbered(staged, dir, job, name string) (string, error) {
	if dir == "" {
		dir = "snapshots-" + a.system.possibleName(allowedName(job))
		if err := createIgnoredFolder(dir, selection.SnapshotMarker); err != nil {
			return "", err
		}
	}
	name = a.system.possibleName(allowedName(name))
	ending := path.Ext(strings.TrimSuffix(name, ".gz"))
	if strings.HasSuffix(name, ".gz") {
		ending += ".gz"
	}
	const maxStem, maxEnding = 220, 20 // bytes; a name has at most 255
	if ending == name || len(ending) > maxEnding {
		ending = ""
	}
	stem := strings.TrimSuffix(name, ending)
	stem = strings.ToValidUTF8(stem[:min(len(stem), maxStem)], "")

	to := filepath.Join(dir, name)
	for number := 2; ; number++ {
		if err := moveToNew(staged, to); !errors.Is(err, fs.ErrExist) {
			return to, err
		}
		to = filepath.Join(dir, fmt.Sprintf("%s-%d%s", stem, number, ending))
	}
}

const newFile = os.O_RDWR | os.O_CREATE | os.O_EXCL

// moveToNew first claims the name, because not every file system has hard links.
func moveToNew(from, to string) error {
	claim, err := os.OpenFile(to, newFile, 0o666)
	if err != nil {
		return err
	}
	if err := claim.Close(); err != nil {
		return err
	}
	return os.Rename(from, to)
}
