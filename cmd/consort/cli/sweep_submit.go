package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/definition"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

// sweepFlags are the flags of sweep submit.
type sweepFlags struct {
	submitFlags
	name, rows          string
	each, columns, keep []string
	replace, pair       bool
}

func (a *App) sweepSubmitCommand() *cobra.Command {
	var f sweepFlags
	cmd := command("submit CODE[@VERSION] --name NAME", "Run a code for many values or files",
		`Create a sweep, upload its files, and run it. All rows are checked before anything starts. -p, -f and the other flags
of "consort job submit" apply to all rows.

Say what varies with --each. If you give --each several times, there is a row for every combination:
  --each NAME=g,r,i              these values
  --each NAME=1..50              whole numbers, including both ends
  --each NAME=lin:1.1:2.1:200    200 evenly spaced numbers
  --each NAME=log:0.2:3.2:5      5 logarithmically spaced numbers
  --each NAME=@'night-*.fits'    files or folders; the quotes keep the shell from expanding the pattern
  --each NAME=sweep:OTHER/RESULT the result of each row of another sweep, as soon as it is ready
  --each NAME=each:JOB/RESULT    each file of a collection, when JOB has completed
With --pair, the files or rows of several inputs are matched by name instead of being combined.

Or give a table with --rows: CSV, ECSV, VOTable, FITS or IPAC. Its columns are parameters, inputs, resources such as
resource_memory, and "row" for the row names. Use a table for values that contain commas. In an input's column, each cell
is a file path, a URL or consort:JOB/RESULT. For a catalogue with other names and more columns, use --column and --keep.

Submitting again under the same name does only what is missing: completed and running rows are kept, failed rows get a
new job, and new rows are added. So you can simply run a script again. The sweep keeps its version of the code. If your
values or files differ from the sweep's, the command lists the differences and changes nothing; --replace runs those rows
again, and all jobs that depend on them.`,
		`  consort sweep submit fold --name scan -f series=@sunspots.csv --each period=lin:9:13:200 --wait
  consort sweep submit periodogram --name stars --each series=@'star-*.csv'
  consort sweep submit periodogram --name targets --rows targets.csv --dry-run
  consort sweep submit cutout --name gaia --rows gaia.vot --column ra=RA_ICRS --column row=source_id --keep Gmag
  consort sweep submit fold --name folded --each series=sweep:cleaned/series -p period=11`,
		argumentCount(1, 1), nil)
	cmd.RunE = a.withClient(func(_ context.Context, c *userapi.Client, args []string) error {
		return a.submitSweep(cmd, c, args[0], &f)
	})
	cmd.ValidArgsFunction = a.completeDefinitions()
	f.add(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.name, "name", "", "`name` of the sweep")
	flags.StringArrayVar(&f.each, "each", nil, "a parameter or input that varies, `NAME=VALUES`; repeatable")
	flags.StringVar(&f.rows, "rows", "", "`file` with a table of rows; - is standard input")
	flags.StringArrayVar(&f.columns, "column", nil,
		"take a parameter or input from a column of --rows that has another name, `NAME=COLUMN`; columns that the "+
			"code does not know are then ignored; repeatable")
	flags.StringArrayVar(&f.keep, "keep", nil, "copy this `column` of --rows into the sweep's table, even if "+
		"the code does not use it; repeatable")
	flags.BoolVar(&f.pair, "pair", false, "with several --each: make one row from the files or rows that have "+
		"matching names, instead of one row for every combination")
	addLimitFlags(cmd)
	flags.BoolVar(&f.replace, "replace", false, "run rows again if their values or files have changed")
	flags.Lookup("like").Usage = "give all rows the values of this `job`, except for the values that you set"
	flags.Lookup("key").Usage = "idempotency `key`: submitting again with the same key changes nothing, and does " +
		"not even run failed rows again"
	flags.Lookup("wait").Usage = `wait until all rows have ended; the exit status is as for "sweep wait"`
	flags.Lookup("dry-run").Usage = "create nothing: check and count the rows, and show which sites could run the first"
	must(flags.MarkHidden("draft"))
	return cmd
}

func (f *sweepFlags) check(cmd *cobra.Command) error {
	switch {
	case f.name == "":
		return usageError(cmd, "the sweep needs a name: add --name NAME")
	case len(f.each) == 0 && f.rows == "":
		return usageError(cmd, "nothing varies: add --each NAME=VALUES or --rows FILE")
	case len(f.columns)+len(f.keep) > 0 && f.rows == "":
		return usageError(cmd, "--column and --keep need a table: add --rows FILE")
	case f.draft:
		return usageError(cmd, "a sweep cannot be a draft; to check it without running it, use --dry-run")
	}
	return f.submitFlags.check(cmd)
}

