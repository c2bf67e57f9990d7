package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/status"
	"consort/shared/study"
	"consort/shared/userapi"
)

// statusEdits are the arguments of the options that change the record.
type statusEdits struct{ forget, ignore, accept []string }

func (a *App) projectStatusCommand() *cobra.Command {
	var check bool
	var edits statusEdits
	var movedFrom string
	cmd := command("status", "Show which outputs of your project are out of date",
		`List the files that jobs have produced in this project, and the jobs that are running or not yet downloaded. An output
is out of date if its job read a file that has changed since, or that is itself out of date.

The command then prints the commands that bring everything up to date, in order. It takes them from this machine's
record of your earlier commands, and runs nothing itself.

Exit status with --check: 0 everything is up to date, 1 something is out of date or its state is unknown, 7 the files
are up to date but the server could not be asked whether a result was retracted (marked as wrong).`,
		`  consort status
  consort status --check -o json
  consort status --accept model.py
  consort status --forget figs/trial.pdf`,
		argumentCount(0, 0), func(cmd *cobra.Command, _ []string) error {
			if err := a.takeOverRecords(movedFrom); err != nil {
				return err
			}
			return a.showStatus(cmd.Context(), check, edits)
		})
	cmd.Flags().BoolVar(&check, "check", false, "exit with status 1 unless everything is up to date")
	cmd.Flags().StringArrayVar(&edits.forget, "forget", nil, "stop tracking this `output`, job or sweep, and stop "+
		"suggesting its command; repeatable")
	cmd.Flags().StringArrayVar(&edits.ignore, "ignore", nil, "dismiss the doubts about this `path` for good, as for a new "+
		"file, a deleted output or a cache; repeatable")
	cmd.Flags().StringArrayVar(&edits.accept, "accept", nil, "accept this `file` as it is now, or all outputs of a job; the "+
		"next edit is reported again; repeatable")
	cmd.Flags().StringVar(&movedFrom, "moved-from", "", "take over the records of this `directory`, after you have moved "+
		"the project from another disk")
	return cmd
}

func (a *App) takeOverRecords(old string) error {
	if old == "" {
		return nil
	}
	here := realPath(".")
	record, _ := history.Open(a.stateDir(), here) // showStatus reports damage
	found, err := record.TakeOver(realPath(old), project.Of(here))
	if !found && err == nil {
		return fmt.Errorf("--moved-from: this machine has no record of a project in %s", safeLine(realPath(old)))
	}
	return err
}

func (a *App) showStatus(ctx context.Context, check bool, edits statusEdits) error {
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	here = realPath(here)
	record, damage := history.Open(a.stateDir(), here, "")
	a.followRenames(record)
	top := projectWithRuns(record, here)
	hashes := hashindex.Open(a.stateDir(), top)
	defer hashes.Save()
	disk := history.NewDisk(hashes)
	open := func() *status.Project {
		p := status.New(ctx, record, disk, top, here)
		p.SavedTable = a.savedTables().readDated
		return p
	}
	if err := forgetSteps(record, open, edits.forget); err != nil {
		return err
	}
	if err := dismissDoubts(ctx, record, open, top, edits); err != nil {
		return err
	}

	project := open()
	unasked := a.askAbout(ctx, project)
	if _, isOlder := errors.AsType[*userapi.OlderServer](unasked); isOlder {
		return unasked
	}
	report := project.Report(status.Shell{Quote: a.system.quote, IsWindows: a.system == onWindows})
	if ctx.Err() != nil {
		return ctx.Err()
	}

	if len(report.Entries) == 0 { // as in a clone, where a check must not pass
		report.UpToDate = false
	}
	if damage != nil {
		report.UpToDate = false
		report.Warnings = append(report.Warnings, damage.Error())
	}
	if unasked != nil {
		report.Warnings = append(report.Warnings, "Running jobs and retractions were not checked: "+unasked.Error())
	}
	if err := a.printStatus(report); err != nil || !check {
		return err
	}
	if !report.UpToDate {
		return &statusError{status: exitFailure}
	}
	return unasked
}

// projectWithRuns returns the top of the project. Without git, that is the nearest directory in which a script was run.
func projectWithRuns(record *history.Record, here string) string {
	top := project.Of(here)
	if _, err := os.Stat(filepath.Join(top, ".git")); err == nil {
		return top
	}
	hasRuns := map[string]bool{}
	for _, s := range record.Steps() {
		hasRuns[s.Dir] = hasRuns[s.Dir] || s.Kind != history.Download
	}

	home, _ := os.UserHomeDir() // without one, there is no record
	home = realPath(home)
	for dir := here; dir != filepath.Dir(dir) && !history.IsWithin(home, dir); dir = filepath.Dir(dir) {
		if hasRuns[dir] {
			return dir
		}
	}
	return here
}

