package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/uws"
)

var resultHeading = []string{"RESULT", "SIZE", "TYPE", "SHA-256", "FILE"}

func resultRows(results []userapi.Result) [][]string {
	rows := make([][]string, len(results))
	for i, r := range results {
		file := r.FileName
		if r.Folder {
			file = fmt.Sprintf("%s/ (%s)", r.FileName, countFiles(r.Files))
		} else if r.Collection {
			file = countFiles(r.Files)
		}
		if r.Stay != nil {
			file += " " + r.Stay.Text
		}
		rows[i] = []string{r.ID, bytesText(r.Size), r.ContentType, r.SHA256, file}
	}
	return rows
}

func countFiles(n int64) string { return study.Count(int(n), "file") }

func (a *App) resultsListCommand() *cobra.Command {
	cmd := command("ls ID", "List the results of a job",
		`List the results of a job; the main one comes first.`,
		"  consort job results ls j01ke5nz",
		argumentCount(1, 1), a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
			job, err := a.findJob(ctx, c, args[0])
			if err != nil {
				return err
			}
			a.warnIncomplete(job)
			a.warnNotes(job.ID, job.Notes)
			if a.output == jsonFormat {
				return a.printJSON(job.Results)
			}
			if len(job.Results) == 0 {
				a.notify("%s", whyNoResults(job))
				return nil
			}
			return a.printTable(resultHeading, resultRows(job.Results))
		}))
	cmd.Aliases = []string{"list"}
	return cmd
}

// getFlags are the flags of results get.
type getFlags struct {
	jobFilter
	dir     string
	replace bool

	provenance bool
}

func (f *getFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.dir, "dir", "d", ".", "`directory` to write to; created if it does not exist")
	cmd.Flags().BoolVar(&f.replace, "replace", false, "replace existing files and directories that have different "+
		"content")
	must(cmd.MarkFlagDirname("dir"))
}

func (a *App) resultsGetCommand() *cobra.Command {
	var f getFlags
	cmd := command("get ID [RESULT...]", "Download the results of a job",
		`Download a job's results into a directory: all of them, or those that you name ("result" is the main one). A result
that is a folder keeps its name and structure. Any other result with several files gets a subdirectory named after the
result's id. The path of each file is printed on standard output.

Every file is checked against its SHA-256. After an interruption, run the same command again: it continues where it
stopped. Existing files are only replaced with --replace, which moves them to .consort-replaced. Files keep their names;
if a name has to be changed, a message says so. If a job has failed and lacks some results, the command downloads the
others and then fails, unless you name them.

A folder result appears under its name only when it is complete, and is never merged with an existing directory. If a
directory with that name has different content, --replace moves the whole directory to .consort-replaced.

--provenance also saves ID.prov.json: the provenance of the job and of all jobs before it, in PROV-JSON.

With filters, each job's results go into a subdirectory named after the job's id, and all arguments are result names.`,
		`  consort job results get j01ke5nz -d out
  consort job results get j01ke5nz result --provenance
  consort job results get j01ke5nz images -d out --replace
  consort job results get --label night-42 -d out`,
		func(cmd *cobra.Command, args []string) error {
			if f.isSet() {
				return nil
			}
			return f.idsOrFilters(cmd, args)
		}, nil)
	cmd.RunE = a.connected(func(_ context.Context, c *userapi.Client, args []string) error {
		return a.getResults(cmd, c, &f, args)
	})
	f.add(cmd)
	cmd.Flags().BoolVar(&f.provenance, "provenance", false, "also save the job's provenance next to the files")
	a.acceptFilters(cmd, &f.jobFilter)
	return cmd
}

func (a *App) getResults(cmd *cobra.Command, c *userapi.Client, f *getFlags, names []string) error {
	var ids []string
	if !f.isSet() {
		ids, names = names[:1], names[1:]
	}
	jobs, err := a.selectJobs(cmd, c, &f.jobFilter, ids, jobSelection{verb: "download the results of"})
	if err != nil || f.dryRun {
		return err
	}

	recorded := a.recordDownloads(cmd.Context(), c, f.dir)
	defer recorded.save()

	lacks := make([]error, len(jobs)) // a job without results does not stop the others
	fetch := func(ctx context.Context, i int, d *resultDownload) error {
		job, err := c.Job(ctx, jobs[i].ID)
		if err != nil {
			return err
		}
		d.report(func() { a.warnNotes(job.ID, job.Notes) })
		var wanted []userapi.Result
		wanted, lacks[i] = chooseResults(job, names)
		if len(wanted) == 0 {
			return nil
		}
		wanted, lacks[i] = withoutGone(job, wanted)
		if f.provenance { // the results are of use without it
			lacks[i] = errors.Join(lacks[i], d.readProvenance(ctx, job))
		}
		if job.Incomplete && len(names) == 0 {
			lacks[i] = errors.Join(lacks[i], fmt.Errorf("job %s ended as %s, so some of its results are missing", job.ID, job.Phase))
		}
		d.meter.expect(wanted)

		dir := f.dir
		if f.isSet() {
			dir = filepath.Join(dir, userapi.SafeName(job.ID))
		}
		d.announce(recorded, job, dir, names)
		return d.fetchResults(ctx, job, wanted, dir)
	}
	files, err := a.downloadResults(cmd.Context(), c, len(jobs), a.newMeter(), f.replace, fetch)
	if err != nil {
		return err
	}

	lacking := errors.Join(lacks...)
	if a.output == jsonFormat && (lacking == nil || len(files) > 0) {
		return errors.Join(a.printJSON(files), lacking)
	}
	return lacking
}

