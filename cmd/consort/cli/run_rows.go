package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"consort/cmd/consort/cli/news"
	"consort/cmd/consort/cli/receive"
	"consort/shared/delivery"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// finishRows waits for a sweep, fetches the files of its rows, and returns their status.
func (r *scriptRun) finishRows(ctx context.Context, change *userapi.SweepChange, origin *receive.Origin) error {
	name := r.asked.Sweep
	again := "Repeat the command to finish whatever is missing."
	retry := again + " If you edit a file first, add --only-failed."
	fetching := "repeat the command with:"
	if r.attach != "" {
		again = "Get its files with: consort run --attach " + name
		retry = "To run the failed rows again, repeat the command that created the sweep."
		fetching = "run: consort run --attach " + name
	}
	if origin.IsArray {
		again = "Wait for its tasks and get their files with: consort run --attach " + name
		retry = fmt.Sprintf("Run the failed tasks again with: consort sweep retry %s\n"+
			"After an edit, repeat your command with: --name %[1]s --only-failed", name)
		fetching = "run: consort run --attach " + name
	}

	last, err := r.awaitRows(ctx)
	if ctx.Err() != nil {
		var stop func()
		ctx, stop, err = r.offerAbort(ctx, "sweep "+name, func(ctx context.Context) error { return r.c.AbortSweep(ctx, name) })
		defer stop()
	} else if last != nil && last.DefinitionVersion != change.Sweep.DefinitionVersion && origin.InPlace == "" {
		r.tie.set(tied{})
		return fmt.Errorf("another command has changed the script of the sweep %s meanwhile, so nothing was downloaded", name)
	} else if last != nil && last.HasEnded() {
		change.Sweep, err = last, nil
		r.tie.set(tied{})
	}
	var ends []error
	back := &scriptFiles{scriptRun: r, origin: origin, said: map[fileTopic][]string{}}
	if err == nil {
		err = origin.FindOwnRows(ctx, r.c, change)
	}
	if err == nil {
		ends, err = back.fetchRows(ctx)
	}
	if err == nil {
		origin.FinishSweep()
	}
	losses := back.checkLosses()
	if origin.IsArray && (r.attach == "" || r.asked.Results == "") {
		origin.HasLosses = losses != nil
		origin.KeepForAttach()
	}
	back.finish(ctx)
	if len(back.withheld) > 0 {
		r.insist("The server keeps the other files until their jobs expire. To download them, %s %s",
			fetching, receive.FetchOptions(back.withheld))
	}
	if err == nil && r.output == jsonFormat {
		err = r.printJSON(change)
	}
	if err != nil {
		return &advice{err, again}
	}
	if change.Sweep.HasEnded() && change.Sweep.Counts.Held == 0 {
		r.markDelivered(change.Sweep.ID)
	}
	if r.python != nil { // Python reports the failed rows itself
		return losses
	}
	if cmp.Or(ends...) == nil {
		r.news.Say(news.Aside("Show the sweep's table with: consort sweep table " + name))
		return losses
	}

	r.explainFailure(back.firstFailed, origin)
	first, _ := errors.AsType[scriptStatus](cmp.Or(ends...))
	for _, end := range ends {
		status, isOfScript := errors.AsType[scriptStatus](end)
		if r.isSbatch { // it ends with the highest status
			first = max(1, first, status)
		} else if end != nil && !isOfScript {
			first = exitNotRun
		}
	}
	lines := append(failureLines(change.Sweep, name), retry)
	if origin.Checkpoints != nil {
		lines = append(lines, rowsStartAfresh)
	}
	return &advice{fmt.Errorf("not all rows of %s have completed%w", name, first), strings.Join(lines, "\n")}
}