func forgetSteps(record *history.Record, open func() *status.Project, names []string) error {
	if names == nil {
		return nil
	}
	project := open()
	var all []*history.Step
	for _, name := range names {
		steps := project.Steps(name, realPath(name))
		if steps == nil {
			return fmt.Errorf("--forget %s: this project has no such output, job or sweep", name)
		}
		all = append(all, steps...)
	}

	for _, s := range all {
		s.IsForgotten = true
		if err := record.Save(s); err != nil {
			return err
		}
	}
	return nil
}

// dismissDoubts saves nothing unless all names are right.
func dismissDoubts(ctx context.Context, record *history.Record, open func() *status.Project, top string, edits statusEdits) error {
	all := record.ReleasedDismissals(top) // their steps can be pruned
	if edits.ignore == nil && edits.accept == nil {
		_ = record.Dismiss(top, all) // the next command tries again
		return nil
	}

	project := open()
	for _, name := range edits.ignore {
		found := project.Ignore(realPath(name))
		if name == "" || len(found) == 0 {
			return fmt.Errorf("--ignore %s: consort status has no doubt there that can be ignored for good", name)
		}
		all.AddAll(found)
	}
	for _, name := range edits.accept {
		found, isKnown := project.Accept(name, realPath(name))
		if name == "" || !isKnown {
			return fmt.Errorf("--accept %s: no job of this project has read or written this file", name)
		}
		all.AddAll(found)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return record.Dismiss(top, all)
}

// askAbout gives up soon, because most of the report needs no server.
func (a *App) askAbout(ctx context.Context, project *status.Project) error {
	c, err := a.clientFor(userapi.Config{RetryFor: time.Second})
	if err != nil {
		return err
	}
	defer c.Close()
	return project.Ask(ctx, c)
}

func (a *App) printStatus(r *status.Report) error {
	if a.output == jsonFormat {
		return a.printJSON(r)
	}
	if len(r.Entries) > 0 {
		if err := a.printStatusTable(r.Entries); err != nil {
			return err
		}
	} else if len(r.Hints) == 0 && r.HasJobs {
		a.notifyLine("The jobs in %s have no outputs to list.", r.Project)
	} else if len(r.Hints) == 0 {
		a.notifyLine("This machine has no record of outputs in %s. If you have moved or restored the project, add "+
			"--moved-from with its old path.", r.Project)
	}

	for _, warning := range r.Warnings {
		a.printMessage("Warning: " + safeLine(warning))
	}
	for _, hint := range r.Hints {
		a.notifyLine("Hint: %s", hint)
	}
	if len(r.Commands) == 0 {
		return nil
	}

	separator := " &&\n  "
	if a.system == onWindows { // Windows PowerShell has no &&
		separator = "\n  "
	}
	_, err := fmt.Fprintf(a.Out, "\nTo update, run:\n  %s\n", safeText(strings.Join(r.Commands, separator)))
	return err
}

func (a *App) printStatusTable(entries []status.Entry) error {
	const longestCommand = 40
	longestFile := 0
	if isTerminal(a.Out) {
		longestFile = a.terminalWidth(a.Out) / 2
	}

	var rows [][]string
	for _, e := range entries {
		state := string(e.State)
		if e.Reason != "" {
			state += ": " + e.Reason
		}
		for _, file := range fileCells(e) {
			rows = append(rows, []string{truncate(file, longestFile), truncate(e.MadeBy, longestCommand), ageText(e.Started), state})
		}
	}
	return a.printTable(a.makeRoom([]string{"FILE", "MADE BY", "WHEN", "STATE"}, rows, "WHEN", "MADE BY"), rows)
}

// fileCells returns one cell for each line of an entry. A sweep, or a job with many outputs, has one line.
func fileCells(e status.Entry) []string {
	const mostLines = 5
	switch {
	case len(e.Files) == 0:
		return []string{""}
	case len(e.Files) == 1, len(e.Files) <= mostLines && e.Sweep == "":
		return e.Files
	}
	return []string{filesSummary(e.Files)}
}

// filesSummary names several files by their common directory.
func filesSummary(files []string) string {
	dir := path.Dir(files[0])
	for _, file := range files {
		for dir != path.Dir(dir) && !strings.HasPrefix(file, dir+"/") {
			dir = path.Dir(dir)
		}
	}
	if dir == "." {
		return fmt.Sprintf("%s and %d more", files[0], len(files)-1)
	}
	return fmt.Sprintf("%s/ (%s)", dir, study.Count(len(files), "file"))
}

func ageText(t time.Time) string {
	age := time.Since(t)
	switch {
	case age < time.Minute:
		return "now"
	case age < time.Hour:
		return fmt.Sprintf("%d min", int(age.Minutes()))
	case age < 48*time.Hour:
		return fmt.Sprintf("%d h", int(age.Hours()))
	}
	return fmt.Sprintf("%d days", int(age.Hours()/24))
}
