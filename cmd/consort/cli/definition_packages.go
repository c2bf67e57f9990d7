package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"consort/shared/definition"
	"consort/shared/packages"
	"consort/shared/packages/solve"
	"consort/shared/userapi"
)

func (a *App) lockCommand() *cobra.Command {
	var update bool
	cmd := command("lock FOLDER [--update [PACKAGE...]]", "Lock the package versions of your code",
		`Write the lock file packages.lock, which lists every package file needed for [packages] in definition.toml. Sites install
exactly these files. This needs micromamba, and uses your channels, indexes and credentials.

When you change the dependency list, the other packages keep their versions. "try" and "publish" update the lock file
automatically. With --update, all packages, or the named ones, get their newest versions.`,
		"  consort definition lock light-curve\n  consort definition lock light-curve --update astropy",
		argumentCount(1, -1), func(cmd *cobra.Command, args []string) error {
			var free *solve.Update
			if update {
				free = &solve.Update{Names: args[1:]}
			} else if len(args) > 1 {
				return usageError(cmd, "give only one directory; to update particular packages, add --update "+
					"before their names")
			}
			own, err := a.openProject(cmd.Context(), args[0], free)
			if err != nil {
				return err
			}
			lock := own.Bundle.Definition.Lock
			if lock == nil {
				return fmt.Errorf("%s has no [packages] table, so there are no dependencies to lock", filepath.Join(own.Dir, definition.MainFile))
			}
			path := filepath.Join(own.Dir, packages.LockFile)
			return a.printJSONOrLine(map[string]string{"path": path, "sha256": lock.SHA256}, safeLine(path))
		})
	cmd.Flags().BoolVar(&update, "update", false, "use the newest versions that the dependency list allows")
	return cmd
}

// openProject reads a definition that is to be run, brings its lock up to date, and prints the warnings for its author.
func (a *App) openProject(ctx context.Context, path string, update *solve.Update) (*solve.Project, error) {
	bundle, err := readFolder(path)
	if err != nil {
		return nil, err
	}
	own := &solve.Project{Dir: folderOf(path), Bundle: bundle, Note: func(text string) { a.notify("%s", safeLine(text)) }}
	if err := own.Lock(ctx, update); err != nil {
		return nil, err
	}
	ofPackages, err := own.Lint()
	a.warnAll(slices.Concat(own.Bundle.Warnings, ofPackages))
	return own, err
}

// folderOf returns the folder of a definition, for the path of that folder or of its definition.toml.
func folderOf(path string) string {
	if filepath.Base(path) == definition.MainFile {
		return filepath.Dir(path)
	}
	return path
}

// sendPackages uploads the packages that the server lacks. Each upload continues where an earlier one has stopped.
func (a *App) sendPackages(ctx context.Context, c *userapi.Client, own *solve.Project) error {
	d := own.Bundle.Definition
	missing, err := c.MissingPackages(ctx, d)
	if err == nil {
		err = own.Fetch(ctx, missing, nil)
	}
	if err != nil {
		return err
	}
	if others := len(d.Lock.All()) - len(missing); others > 0 {
		a.notify("Uploading %s; the server already has the other %d.", packages.Count(missing), others)
	} else {
		a.notify("Uploading %s.", packages.Count(missing))
	}
	options, endBar, err := a.uploadOptions()
	if err != nil {
		return err
	}
	defer endBar()

	const atOnce = 6
	var sent atomic.Int64
	total := packages.Size(missing)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	for _, p := range missing {
		g.Go(func() error {
			var ofFile atomic.Int64
			one := options
			one.Progress = func(_ string, now, _ int64) { options.Progress("packages", sent.Add(now-ofFile.Swap(now)), total) }
			f, err := os.Open(own.Path(p))
			if err != nil {
				return err
			}
			defer f.Close()
			_, err = c.Upload(ctx, userapi.Upload{FileName: p.File, Content: f, Size: p.Size}, one)
			return err
		})
	}
	return adviseResuming(g.Wait())
}

func (a *App) printInstallations(all []userapi.Installation) error {
	var rows [][]string
	logs := ""
	for _, in := range all {
		if rows = append(rows, []string{in.Site, in.State, in.Reason}); in.Log != "" {
			logs += fmt.Sprintf("\nThe end of the log at %s:\n%s\n", in.Site, in.Log)
		}
	}
	if err := a.printSection("Packages at sites", []string{"SITE", "STATE", "REASON"}, rows); err != nil {
		return err
	}
	return a.printText(logs)
}

// reportRefusedPackages names the sites that allow a version and do not install its packages.
func (a *App) reportRefusedPackages(ctx context.Context, c *userapi.Client, ref string) {
	d, err := c.Definition(ctx, ref)
	for i := 0; err == nil && i < len(d.Installations); i++ {
		if in := d.Installations[i]; in.Reason != "" {
			a.notify("Warning: the site %s allows this code, but will not get its jobs: %s.", in.Site, in.Reason)
		}
	}
}
