package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/flagvalue"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/uws"
)

func (a *App) jobCommand() *cobra.Command {
	results := commandGroup("results", "List and download the results of a job", "List and download the results of a job.",
		a.resultsListCommand(), a.resultsGetCommand())
	children := []*cobra.Command{
		a.submitCommand(), a.jobListCommand(), a.jobGetCommand(), a.waitCommand(), a.logsCommand(), results,
		a.jobFilesCommand(), a.jobHomeCommand(),
		a.jobRunCommand(), a.jobAbortCommand(), a.jobDeleteCommand(), a.jobNotifyCommand(),
		a.jobShareCommand(), a.jobKeepCommand(), a.jobPriorityCommand(), a.jobFirstCommand(), a.jobWhyCommand(),
	}
	for _, c := range append(children, results.Commands()...) {
		if c.ValidArgsFunction == nil {
			c.ValidArgsFunction = a.completeJobs()
		}
	}
	cmd := commandGroup("job", "Submit jobs, follow them, download their results",
		`A job runs one code (a job definition) with your parameters and inputs.

Phases of a job:
  PENDING    a draft, which waits until you run it
  QUEUED     waiting for a site to start it
  EXECUTING  running, or uploading its results
  HELD       stopped until you run it again or abort it
  COMPLETED  finished successfully; its results are ready
  ERROR      failed
  ABORTED    stopped before it was complete
  ARCHIVED   its files were deleted; its provenance remains`, children...)
	cmd.Aliases = []string{"jobs"}
	return cmd
}

// findJob reads the job that the user named by its id, the beginning of its id, or its URL.
func (a *App) findJob(ctx context.Context, c *userapi.Client, text string) (*userapi.Job, error) {
	job, err := c.FindJob(ctx, text)
	if m := arrayName.FindStringSubmatch(text); err != nil && m != nil {
		return nil, &advice{err, "A job array is a sweep. List the jobs of its tasks with: consort sweep table " +
			m[1]}
	}
	if userapi.IsNotFound(err) {
		return nil, &advice{fmt.Errorf("job %s: %w", text, err), `List your jobs with: consort job ls`}
	}
	return job, err
}

func (a *App) jobListCommand() *cobra.Command {
	var (
		f      jobFilter
		limit  int
		public bool
	)
	cmd := listCommand("List jobs, newest first",
		`List jobs, newest first. Archived jobs, whose files were deleted, are listed only with --phase ARCHIVED.`,
		`  consort job ls
  consort job ls --phase QUEUED --phase EXECUTING
  consort job ls --shared
  consort job ls --public
  consort job ls --definition fit.py
  consort job ls --label 'night-*' -p clip=2 --input lc.csv --after 7d
  consort job ls --search "m31 survey"
  consort job ls --definition periodogram --after 2026-01-01 --limit 0 -o json`,
		func(cmd *cobra.Command, _ []string) error {
			if public && (f.isSet() || cmd.Flags().Changed("limit")) {
				return usageError(cmd, "--public lists all public results, and takes no filter or limit")
			}
			if public {
				return a.withClient(a.listPublic)(cmd, nil)
			}
			q, err := f.parse(cmd)
			if err != nil {
				return err
			}
			if limit < 0 {
				return usageError(cmd, "--limit %d: must be 0 (all) or greater", limit)
			}
			return a.listJobs(cmd.Context(), q, limit, cmd.Flags().Changed("limit"))
		})
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	a.addFilterFlags(cmd, &f)
	cmd.Flags().Var(flagvalue.Whole(&limit, 50), "limit", "maximum number of jobs; 0 lists all")
	cmd.Flags().BoolVar(&public, "public", false, "list the public results instead")
	return cmd
}

// listJobs prints up to limit jobs; 0 is no limit. If there are more, it says so, unless the user chose the limit.
func (a *App) listJobs(ctx context.Context, q userapi.JobQuery, limit int, limitChosen bool) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()

	jobs, more, err := readJobs(ctx, c, q, limit)
	if err != nil {
		return err
	}
	if len(jobs) == 0 {
		if list, err := c.Jobs(ctx, userapi.JobQuery{Limit: 1}); err == nil && list.Guest {
			defer a.notify("You are a guest, so your jobs are in no list. Name a job by its full id, or log in.")
		}
	}
	if more && !limitChosen {
		defer a.notify("There are more jobs. List them with a higher --limit, or all with --limit 0.")
	}
	return a.printJobs(jobs, q.Shared)
}