// announce warns about incomplete results, and begins the record of their download. names are those that the user gave.
func (f *resultDownload) announce(recorded *downloads, job *userapi.Job, dir string, names []string) {
	words := append([]string{"job", "results", "get", job.ID}, names...)
	f.report(func() {
		f.app.warnIncomplete(job)
		if job.LacksPrivate && f.app.quiet { // otherwise a note says it
			f.app.insist("Warning: some outputs of job %s are %s.", job.ID, notShared)
		}
		f.step = recorded.step(job.ID, cmp.Or(job.Script, job.Definition), dir, words...)
	})
}

// chooseResults returns the named results of a job, or all if there are no names.
func chooseResults(job *userapi.Job, names []string) ([]userapi.Result, error) {
	if len(job.Results) == 0 {
		return nil, errors.New(whyNoResults(job))
	}
	if len(names) == 0 {
		return job.Results, nil
	}
	var wanted []userapi.Result
	for _, name := range names {
		r := findResult(job, name)
		if r == nil {
			var have []string
			for _, r := range job.Results {
				have = append(have, r.ID)
			}
			return nil, fmt.Errorf("job %s has no result %q; its results: %s", job.ID, name, strings.Join(have, ", "))
		}
		wanted = append(wanted, *r)
	}
	return wanted, nil
}

// withoutGone returns the results of which there is a copy, and an error that names the others.
func withoutGone(job *userapi.Job, results []userapi.Result) (present []userapi.Result, gone error) {
	for _, r := range results {
		if s := r.Stay; s != nil && (s.State == userapi.StayLost || s.State == userapi.StayExpired) {
			gone = errors.Join(gone, fmt.Errorf("result %s of job %s %s", r.ID, job.ID, s.Text))
		} else {
			present = append(present, r)
		}
	}
	return present, gone
}

// findResult finds a result by its id; "result" is the main one.
func findResult(job *userapi.Job, name string) *userapi.Result {
	for i, r := range job.Results {
		if r.ID == name || name == "result" && i == 0 {
			return &job.Results[i]
		}
	}
	return nil
}

// warnIncomplete prints a warning if the job ended early, so that its results are only what it had written by then.
func (a *App) warnIncomplete(job *userapi.Job) {
	if job.Incomplete {
		a.notify("Warning: the results are incomplete. Job %s ended as %s before it was done.", job.ID, job.Phase)
	}
}

const notShared = "not shared with you, because they are hidden files, can contain a secret, or are not public"

func whyNoResults(job *userapi.Job) string {
	switch {
	case job.Phase == string(uws.Archived):
		return fmt.Sprintf("job %s is archived: its files were deleted, and only its provenance remains", job.ID)
	case !uws.Phase(job.Phase).Final():
		return fmt.Sprintf("job %s is %s and has no results yet; wait with: consort job wait %s", job.ID, job.Phase, job.ID)
	case job.LacksPrivate:
		return fmt.Sprintf("the outputs of job %s are %s", job.ID, notShared)
	}
	return fmt.Sprintf("job %s ended as %s without results", job.ID, job.Phase)
}

// meter shows the progress of a transfer. On a terminal it rewrites one line; elsewhere it prints a line every ten
// seconds.
type meter struct {
	app      *App
	rewrites bool
	total    int64

	mu    sync.Mutex
	done  int64
	last  time.Time
	began time.Time
	drawn bool
}

func (a *App) newMeter() *meter {
	now := time.Now()
	return &meter{app: a, rewrites: canRewrite(a.Err), last: now, began: now}
}

// expect adds results to the total.
func (m *meter) expect(results []userapi.Result) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range results {
		m.total += r.Size
	}
}

func (m *meter) add(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done += n
	m.draw(func() string {
		speed := int64(float64(m.done) / time.Since(m.began).Seconds())
		return fmt.Sprintf("%s of %s, %s/s", bytesText(m.done), bytesText(m.total), bytesText(speed))
	})
}

// show shows progress that is not a number of bytes.
func (m *meter) show(text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.draw(func() string { return safeLine(text) })
}

func (m *meter) draw(line func() string) {
	every := 10 * time.Second
	if m.rewrites {
		every = 200 * time.Millisecond
	}
	if m.app.quiet || time.Since(m.last) < every {
		return
	}
	m.last = time.Now()

	text := line()
	if !m.rewrites {
		fmt.Fprintln(m.app.Err, text)
		return
	}
	fmt.Fprintf(m.app.Err, "\r\x1b[K%s", truncate(text, m.app.terminalWidth(m.app.Err)-1))
	m.drawn = true
}

// clear removes the meter's line from the terminal, so that another line can be printed.
func (m *meter) clear() { m.hideDuring(func() {}) }

// hideDuring is clear for a transfer that continues while show prints.
func (m *meter) hideDuring(show func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.drawn {
		fmt.Fprint(m.app.Err, "\r\x1b[K")
		m.drawn = false
	}
	show()
}
