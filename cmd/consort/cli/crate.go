package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/cmd/consort/cli/crate"
	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/reproduce"
	"consort/shared/ids"
)

const crateHelp = `Write one zip file (an RO-Crate) from which anybody can reproduce a figure, or all figures of a paper. The crate contains
every step that led to these files: its code, the files that it read, its results, and the lock file of its dependencies.
You can also name a job or sweep:NAME, which means all its results.

Other files of your project are left out, and so are their names and checksums. If it is not known whether a job read a
file, or if an older job signed the names of all files, the command lists those files and asks whether to continue.
It also reports anything that looks like a secret or a home directory, and includes a suspected secret only if you agree.
It leaves out, and names, the hidden outputs that no later step has read, and the outputs that contain a --secret.

Files that have expired on the server are taken from the project and from git. Title, authors and licence come from
CITATION.cff, unless you give them.

A script can depend on a file that it never reads, for example by checking that the file exists. The crate leaves such
files out, unless a makefile needs them for a job's outputs. So run "consort reproduce" once before you publish the crate.`

// crateExport is one "consort crate", or one "consort prov export" of a whole study.
type crateExport struct {
	*App
	export   crate.Export
	citation citationFlags
	inputs   []string
	file     string

	shared *pflag.FlagSet // of both commands

	replace, dryRun, yes bool
	isForPaper           bool // the command is "consort crate"
}

func (a *App) crateCommand() *cobra.Command {
	c := &crateExport{App: a, export: crate.Export{Data: true}, isForPaper: true}
	cmd := command("crate FILE...", "Export figures with everything needed to reproduce them", crateHelp,
		`  consort crate figure3.pdf
  consort crate figures/*.pdf --to paper.crate.zip --license CC-BY-4.0
  consort crate figure3.pdf --with README.md --without '*.log' --dry-run`,
		argumentCount(1, math.MaxInt), func(cmd *cobra.Command, args []string) error {
			if c.file == "-" {
				return usageError(cmd, "--to must name a file: the crate cannot go to standard output, because it "+
					"is checked after it is written")
			}
			return c.run(cmd.Context(), args)
		})

	c.addFlags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&c.file, "to", "", "write to this `file` (default FIGURE.crate.zip, or PROJECT.crate.zip for "+
		"several figures)")
	flags.BoolVar(&c.replace, "replace", false, "overwrite the file if it exists")
	return cmd
}

// addFlags adds the flags that both commands have.
func (c *crateExport) addFlags(cmd *cobra.Command) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.StringArrayVar(&c.export.With, "with", nil, "also include this `path`, which a job received but did not read; repeatable")
	flags.StringArrayVar(&c.export.Without, "without", nil, "leave out the files that match this `pattern`; repeatable")
	flags.BoolVar(&c.export.Packages, "packages", false, "include the packages of the codes themselves, so that "+
		"readers need not download them")
	flags.BoolVar(&c.export.AllFiles, "all-files", false, "include large intermediate files, too")
	flags.BoolVar(&c.export.Restricted, "restricted", false, "include the source of restricted codes and drafts")
	flags.StringArrayVar(&c.inputs, "input", nil, "look in this file or `directory` for files that the crate "+
		"would otherwise lack, such as expired ones; repeatable")
	flags.BoolVar(&c.export.AllowSecrets, "allow-secrets", false, "include the files that contain a secret, or seem to")
	flags.BoolVarP(&c.yes, "yes", "y", false, "do not ask for a confirmation, except about suspected secrets")
	flags.BoolVar(&c.dryRun, "dry-run", false, "only list the files that the crate would contain")
	c.citation.add(flags)

	c.shared = flags
	cmd.Flags().AddFlagSet(flags)
}

func (a *App) notifyLine(format string, args ...any) {
	a.notify("%s", safeLine(fmt.Sprintf(format, args...)))
}