func (a *App) printJobs(jobs []userapi.Summary, showOwner bool) error {
	if a.output == jsonFormat {
		return a.printJSON(jobs)
	}
	if len(jobs) == 0 {
		a.notify("No jobs.")
		return nil
	}
	isOfAnother := func(j userapi.Summary) bool { return j.Owner != jobs[0].Owner }
	showOwner = showOwner || slices.ContainsFunc(jobs, isOfAnother) // operators and auditors see the jobs of all users
	if isTerminal(a.Out) {
		table := jobTable{width: a.terminalWidth(a.Out), hasColour: a.hasColour(), showsOwner: showOwner, now: time.Now()}
		_, err := fmt.Fprint(a.Out, table.draw(jobs))
		return err
	}

	rows := make([][]string, len(jobs))
	for i, j := range jobs {
		rows[i] = []string{j.ID, j.Definition, j.Phase, j.Site, timeText(j.Created), j.Label, reasonText(&j)}
		if showOwner {
			rows[i] = slices.Insert(rows[i], 1, j.Owner)
		}
	}
	heading := []string{"ID", "DEFINITION", "PHASE", "SITE", "CREATED (UTC)", "LABEL", "REASON"}
	if showOwner {
		heading = slices.Insert(heading, 1, "OWNER")
	}
	return a.printTable(heading, rows)
}

func reasonText(j *userapi.Summary) string {
	if bar := progressBar(j.Progress); bar != "" {
		return strings.TrimSuffix(bar+"; "+j.Reason, "; ")
	}
	return j.Reason
}

func (a *App) jobGetCommand() *cobra.Command {
	return command("get ID", "Show everything about a job",
		`Show a job: its phase and the reason for it, times (UTC), the resources that it requested and used, parameters with
defaults, inputs, attempts, results, and notes on anything that the site left out, renamed, truncated or killed.`,
		`  consort job get j01ke5nz
  consort job get j01ke5nz -o json`,
		argumentCount(1, 1), a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
			job, err := a.findJob(ctx, c, args[0])
			if err != nil {
				return err
			}
			if a.output == jsonFormat {
				return a.printJSON(job)
			}
			return a.printJob(job, currentUse(ctx, c, job))
		}))
}

func (a *App) printJob(j *userapi.Job, now *userapi.RunningUse) error {
	if err := a.printJobFacts(j); err != nil {
		return err
	}
	results := "Results"
	if j.Incomplete {
		results = "Results (incomplete: the files that were there when the job ended)"
	}
	return errors.Join(
		a.printValues(j.Values),
		a.printSection("Resources", []string{"RESOURCE", "ASKED", "USED"}, resourceRows(j, now)),
		a.printSection("Parameters", []string{"NAME", "ORIGIN", "UNIT", "VALUE"}, parameterRows(j.Parameters)),
		a.printSection("Inputs", []string{"NAME", "SOURCE", "SIZE", "SHA-256", "FROM"}, inputRows(j.Inputs)),
		a.printSection("Attempts", []string{"NO", "SITE", "STATE", "BATCH JOB", "NODE", "EXIT"}, attemptRows(j.Attempts)),
		a.printSection("Moves", []string{"NO", "TIME (UTC)", "FROM", "TO", "REASON"}, moveRows(j.Attempts)),
		a.printSection("Parts", partHeading, partRows(j.Attempts)),
		a.printSection("Memory", []string{"NO", "RESERVED", "USED"}, memoryRows(j)),
		a.printSection("Stages", []string{"NO", "WAITING", "STAGING", "BATCH QUEUE", "RUNNING", "UPLOAD"},
			stageRows(j.Attempts)),
		a.printSection(results, resultHeading, resultRows(j.Results)),
		a.printNotes(append(earlierNotes(j), j.Notes...)),
	)
}

// earlierNotes returns the notes of all attempts whose notes are not those of the job.
func earlierNotes(j *userapi.Job) (notes []string) {
	for _, t := range j.Attempts[:max(0, len(j.Attempts)-1)] {
		if t.Epoch == j.ResultsFrom {
			continue
		}
		for _, note := range t.Notes {
			notes = append(notes, fmt.Sprintf("attempt %d: %s", t.Epoch, note))
		}
	}
	return notes
}

func (a *App) printNotes(notes []string) error {
	if len(notes) == 0 {
		return nil
	}
	var text strings.Builder
	for _, note := range notes {
		text.WriteString("  - " + safeLine(note) + "\n")
	}
	_, err := fmt.Fprint(a.Out, "\nNotes of the site\n", text.String())
	return err
}

// warnNotes prints the notes of a job on standard error.
func (a *App) warnNotes(job string, notes []string) {
	for _, note := range notes {
		a.notify("Note on job %s: %s", job, safeLine(note))
	}
}

