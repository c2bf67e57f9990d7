package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/project"
	"consort/shared/atomicfile"
	"consort/shared/config"
	"consort/shared/userapi"
	"consort/shared/uws"
)

func addWhereFlag(cmd *cobra.Command, where *[]string) {
	cmd.Flags().StringArrayVar(where, "where", nil,
		"only rows that meet this `condition`: NAME=VALUE, 'NAME<VALUE' or 'NAME>VALUE'; repeatable")
}

// tableFormats are the formats of a sweep's table, by the endings of files.
var tableFormats = map[string]string{
	".csv": "csv", ".ecsv": "ecsv", ".vot": "vot", ".votable": "vot", ".xml": "vot", ".fits": "fits", ".fit": "fits",
}

func (a *App) sweepTableCommand() *cobra.Command {
	var (
		q       userapi.TableQuery
		to      string
		partial bool
		cmd     *cobra.Command
	)
	cmd = a.sweepAction("table NAME", "Get the table of a sweep",
		`Print a sweep's table as CSV, or write it to a file. It has one line for each row: the row's name, the values that
vary, the values that the code returned, phase, reason, job, core seconds, and links to the results. On a terminal, you
see a short table with only the varying and returned values; --to - prints the full CSV there. --columns chooses the
columns in any format.

--where selects rows by any of these columns; numbers are compared by their value. Put < and > in quotes. With several
conditions, all must be true.

--stack RESULT concatenates the tables that the rows produced as that result, with the row's name as the first column.
It fails if a row lacks that result, unless you add --partial.`,
		`  consort sweep table scan
  consort sweep table scan --to scan.fits --where phase=COMPLETED
  consort sweep table nights --stack catalogue --to all.ecsv`, 1,
		func(ctx context.Context, c *userapi.Client, args []string) error {
			isForPerson := to == "" && q.Stack == "" && isTerminal(a.Out)
			if q.Format = tableFormats[strings.ToLower(filepath.Ext(to))]; to == "" || to == "-" {
				q.Format, to = "csv", ""
			}
			switch {
			case q.Format == "":
				return usageError(cmd, "--to %s: the name must end with .csv, .ecsv, .vot or .fits", to)
			case a.output == jsonFormat && (to != "" || q.Stack != "" || q.Columns != nil):
				return usageError(cmd, "-o json prints the rows, so it cannot be used with --to, --stack or --columns")
			case a.output == jsonFormat:
				return a.printRowsAsJSON(ctx, c, args[0], q.Where)
			case isForPerson:
				return a.printShortTable(ctx, c, args[0], q)
			}
			if q.Stack != "" && !partial {
				if err := checkStack(ctx, c, args[0], q); err != nil {
					return err
				}
			}
			return a.getTable(ctx, c, args[0], q, config.ExpandHome(to))
		})
	cmd.Flags().StringVar(&to, "to", "", "write to this `file`; its extension chooses the format: .csv, .ecsv, "+
		".vot or .fits")
	cmd.Flags().StringVar(&q.Stack, "stack", "", "concatenate the tables that the rows produced as this `result`")
	cmd.Flags().BoolVar(&partial, "partial", false, "with --stack: leave out the rows that lack the result")
	cmd.Flags().StringSliceVar(&q.Columns, "columns", nil, "only the columns with these `names`, separated by commas")
	addWhereFlag(cmd, &q.Where)
	return cmd
}

// checkStack fails if a stacked table would lack some rows.
func checkStack(ctx context.Context, c *userapi.Client, name string, q userapi.TableQuery) error {
	var lacking []string
	rows := 0
	for row, err := range c.SweepRows(ctx, name, q.Where) {
		if err != nil {
			return err
		}
		rows++
		if _, why := rowResults(row, []string{q.Stack}); why != "" {
			lacking = append(lacking, row.Name+" ("+why+")")
		}
	}
	if len(lacking) == rows { // the server says best what is wrong
		return nil
	}
	return missingRowsError(lacking, rows)
}

// missingRowsError returns nil if no row is lacking.
func missingRowsError(lacking []string, rows int) error {
	if lacking == nil {
		return nil
	}
	return &advice{
		fmt.Errorf("results are missing for %d of %s: %s", len(lacking), countRows(rows), safeLine(project.Some(lacking))),
		"To continue without these rows, add --partial.",
	}
}

func (a *App) printRowsAsJSON(ctx context.Context, c *userapi.Client, name string, where []string) error {
	rows := []userapi.SweepRow{}
	for row, err := range c.SweepRows(ctx, name, where) {
		if err != nil {
			return err
		}
		rows = append(rows, row)
	}

	to, remember := a.rememberTable(a.Out, name)
	defer remember()
	return writeJSON(to, rows)
}

// rememberTable returns a writer for the table of a sweep, and a function that adds the written table to savedTables.
func (a *App) rememberTable(to io.Writer, sweep string) (io.Writer, func()) {
	sum := sha256.New()
	return io.MultiWriter(to, sum), func() {
		if a.stateDir() != "" {
			a.savedTables().write(fmt.Sprintf("%x", sum.Sum(nil)), sweep)
		}
	}
}

// getTable writes a table to standard output, or replaces a file when the table is whole.
func (a *App) getTable(ctx context.Context, c *userapi.Client, name string, q userapi.TableQuery, path string) error {
	s, err := c.Sweep(ctx, name)
	if err != nil {
		return err
	}
	if !s.HasEnded() {
		a.notify("Warning: the sweep has not ended: %s.", countsText(s.Counts))
	}
	write := func(to io.Writer) error {
		to, remember := a.rememberTable(to, s.Name)
		defer remember()

		notes, err := c.SweepTable(ctx, s.ID, q, to)
		a.warnAll(notes)
		return err
	}
	if path == "" {
		out, closeOut := a.rawOutput()
		return errors.Join(write(out), closeOut())
	}
	return atomicfile.Replace(path, write)
}