func (c *crateExport) run(ctx context.Context, args []string) (err error) {
	e := &c.export
	e.Notef = c.notifyLine
	e.Warnf = c.insist
	e.DryRun = c.dryRun
	e.Data = e.Data || e.AllFiles
	e.SweepOfTable = c.savedTables().read
	e.Scanner = c.newScanner()
	e.Dir = realPath(".")
	inProject := directoryInProject(e.Dir, args[0])
	e.Project = project.Of(inProject)

	e.Citation, err = c.citation.read(inProject, c.notifyLine)
	if err != nil {
		return err
	}

	e.Client, err = c.client()
	if err != nil {
		return err
	}
	defer e.Client.Close()

	targets := make([]crate.Target, len(args))
	for i, text := range args {
		targets[i], err = c.findTarget(ctx, text)
		if err != nil {
			return err
		}
	}
	c.file = cmp.Or(c.file, c.usualName(targets)+project.CrateEnding)

	e.Record = c.openHistory(e.Dir, e.Dir, e.Project)
	e.Hashes = hashindex.Open(c.stateDir(), e.Project)
	defer e.Hashes.Save()

	e.Files, err = reproduce.NewFiles(ctx, c.inputs)
	if err != nil {
		return err
	}
	defer e.Files.Close()

	return e.Prepare(ctx, targets, func() error {
		c.sayDoubts()
		if c.dryRun {
			return c.list(ctx)
		}
		return c.save(ctx)
	})
}

// directoryInProject returns the working directory, unless the argument is a file, and only that file is in a repository.
func directoryInProject(dir, argument string) string {
	isInRepository := func(dir string) bool { return project.RepositoryOf(dir) == project.Of(dir) }
	ofFile := filepath.Dir(realPath(argument))
	if namesFile(argument) && isInRepository(ofFile) && !isInRepository(dir) {
		return ofFile
	}
	return dir
}

func (c *crateExport) findTarget(ctx context.Context, text string) (t crate.Target, err error) {
	t.Name = text
	if namesFile(text) {
		f, err := c.findResult(ctx, c.export.Client, text)
		if err != nil {
			return t, err
		}
		made := f.made.File
		return crate.Target{Name: text, ID: f.made.ID, Job: made.Job, Result: made.Result, Local: realPath(text), SHA256: f.sha256}, nil
	}

	t.ID, err = c.findStudy(ctx, c.export.Client, text)
	_, local, _ := strings.Cut(t.ID, ":")
	if job, result, _ := strings.Cut(local, "/"); ids.ValidJob(job) {
		t.Job = job
		t.Result = result
	}
	return t, err
}

func (c *crateExport) usualName(targets []crate.Target) string {
	first := targets[0]
	switch {
	case len(targets) > 1:
		return filepath.Base(c.export.Project)
	case c.isForPaper && first.SHA256 != "":
		return strings.TrimSuffix(filepath.Base(first.Name), filepath.Ext(first.Name))
	}
	return fileNameFor(first.Name, first.ID)
}

func (c *crateExport) list(ctx context.Context) error {
	files := c.export.List()
	review, err := c.export.Preview(ctx)
	if err := c.sayReview(ctx, review, err); err != nil {
		return err
	}

	if c.output == jsonFormat {
		return c.printJSON(struct {
			Files []crate.ListedFile `json:"files"`
			crate.ProjectReport
			*crate.Review
		}{files, c.export.Report, review})
	}
	for _, f := range files {
		size := ""
		if f.Size > 0 {
			size = bytesText(f.Size)
		}
		if _, err := fmt.Fprintf(c.Out, "%10s  %s\n", size, safeLine(f.Path)); err != nil {
			return err
		}
	}
	return nil
}

func (c *crateExport) save(ctx context.Context) error {
	if c.file == "-" {
		review, err := c.export.Preview(ctx)
		if err := c.sayReview(ctx, review, err); err != nil {
			return err
		}
		if err := c.confirm(ctx, review); err != nil {
			return err
		}
	}

	err := c.saveDocument(c.file, "RO-CRATE", c.replace, func(to io.Writer) error {
		if err := c.write(ctx, to); err != nil || c.file == "-" {
			return err
		}

		review, err := c.export.Review(ctx, to.(*os.File).Name()) // still private, and under a temporary name
		if err := c.sayReview(ctx, review, err); err != nil {
			return err
		}
		return c.confirm(ctx, review)
	})

	if err == nil && c.isForPaper {
		c.notify("Test the crate before you publish it: consort reproduce %s", c.system.quote(c.file))
	}
	return err
}

func (c *crateExport) write(ctx context.Context, to io.Writer) error {
	m := c.newMeter()
	m.total = c.export.Size
	defer m.clear()
	return c.export.Write(ctx, io.MultiWriter(to, meterWriter{m}))
}