// awaitRows returns the last state of the sweep. Python has waited already, and only for the rows of its call.
func (r *scriptRun) awaitRows(ctx context.Context) (*userapi.Sweep, error) {
	if r.python == nil {
		return r.followSweep(ctx, r.c, r.asked.Sweep, 0, &waitProgress{isPassing: true})
	}
	s, err := r.c.Sweep(ctx, r.asked.Sweep)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// fetchRows gives each row of the sweep its folder, and returns endOfScript for each.
func (f *scriptFiles) fetchRows(ctx context.Context) ([]error, error) {
	var rows []userapi.SweepRow
	for row, err := range f.c.SweepRows(ctx, f.asked.Sweep, nil) {
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	if f.origin.IsArray || f.origin.InPlace != "" {
		return f.fetchTasks(ctx, rows)
	}
	folders := newLocalNames(f.origin.Results, f.system, func(message string) { f.notify("%s", safeLine(message)) })
	dirs := make([]string, len(rows))
	isOfRow := map[string]bool{}
	for i := range rows {
		if strings.HasPrefix(rows[i].Name, ".") { // as for the value .5
			rows[i].Name = "_" + rows[i].Name
		}
		dirs[i] = filepath.Join(f.origin.Results, folders.add("", rows[i].Name))
		isOfRow[dirs[i]] = true
	}
	f.nameOtherRows(isOfRow)

	ends := make([]error, len(rows))
	err := fetchInParallel(ctx, len(rows), func(ctx context.Context, i int, report inTurn) error {
		job, err := f.fetchRow(ctx, rows[i], dirs[i])
		if err != nil {
			return err
		}
		ends[i] = endOfScript(job)
		report(func() { f.firstFailed = cmp.Or(f.firstFailed, ifFailed(job)) })
		return f.origin.NoteRow(ctx, f.c, rows[i], job, dirs[i])
	})
	return ends, err
}

var earlierRows = factTopic("these directories contain files from earlier jobs, which are not results of this sweep")

// nameOtherRows reports the folders of an earlier sweep for which this sweep has no row.
func (f *scriptFiles) nameOtherRows(isOfRow map[string]bool) {
	entries, _ := os.ReadDir(f.origin.Results) // the delivery reports an error
	for _, e := range entries {
		dir := filepath.Join(f.origin.Results, e.Name())
		if !isOfRow[dir] && delivery.ReadRowFolder(dir).Sweep != "" {
			f.say(earlierRows, dir)
		}
	}
}

// fetchRow delivers the files of a row unless its folder has them, and returns its job.
func (f *scriptFiles) fetchRow(ctx context.Context, row userapi.SweepRow, dir string) (*userapi.Job, error) {
	known := delivery.ReadRowFolder(dir)
	isFetched := known.IsWhole(dir, row.Job)
	isDone := isFetched && known.HasMetadata && !known.IsIncomplete && f.origin.Fetch == nil
	if isDone && row.Phase == string(uws.Completed) {
		return summaryOf(row), nil
	}
	job, err := f.jobOfRow(ctx, row, isFetched, dir)
	if err != nil || isDone {
		return job, err
	}

	f.sayNotes(job, dir)
	if !row.Expired && hasEnded(job) {
		return job, f.fetch(ctx, job, dir)
	}
	if known.Sweep != "" && known.Job != row.Job { // the folder must not pass for the row's results
		f.say(earlierRows, dir)
	}
	return job, nil
}

func summaryOf(row userapi.SweepRow) *userapi.Job {
	return &userapi.Job{ID: row.Job, Phase: row.Phase, Reason: row.Reason}
}

func hasEnded(job *userapi.Job) bool { return job.ID != "" && uws.Phase(job.Phase).Final() }

// jobOfRow returns the job of a row or a task, once the server has its files. Messages call the row by a local path.
func (f *scriptFiles) jobOfRow(ctx context.Context, row userapi.SweepRow, isFetched bool, local string) (*userapi.Job, error) {
	if row.Expired && !isFetched {
		f.say(lossTopic("the files of these rows have expired (--again runs all rows again)"), local)
	}
	if row.Job == "" || row.Expired {
		return summaryOf(row), nil
	}
	if row.Phase == string(uws.Aborted) && !isFetched {
		if err := f.awaitFiles(ctx, row.Job); err != nil {
			return nil, err
		}
	}
	return f.c.Job(ctx, row.Job)
}

// sayNotes reports the notes of a row. Many notes name their job, so only the first ones are shown.
func (f *scriptFiles) sayNotes(job *userapi.Job, dir string) {
	const mostTopics = 20
	for _, note := range f.warningsOf(job) {
		topic := warningTopic(safeLine(note) + "; rows")
		f.mu.Lock()
		if len(f.said) >= mostTopics && strings.Contains(note, job.ID) {
			topic = warningTopic(`more rows have files that were kept or moved ("consort job get JOB" says where)`)
		}
		f.mu.Unlock()
		topic.isLoss = f.isAboutLoss(note)
		f.say(topic, dir)
	}
}