func (a *App) printJobFacts(j *userapi.Job) error {
	failure := ""
	if j.Error != nil {
		failure = strings.TrimPrefix(j.Error.Class+": "+j.Error.Message, ": ")
	}
	return a.printFacts([][2]string{
		{"job", j.ID},
		{"definition", a.codeName(j.Definition, j.Script) + " " + j.DefinitionVersion},
		{"warning", j.DefinitionNotice},
		{"newer version", j.NewerVersion},
		{"command", a.jobCommandLine(j)},
		{"variables", script.VariablesText(j.Variables)},
		{"git commit", j.Git.Text()},
		{"label", j.Label},
		{"owner", j.Owner},
		{"phase", j.Phase},
		{"progress", progressBar(j.Progress)},
		{"reason", j.Reason},
		{"error", failure},
		{"node", j.NodeNotice},
		{"created", timeText(j.Created)},
		{"queued", timeText(j.Queued)},
		{"started", timeText(j.Started)},
		{"ended", timeText(j.Ended)},
		{"priority", priorityText(j)},
		{"more memory", moreMemoryText(j.MoreMemory)},
		{"after", strings.Join(j.After, ", ")},
		{"only at", strings.Join(j.Sites, ", ")},
		{"not at", strings.Join(j.AvoidSites, ", ")},
		{"directory", lastAttempt(j).Directory},
		{"results of", j.ReusedFrom},
		{"public result", j.Public},
		{"former id", j.FormerID},
		{"former batch job", j.FormerBatchID},
		{"sweep", j.Sweep},
		{"row", j.Row},
		{"replaces", j.Replaces},
		{"replaced by", j.ReplacedBy},
		{"kept until", timeText(j.Destruction)},
		{"url", a.jobAddress(j)},
	})
}

// jobCommandLine returns the command of a script. For a row of a sweep, pipes get the command of the sweep.
func (a *App) jobCommandLine(j *userapi.Job) string {
	if isTerminal(a.Out) {
		return j.OwnCommand()
	}
	return j.Command
}

// jobAddress returns the URL of a job. For a script, a terminal gets the page, whose address lacks the stored name.
func (a *App) jobAddress(j *userapi.Job) string {
	if a.codeName(j.Definition, j.Script) == j.Definition {
		return j.URL
	}
	return strings.Replace(j.URL, "/rest/"+j.Definition+"/", "/jobs/", 1)
}

// priorityText is empty for the usual priority.
func priorityText(j *userapi.Job) string {
	switch {
	case j.First:
		return "before the jobs of all users"
	case j.Priority != 0:
		return strconv.Itoa(int(j.Priority))
	}
	return ""
}

func parameterRows(parameters []userapi.Parameter) [][]string {
	var rows [][]string
	for _, p := range parameters {
		value, origin := strings.Join(p.Values, ", "), "given"
		if p.Secret {
			value = "(secret)"
		}
		if p.Default {
			origin = "default"
		}
		rows = append(rows, []string{p.Name, origin, p.Unit, value})
	}
	return rows
}

func inputRows(inputs []userapi.Input) [][]string {
	var rows [][]string
	for _, i := range inputs {
		from := i.FileName
		if i.FromJob != "" {
			from = "consort:" + i.FromJob + "/" + i.FromResult
		} else if i.Source == "job" {
			from = "a job that is not shared with you"
		}
		from = cmp.Or(i.FromURL, i.FromSweep, from)
		if i.Unhashed {
			from += ", a directory at the site, not hashed"
		}
		if len(i.SameAs) > 0 {
			from += ", same content as " + i.SameAs[0]
		}
		if i.Retracted != nil {
			from += " RETRACTED: " + i.Retracted.Reason
		}
		size := bytesText(i.Size)
		if i.Folder {
			size += " in " + countFiles(i.Files)
		}
		if i.SHA256 == "" { // a URL that was not fetched yet, or a result that is awaited
			size = ""
		}
		rows = append(rows, []string{i.Name, i.Source, size, i.SHA256, from})
	}
	return rows
}

func attemptRows(attempts []userapi.Attempt) [][]string {
	var rows [][]string
	for _, t := range attempts {
		batchJob := strings.TrimSpace(t.BatchSystem + " " + t.BatchID)
		if t.Move != nil {
			t.State = "moved"
		}
		rows = append(rows, []string{strconv.FormatUint(t.Epoch, 10), t.Site, t.State, batchJob, t.Node, exitText(&t)})
	}
	return rows
}

// moveRows lists the attempts that ended with a move to another site.
func moveRows(attempts []userapi.Attempt) (rows [][]string) {
	for _, t := range attempts {
		if t.Move != nil {
			rows = append(rows, []string{strconv.FormatUint(t.Epoch, 10), timeText(t.Closed), t.Site, t.Move.To, t.Move.Reason})
		}
	}
	return rows
}

