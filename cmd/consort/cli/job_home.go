package cli

import (
	"archive/tar"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/atomicfile"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/userapi"
)

func (a *App) jobHomeCommand() *cobra.Command {
	var dir string
	cmd := command("home JOB", "Download what a script has saved in its home directory",
		`At most sites, a script started by "consort run" gets a temporary home directory. This command downloads the files that
the script saved there, except caches. They can contain credentials, so only the job's owner can download them.

Local files that would be overwritten are moved to .consort-replaced.`,
		"  consort job home j01ke5nz\n  consort job home j01ke5nz -d saved", argumentCount(1, 1),
		a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			job, err := a.findJob(ctx, c, args[0])
			if err != nil {
				return err
			}
			if job.Home == nil {
				return fmt.Errorf("job %s has no saved home directory, or you are not allowed to read it", job.ID)
			}
			id := a.system.possibleName(allowedName(job.ID))
			to, err := filepath.Abs(cmp.Or(dir, "home-"+id))
			if err != nil {
				return err
			}
			if err := createIgnoredFolder(to, selection.HomeMarker); err != nil {
				return err
			}
			return a.getHome(ctx, c, job.Home, &delivery.Delivery{Job: id, Dir: to, IsInProject: true})
		}))
	cmd.Flags().StringVarP(&dir, "dir", "d", "", "`directory` to write to (default: home-JOB)")
	must(cmd.MarkFlagDirname("dir"))
	return cmd
}

// createIgnoredFolder keeps a new directory out of git and of later jobs, from where its files could be published.
func createIgnoredFolder(dir, marker string) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, ".gitignore"), []byte("*\n"), 0o600); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, marker), nil, 0o600)
}

func (a *App) getHome(ctx context.Context, c *userapi.Client, home *userapi.HomeArchive, d *delivery.Delivery) error {
	const name = "home.tar"
	private := filepath.Join(d.Dir, definition.ReservedDir+"-home-"+d.Job)
	if err := os.MkdirAll(private, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(private)
	if err != nil {
		return err
	}
	defer root.Close()

	_, err = c.Download(ctx, root, userapi.Download{URL: home.URL, SHA256: home.SHA256, Size: home.Size, Name: name, Replace: true})
	if err != nil {
		return err
	}
	defer os.RemoveAll(private)
	archive, err := root.Open(name)
	if err != nil {
		return err
	}
	defer archive.Close()

	names := newLocalNames(private, a.system, func(message string) { a.notifyLine("%s", message) })
	if err := addArchive(d, archive, names); err != nil {
		return fmt.Errorf("read the archive of the home directory: %w", err)
	}
	report, err := d.Run(ctx)
	for _, outcome := range slices.Sorted(maps.Keys(report.Paths)) {
		a.notify("%s: %s", topicOf(outcome).text, project.Some(report.Paths[outcome]))
	}
	if err == nil && a.output == jsonFormat {
		return a.printJSON(home)
	}
	return err
}

// addArchive makes the files of a tar file those of a delivery.
func addArchive(d *delivery.Delivery, archive *os.File, names *localNames) error {
	d.Fetch = func(staging string, files []*delivery.File) error {
		for _, f := range files {
			err := atomicfile.WriteWith(filepath.Join(staging, f.Staged), 0o600, func(w io.Writer) error {
				_, err := io.Copy(w, io.NewSectionReader(archive, f.Source.(int64), f.Size))
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	}

	for entries := tar.NewReader(archive); ; {
		header, err := entries.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		offset, err := archive.Seek(0, io.SeekCurrent)
		sum := sha256.New()
		_, readErr := io.Copy(sum, entries)
		if err := cmp.Or(err, readErr); err != nil {
			return err
		}

		file := &delivery.File{Path: names.file("", header.Name), Size: header.Size, Modified: header.ModTime, Source: offset}
		file.SHA256 = hex.EncodeToString(sum.Sum(nil))
		d.Files = append(d.Files, file)
	}
}