func (a *App) submitSweep(cmd *cobra.Command, c *userapi.Client, code string, f *sweepFlags) error {
	ctx := cmd.Context()
	var timeout time.Duration
	if err := errors.Join(f.check(cmd), flagDuration(cmd, "timeout", f.timeout, &timeout)); err != nil {
		return err
	}
	files := &sweepFiles{app: a}
	defer files.close()
	r, d, err := a.sweepRequest(cmd, c, code, f, files)
	if err != nil {
		return err
	}
	if err := c.CheckSizes(ctx, r.Definition, slices.Collect(maps.Values(files.largest))); err != nil {
		return err
	}
	if r.Files, err = files.describe(ctx); err != nil {
		return err
	}

	if r.DryRun = f.dryRun || len(r.Files) > 0; r.DryRun { // no file is sent for a sweep that would be refused
		change, err := c.SubmitSweep(ctx, *r)
		if err != nil {
			return explainSweepError(err, code)
		}
		if f.dryRun {
			return a.printDryRun(ctx, c, r, d, change)
		}
		if change.Jobs() > 0 {
			err = files.upload(ctx, c, r.Name)
		}
		if r.DryRun = false; err != nil {
			return err
		}
	}
	change, err := c.SubmitSweep(ctx, *r)
	if err != nil {
		return explainSweepError(err, code)
	}
	return a.finishSweep(ctx, c, change, f.wait, timeout)
}

func explainSweepError(err error, code string) error {
	switch {
	case errors.Is(err, userapi.ErrInDoubt):
		return &advice{err, "The sweep may or may not have been created. Run the same command again: it does only " +
			"what is missing."}
	case userapi.IsTemporary(err):
		return &advice{err, "Run the same command again: it does only what is missing."}
	case httpStatus(err) == 400:
		return &advice{err, "Nothing was started. See the parameters and inputs with: consort definition show " + code}
	}
	return err
}