// stageRows lists how long each stage of the attempts took, or since when it lasts.
func stageRows(attempts []userapi.Attempt) [][]string {
	var rows [][]string
	for _, t := range attempts {
		texts := map[string]string{}
		for _, s := range t.Stages {
			texts[s.Name] = "since " + timeText(s.From)
			if !s.To.IsZero() {
				texts[s.Name] = secondsText(s.To.Sub(s.From).Round(time.Millisecond).Seconds())
			}
		}
		rows = append(rows, []string{strconv.FormatUint(t.Epoch, 10), texts["waiting"], texts["staging"], texts["batch"],
			texts["running"], texts["upload"]})
	}
	return rows
}

// exitText returns the exit code, signal and error of an attempt.
func exitText(t *userapi.Attempt) string {
	var parts []string
	if t.ExitCode != nil {
		parts = append(parts, strconv.Itoa(*t.ExitCode))
	}
	if t.Signal != "" {
		parts = append(parts, t.Signal)
	}
	if t.Error != nil {
		parts = append(parts, t.Error.Class+": "+t.Error.Message)
	}
	return strings.Join(parts, ", ")
}

// jobAction changes one job.
type jobAction func(context.Context, *userapi.Client, *userapi.Job) error

// eachJobCommand makes a command that does the same with each job that is named. done completes its message "ID …".
func (a *App) eachJobCommand(use, short, long, example, done string, do jobAction) *cobra.Command {
	return command(use, short, long, example, argumentCount(1, -1),
		a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
			for _, text := range args {
				job, err := a.findJob(ctx, c, text)
				if err != nil {
					return err
				}
				if err := do(ctx, c, job); err != nil {
					return fmt.Errorf("job %s: %w", job.ID, err)
				}
				a.notify("%s %s.", job.ID, done)
			}
			return nil
		}))
}

func (a *App) jobRunCommand() *cobra.Command {
	return a.eachJobCommand("run ID...", "Run drafts and held jobs",
		`Put jobs that are PENDING or HELD into the queue.`,
		`  consort job run j01ke5nz`, "is queued",
		func(ctx context.Context, c *userapi.Client, job *userapi.Job) error { return c.Run(ctx, job.Ref()) })
}

func (a *App) jobAbortCommand() *cobra.Command {
	var f jobFilter
	cmd := command("abort ID...", "Stop jobs before they are complete",
		"Abort jobs. Each job becomes ABORTED at once, and its site stops the code. A job that has failed because of "+
			"an earlier job stays in ERROR, but a retry of that job no longer runs it. Other ended jobs do not change.",
		"  consort job abort j01ke5nz\n  consort job abort --label night-42", f.idsOrFilters, nil)
	cmd.RunE = a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
		hasEnded := func(j userapi.Summary) bool { return uws.Phase(j.Phase).Final() }
		jobs, err := a.selectJobs(cmd, c, &f, args, jobSelection{verb: "abort", confirm: true, skip: hasEnded})
		if err != nil {
			return err
		}
		var aborted []string
		for _, job := range jobs {
			if err := c.Abort(ctx, job.Ref()); err != nil {
				return fmt.Errorf("job %s: %w", job.ID, err)
			}
			a.notify("Job %s has ended.", job.ID)
			aborted = append(aborted, job.ID)
		}
		a.tidyShells(ctx, c, aborted...)
		return nil
	})
	cmd.Aliases = []string{"cancel"}
	a.acceptConfirmedFilters(cmd, &f)
	return cmd
}

func (a *App) jobDeleteCommand() *cobra.Command {
	var f jobFilter
	cmd := command("rm ID...", "Delete jobs with their files",
		`Delete jobs with their inputs, results and logs. Running jobs are stopped. This cannot be undone.

A job's provenance is deleted too, so later results that were made from it lose a part of their history. The command
lists them first. If you have typed the command, it then asks for a confirmation. With filters, it always asks.`,
		"  consort job rm j01ke5nz\n  consort job rm --phase ERROR --before 30d", f.idsOrFilters, nil)
	cmd.RunE = a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
		warn := func(jobs []userapi.Summary) (bool, error) {
			return a.warnOfLostHistory(ctx, c, userapi.Deletion{Jobs: sortedIDs(jobs)})
		}
		jobs, err := a.selectJobs(cmd, c, &f, args, jobSelection{verb: "delete", confirm: true, warn: warn})
		if err != nil {
			a.notify("No job was deleted.")
			return err
		}
		found := sortedIDs(jobs)
		for part := range slices.Chunk(found, userapi.MaxDeletedJobs) {
			if err := c.DeleteJobs(ctx, part); err != nil {
				return err
			}
			for _, id := range part {
				a.notify("Job %s is deleted.", id)
			}
		}
		a.tidyShells(ctx, c, found...)
		return nil
	})
	cmd.Aliases = []string{"delete"}
	a.acceptConfirmedFilters(cmd, &f)
	return cmd
}

// sortedIDs returns the id of each job once.
func sortedIDs(jobs []userapi.Summary) (ids []string) {
	for _, job := range jobs {
		ids = append(ids, job.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