func (a *App) sweepResultsCommand() *cobra.Command {
	var (
		f       getFlags
		where   []string
		partial bool
	)
	const anyNumber = 1000
	get := a.sweepAction("get NAME [RESULT...]", "Download the results of all rows",
		`Download the results of a sweep's completed rows: all results, or those that you name. Each row gets a subdirectory
with its name, such as out/night-17/catalogue.fits. As with "consort job results get", run the command again to
continue, or to add the rows that have completed since. If a row has failed, has not ended or lacks a result, the command
downloads the other rows and then fails, unless you add --partial.`,
		`  consort sweep results get nights -d out
  consort sweep results get nights catalogue -d out --where band=r`, anyNumber,
		func(ctx context.Context, c *userapi.Client, args []string) error {
			return a.getSweepResults(ctx, c, args[0], args[1:], where, &f, partial)
		})
	f.add(get)
	addWhereFlag(get, &where)
	get.Flags().BoolVar(&partial, "partial", false, "succeed even if some rows lack their results")
	return commandGroup("results", "Download the results of a sweep",
		"Download the files that the rows of a sweep have produced.", get)
}

func (a *App) getSweepResults(
	ctx context.Context, c *userapi.Client, name string, results, where []string, f *getFlags, partial bool,
) error {
	s, err := c.Sweep(ctx, name)
	if err != nil {
		return err
	}
	a.warnAll(s.Notes)
	var rows []userapi.SweepRow
	for row, err := range c.SweepRows(ctx, name, where) {
		if err != nil {
			return err
		}
		rows = append(rows, row)
	}
	if err := os.MkdirAll(f.dir, 0o777); err != nil {
		return fmt.Errorf("create the directory: %w", err)
	}

	recorded := a.recordDownloads(ctx, c, f.dir)
	defer recorded.save()
	words := append([]string{"sweep", "results", "get", name}, results...)
	for _, condition := range where {
		words = append(words, "--where", condition)
	}
	step := recorded.step(s.ID, cmp.Or(s.Script, s.Definition), f.dir, words...)
	step.Sweep = s.Name

	if slices.ContainsFunc(rows, func(row userapi.SweepRow) bool { return row.LacksPrivate }) {
		a.insist("Warning: some outputs of the sweep are %s.", notShared)
	}
	planned, lacking := a.planRows(f.dir, rows, results)
	progress := a.newMeter()
	for _, row := range planned {
		progress.expect(row.wanted)
	}
	files, err := a.downloadResults(ctx, c, len(rows), progress, f.replace, func(ctx context.Context, i int, d *resultDownload) error {
		d.step = step
		return planned[i].fetch(ctx, d)
	})
	if err != nil {
		return err
	}

	missing := missingRowsError(lacking, len(rows))
	switch {
	case len(rows) == 0:
		return errors.New("no row matches the conditions")
	case len(lacking) == len(rows):
		return fmt.Errorf("no row has these results: %s", safeLine(project.Some(lacking)))
	case missing != nil && partial:
		a.notify("Warning: %v.", missing)
		missing = nil
	}
	if a.output == jsonFormat {
		return errors.Join(a.printJSON(files), missing)
	}
	return missing
}

// plannedRow is a row with its folder and the results to fetch.
type plannedRow struct {
	name, dir string
	job       *userapi.Job
	wanted    []userapi.Result
	messages  []string
}

// planRows also describes the rows that lack some of the results.
func (a *App) planRows(top string, rows []userapi.SweepRow, results []string) (planned []plannedRow, lacking []string) {
	var messages []string
	folders := newLocalNames(top, a.system, func(message string) { messages = append(messages, safeLine(message)) })
	for _, row := range rows {
		messages = nil
		dir := filepath.Join(top, folders.add("", row.Name))
		job := &userapi.Job{ID: row.Job, Results: row.Results}
		wanted, why := rowResults(row, results)
		if _, err := os.Stat(dir); err == nil && len(wanted) == 0 && !row.Expired {
			messages = append(messages, fmt.Sprintf("Warning: the files in %s do not come from the row's current "+
				"job, which is %s. They are left over from an earlier job.", dir, row.Phase))
		}
		if why != "" {
			lacking = append(lacking, row.Name+" ("+why+")")
		}
		planned = append(planned, plannedRow{name: row.Name, dir: dir, job: job, wanted: wanted, messages: messages})
	}
	return planned, lacking
}

func (row plannedRow) fetch(ctx context.Context, d *resultDownload) error {
	for _, message := range row.messages {
		d.notify("%s", message)
	}
	if len(row.wanted) == 0 {
		return nil
	}
	if err := d.fetchResults(ctx, row.job, row.wanted, row.dir); err != nil {
		return fmt.Errorf("row %s: %w", row.name, err)
	}
	return nil
}

// rowResults returns the named results of a row, or all. If some are missing, it says why.
func rowResults(row userapi.SweepRow, names []string) (found []userapi.Result, why string) {
	switch {
	case row.Expired:
		return nil, "its files have expired"
	case len(row.Results) == 0 && row.LacksPrivate:
		return nil, "not shared with you"
	case row.Phase != string(uws.Completed):
		why = row.Phase
	}
	if len(names) == 0 {
		return row.Results, why
	}

	job := &userapi.Job{Results: row.Results}
	for _, name := range slices.Compact(slices.Clone(names)) {
		if r := findResult(job, name); r != nil {
			found = append(found, *r)
		} else {
			why = cmp.Or(why, "it has no result "+name)
		}
	}
	return found, why
}