// sweepRequest reads the flags. It adds the files that they name to files, and returns the definition, too.
func (a *App) sweepRequest(
	cmd *cobra.Command, c *userapi.Client, code string, f *sweepFlags, files *sweepFiles,
) (*userapi.SubmitSweep, *definition.Definition, error) {
	if err := a.checkSweepNames(cmd.Context(), c, slices.Concat(f.inputs, f.each)...); err != nil {
		return nil, nil, err
	}
	s := userapi.Submission{Definition: code}
	published, err := c.Definition(cmd.Context(), code)
	if err != nil {
		return nil, nil, explainSubmitError(err, &s, "")
	}
	if old, _ := c.Sweep(cmd.Context(), f.name); old.Definition == published.Name && !strings.Contains(code, "@") &&
		old.DefinitionVersion != published.Version { // the sweep keeps its version
		if published, err = c.Definition(cmd.Context(), old.Definition+"@"+old.DefinitionVersion); err != nil {
			return nil, nil, err
		}
	}
	d, err := decodeContent(published)
	if err != nil {
		return nil, nil, err
	}

	r := &userapi.SubmitSweep{
		Name: f.name, Definition: code, Replace: f.replace, Reuse: f.reuse, Key: f.key, Pair: f.pair,
		SweepLimits: readLimitFlags(cmd), AllowRetracted: f.allowRetracted,
	}
	if r.Each, err = files.readEach(cmd, c, d, f.each); err != nil {
		return nil, nil, err
	}
	if f.rows != "" {
		choice := sweep.Choice{Code: d, Keep: f.keep}
		for _, given := range slices.Concat(f.parameters, f.inputs, f.each) {
			name, _, _ := strings.Cut(given, "=")
			choice.Given = append(choice.Given, name)
		}
		if choice.Column, err = sweep.ParseColumns(f.columns); err != nil {
			return nil, nil, usageError(cmd, "--column %v", err)
		}
		if r.Rows, err = files.readRows(choice, f.rows); err != nil {
			return nil, nil, fmt.Errorf("--rows %s: %w", f.rows, err)
		}
	}
	if err := a.readFixed(cmd, c, d, f, &s, files); err != nil {
		return nil, nil, err
	}
	if f.like != "" {
		job, err := a.findJob(cmd.Context(), c, f.like)
		if err == nil {
			err = a.addEarlierJob(cmd, c, job, append(variedNames(r, d), f.unset...), &s)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	r.Values, r.Settings = fieldValues(s.Fields), userapi.SettingTexts(s.Settings)
	return r, d, nil
}

// readFixed adds what applies to all rows to a submission. A file is "@" and its path.
func (a *App) readFixed(
	cmd *cobra.Command, c *userapi.Client, d *definition.Definition, f *sweepFlags, s *userapi.Submission,
	files *sweepFiles,
) (err error) {
	if s.Settings, err = readSettingFlags(cmd); err != nil {
		return err
	}
	if err := addParameters(cmd, f.parameters, s); err != nil {
		return err
	}
	for _, given := range f.inputs {
		name, value, err := splitInput(cmd, given)
		if err != nil {
			return err
		}
		if path, isFile := strings.CutPrefix(value, "@"); isFile {
			value, err = files.add(name, path)
		} else {
			value, err = completeReference(cmd, c, knownCode(d), given, value)
		}
		if err != nil {
			return err
		}
		s.Fields = append(s.Fields, userapi.Field{Name: name, Value: value})
	}
	return nil
}

// variedNames returns the parameters, inputs and resources that vary in a request.
func variedNames(r *userapi.SubmitSweep, d *definition.Definition) (names []string) {
	for _, each := range r.Each {
		names = append(names, each.Name)
	}
	if r.Rows != nil {
		names = append(names, r.Rows.Columns...)
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return d.Parameter(name) == nil && d.Input(name) == nil && !strings.HasPrefix(name, definition.ResourcePrefix)
	})
}

func fieldValues(fields []userapi.Field) map[string][]string {
	values := map[string][]string{}
	for _, f := range fields {
		values[f.Name] = append(values[f.Name], f.Value)
	}
	return values
}

// changeText says what a change does to the rows, such as "3 new rows, 2 that had failed; 45 stay".
func changeText(c *userapi.SweepChange) string {
	if c.RowsFollow {
		return "its rows will be created when their input files exist"
	}
	if c.Jobs() == 0 {
		return "nothing is missing, so no new job is needed"
	}
	if c.Jobs() == c.New && c.Kept == 0 {
		return countRows(c.New)
	}
	var parts []string
	for i, n := range []int{c.New, c.Again, c.Replaced} {
		if n > 0 {
			parts = append(parts, fmt.Sprint(n, []string{" new", " that did not complete", " that differed from the " +
				"earlier submission"}[i]))
		}
	}
	return fmt.Sprintf("new jobs for %s (%s); no change for %s", countRows(c.Jobs()), strings.Join(parts, ", "),
		countRows(c.Kept))
}

func (a *App) warnAll(notes []string) {
	for _, note := range notes {
		a.notify("Warning: %s", note)
	}
}

// finishSweep reports a submit or a retry, and waits for the sweep if the user wants that.
func (a *App) finishSweep(
	ctx context.Context, c *userapi.Client, change *userapi.SweepChange, wait bool, timeout time.Duration,
) error {
	a.warnAll(change.Notes)
	name := change.Sweep.Name
	a.notify("Sweep %s: %s.", name, changeText(change))

	var err error
	if wait {
		var last *userapi.Sweep
		if last, err = a.waitForSweep(ctx, c, name, timeout); last != nil {
			change.Sweep = last
		}
	} else if !change.Sweep.HasEnded() {
		a.notify("Follow it with: consort sweep wait %s", name)
	}
	if a.output == jsonFormat {
		return errors.Join(a.printJSON(change), err)
	}
	return err
}

func (a *App) printDryRun(
	ctx context.Context, c *userapi.Client, r *userapi.SubmitSweep, d *definition.Definition, change *userapi.SweepChange,
) error {
	a.warnAll(change.Notes)
	answers, err := c.Check(ctx, firstJob(r, d, change))
	if err != nil {
		return fmt.Errorf("ask which sites could run the first row: %w", err)
	}
	if a.output == jsonFormat {
		err = a.printJSON(struct {
			*userapi.SweepChange
			Sites []userapi.SiteAnswer `json:"sites"`
		}{change, answers.Sites})
	} else {
		err = errors.Join(a.printFirstRows(r.Name, change), a.printSiteAnswers(answers, ""))
	}
	if err = errors.Join(err, noSiteError(answers)); err == nil {
		a.notify("All rows are valid. Nothing was created.")
	}
	return err
}

func (a *App) printFirstRows(name string, change *userapi.SweepChange) error {
	columns := slices.Sorted(maps.Keys(change.First[0].Cells))
	var rows [][]string
	for _, r := range change.First {
		line := []string{r.Name}
		if isTerminal(a.Out) {
			line[0] = sweep.ShortName(r.Name)
		}
		for _, column := range columns {
			line = append(line, r.Cells[column])
		}
		rows = append(rows, line)
	}
	fmt.Fprintf(a.Out, "Sweep %s: %s. The first rows:\n", name, changeText(change))
	defer fmt.Fprintln(a.Out)
	return a.printTable(append([]string{"row"}, columns...), rows)
}

// firstJob returns what sites look at in the job of the first row: its parameters, resources, settings and URLs.
func firstJob(r *userapi.SubmitSweep, d *definition.Definition, change *userapi.SweepChange) userapi.Submission {
	s := userapi.Submission{Definition: d.Name + "@" + change.Version}
	values := maps.Clone(r.Values)
	maps.Copy(values, r.Settings)
	for name, cell := range change.First[0].Cells {
		values[name] = []string{cell}
	}
	isSent := func(text string) bool { // a cell has only the name of its file
		return strings.HasPrefix(text, "@") ||
			slices.ContainsFunc(slices.Collect(maps.Keys(r.Files)), func(p string) bool { return filepath.Base(p) == text })
	}
	for name, texts := range values {
		for _, text := range texts {
			in := d.Input(name)
			if in != nil && in.Takes(definition.FromUpload) && (!in.Takes(definition.FromID) || isSent(text)) &&
				definition.ParseReference(text).Kind == definition.FromID {
				s.Uploads = append(s.Uploads, userapi.Upload{Input: name, FileName: text})
			} else {
				s.Fields = append(s.Fields, userapi.Field{Name: name, Value: text})
			}
		}
	}
	return s
}

func (a *App) sweepRetryCommand() *cobra.Command {
	var (
		f       submitFlags
		where   []string
		version string
		cmd     *cobra.Command
	)
	cmd = a.sweepAction("retry NAME", "Run the failed rows again",
		`Start new jobs for the rows of a sweep that failed, were aborted or are HELD. Your other jobs that failed only because
of these rows are run again, too. The earlier jobs are kept, with their logs and provenance.

-p and the other flags change values for these rows. The table shows the new values, and you can still repeat your
original submit command: it does not treat them as a difference. With --where, only some rows are retried;
see "consort sweep table --help".

With --version, these rows and all that start later get another version of the code. Completed and running rows are
kept, and the table shows the version of each row.`,
		`  consort sweep retry scan
  consort sweep retry scan -p resource_memory=4GiB --where e_min=0.2
  consort sweep retry scan --version 1.0.1
  consort sweep retry scan --duration 4h --wait`, 1,
		func(ctx context.Context, c *userapi.Client, args []string) error {
			var s userapi.Submission
			var timeout time.Duration
			settings, err := readSettingFlags(cmd)
			err = errors.Join(err, f.check(cmd), flagDuration(cmd, "timeout", f.timeout, &timeout),
				addParameters(cmd, f.parameters, &s))
			if err != nil {
				return err
			}
			if version == "" {
				version, err = a.retryInPlace(ctx, c, args[0])
			}
			if err != nil {
				return err
			}
			change, err := c.RetrySweep(ctx, args[0], userapi.RetrySweep{
				Where: where, Values: fieldValues(s.Fields), Settings: userapi.SettingTexts(settings), Version: version,
				SweepLimits: readLimitFlags(cmd), AllowRetracted: f.allowRetracted,
			})
			if err != nil {
				return err
			}
			return a.finishSweep(ctx, c, change, f.wait, timeout)
		})
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.parameters, "param", "p", nil, "change a parameter or resource, `NAME=VALUE`; repeatable")
	flags.StringVar(&version, "version", "", "`version` of the code for these rows and later ones")
	flags.BoolVar(&f.allowRetracted, allowRetractedFlag, false, allowRetractedHelp)
	addWhereFlag(cmd, &where)
	addLimitFlags(cmd)
	addSettingFlags(cmd)
	must(errors.Join(flags.MarkHidden("notify"), flags.MarkHidden("destruction"))) // they are for a whole sweep
	flags.BoolVarP(&f.wait, "wait", "w", false, `wait until all rows have ended; the exit status is as for "sweep wait"`)
	flags.StringVar(&f.timeout, "timeout", "", "with --wait: stop waiting after this `time`, such as 10m")
	return cmd
}
