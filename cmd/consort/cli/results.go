package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"consort/shared/userapi"
	"consort/shared/uws"
)

// parallelMembers is the number of files of a collection that are fetched at the same time.
const parallelMembers = 8

var resultHeading = []string{"RESULT", "SIZE", "TYPE", "SHA-256", "FILE"}

func resultRows(results []userapi.Result) [][]string {
	rows := make([][]string, len(results))
	for i, r := range results {
		file := r.FileName
		if r.Collection {
			file = fmt.Sprintf("%d files", r.Files)
		}
		rows[i] = []string{r.ID, bytesText(r.Size), r.ContentType, r.SHA256, file}
	}
	return rows
}

func (a *App) resultsListCommand() *cobra.Command {
	cmd := command("ls ID", "List the results of a job",
		`List the results of a job; the main one comes first.`,
		"  consort job results ls j01ke5nz",
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			defer c.Close()
			job, err := a.findJob(cmd.Context(), c, args[0])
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
		})
	cmd.Aliases = []string{"list"}
	return cmd
}

// getFlags are the flags of results get.
type getFlags struct {
	jobFilter
	dir     string
	replace bool
}

func (a *App) resultsGetCommand() *cobra.Command {
	var f getFlags
	cmd := command("get ID [RESULT...]", "Fetch results of a job",
		`Fetch results of a job into a folder: all of them, or those that you name ("result" is the main one). A collection
gets its own folder. The path of each file is printed on standard output.

Every file is checked against its SHA-256. After an interruption, run the same command again: it continues where it
stopped. Existing files are only overwritten with --replace. Names that could lead out of the folder, and hidden names,
are changed.

With filters, the results of each job go into a folder with its id, and all arguments are names of results.`,
		`  consort job results get j01ke5nz -d out
  consort job results get j01ke5nz result
  consort job results get j01ke5nz images -d out --replace
  consort job results get --label night-42 -d out`,
		func(cmd *cobra.Command, args []string) error {
			if f.isSet() {
				return nil
			}
			return f.idsOrFilters(cmd, args)
		}, func(cmd *cobra.Command, args []string) error { return a.getResults(cmd, &f, args) })
	cmd.Flags().StringVarP(&f.dir, "dir", "d", ".", "`folder` to write to; created if it does not exist")
	cmd.Flags().BoolVar(&f.replace, "replace", false, "overwrite existing files that have different content")
	must(cmd.MarkFlagDirname("dir"))
	a.acceptFilters(cmd, &f.jobFilter)
	return cmd
}

func (a *App) getResults(cmd *cobra.Command, f *getFlags, names []string) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()
	var ids []string
	if !f.isSet() {
		ids, names = names[:1], names[1:]
	}
	jobs, err := a.selectJobs(cmd, c, &f.jobFilter, ids, selection{verb: "fetch the results of"})
	if err != nil || f.dryRun {
		return err
	}

	var files []fetchedFile
	var lacking error // a job without results does not stop the others
	for _, selected := range jobs {
		job, err := c.Job(cmd.Context(), selected.ID)
		if err != nil {
			return err
		}
		a.warnNotes(job.ID, job.Notes)
		wanted, err := chooseResults(job, names)
		if err != nil {
			lacking = errors.Join(lacking, err)
			continue
		}
		a.warnIncomplete(job)
		dir := f.dir
		if f.isSet() {
			dir = filepath.Join(dir, userapi.SafeName(job.ID))
		}
		fetched, err := a.fetchResults(cmd.Context(), c, job, wanted, dir, f.replace)
		if err != nil {
			return err
		}
		files = append(files, fetched...)
	}
	if a.output == jsonFormat && (lacking == nil || len(files) > 0) {
		return errors.Join(a.printJSON(files), lacking)
	}
	return lacking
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

func whyNoResults(job *userapi.Job) string {
	switch {
	case job.Phase == string(uws.Archived):
		return fmt.Sprintf("job %s is archived: its files were deleted, its provenance remains", job.ID)
	case !uws.Phase(job.Phase).Final():
		return fmt.Sprintf("job %s is %s and has no results yet; wait with: consort job wait %s", job.ID, job.Phase, job.ID)
	}
	return fmt.Sprintf("job %s ended as %s without results", job.ID, job.Phase)
}

// resultDownload is one run of "results get".
type resultDownload struct {
	app       *App
	client    *userapi.Client
	dir       string
	root      *os.Root
	replace   bool
	usedNames map[string]bool // names that files and folders in dir have already
	meter     *meter
	files     []fetchedFile
}

// fetchedFile is an element of the JSON output of "results get".
type fetchedFile struct {
	Result  string `json:"result"`
	Path    string `json:"path"`
	Size    int64  `json:"size"`
	SHA256  string `json:"sha256"`
	Fetched bool   `json:"fetched"` // false: the file existed already
}

func (a *App) fetchResults(
	ctx context.Context, c *userapi.Client, job *userapi.Job, wanted []userapi.Result, dir string, replace bool,
) ([]fetchedFile, error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, fmt.Errorf("create the folder: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("open the folder: %w", err)
	}
	defer root.Close()

	f := &resultDownload{
		app: a, client: c, dir: dir, root: root, replace: replace, usedNames: map[string]bool{}, meter: a.newMeter(),
	}
	for _, r := range wanted {
		f.meter.total += r.Size
	}
	for _, r := range wanted {
		if r.Collection {
			err = f.fetchCollection(ctx, job, r)
		} else {
			err = f.fetchSingle(ctx, r)
		}
		if err != nil {
			break
		}
	}
	f.meter.clear()

	if errors.Is(err, context.Canceled) {
		return nil, &advice{err, "Interrupted. To continue, run the same command again."}
	}
	return f.files, err
}

func (f *resultDownload) fetchSingle(ctx context.Context, r userapi.Result) error {
	name := r.FileName
	if name == "" {
		name = r.ID
	}
	name = uniqueName(f.usedNames, userapi.SafeName(name))
	file, err := f.fetchFile(ctx, r.ID, name, userapi.Download{URL: r.URL, SHA256: r.SHA256, Size: r.Size})
	return errors.Join(err, f.printPaths(file))
}

// fetchCollection fetches the files of a collection into a folder with its name.
func (f *resultDownload) fetchCollection(ctx context.Context, job *userapi.Job, r userapi.Result) error {
	folder := uniqueName(f.usedNames, userapi.SafeName(r.ID))
	names, cursor := map[string]bool{}, ""
	for {
		page, err := f.client.Members(ctx, job.ID, r.ID, cursor)
		if err != nil {
			return err
		}
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(parallelMembers)
		fetched := make([]*fetchedFile, len(page.Members))
		for i, m := range page.Members {
			name := path.Join(folder, uniqueName(names, userapi.SafePath(m.Path)))
			g.Go(func() (err error) {
				fetched[i], err = f.fetchFile(ctx, r.ID, name, userapi.Download{URL: m.URL, SHA256: m.SHA256, Size: m.Size})
				return err
			})
		}
		err = g.Wait()
		if err = errors.Join(err, f.printPaths(fetched...)); err != nil {
			return err
		}
		if page.Next == "" || page.Next == cursor || len(page.Members) == 0 {
			return nil
		}
		cursor = page.Next
	}
}

// fetchFile fetches one file. It may run several times in parallel.
func (f *resultDownload) fetchFile(ctx context.Context, result, name string, d userapi.Download) (*fetchedFile, error) {
	d.Name, d.Replace = name, f.replace
	before := int64(0)
	d.Progress = func(n int64) {
		f.meter.add(n - before)
		before = n
	}
	fetched, err := f.client.Download(ctx, f.root, d)
	if err != nil {
		return nil, err
	}
	f.meter.add(d.Size - before)
	return &fetchedFile{
		Result: result, Path: filepath.Join(f.dir, filepath.FromSlash(name)),
		Size: d.Size, SHA256: d.SHA256, Fetched: fetched,
	}, nil
}

// printPaths prints the paths of fetched files, or keeps them for the JSON output.
func (f *resultDownload) printPaths(files ...*fetchedFile) error {
	f.meter.clear()
	for _, file := range files {
		if file == nil {
			continue // it was not fetched, and the caller returns the error
		}
		f.files = append(f.files, *file)
		if f.app.output == jsonFormat {
			continue
		}
		if _, err := fmt.Fprintln(f.app.Out, file.Path); err != nil {
			return err
		}
	}
	return nil
}

// uniqueName returns name, with a number added if it is in taken, and adds it there. Different names can become equal
// when unsafe characters are replaced, or on a disk that ignores case.
func uniqueName(taken map[string]bool, name string) string {
	extension := path.Ext(name)
	stem := strings.TrimSuffix(name, extension)
	for n := 2; taken[strings.ToLower(name)]; n++ {
		name = stem + "-" + strconv.Itoa(n) + extension
	}
	taken[strings.ToLower(name)] = true
	return name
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
	return &meter{app: a, rewrites: isTerminal(a.Err), last: now, began: now}
}

func (m *meter) add(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done += n
	every := 10 * time.Second
	if m.rewrites {
		every = 200 * time.Millisecond
	}
	if m.app.quiet || time.Since(m.last) < every {
		return
	}
	m.last = time.Now()

	speed := int64(float64(m.done) / time.Since(m.began).Seconds())
	text := fmt.Sprintf("%s of %s, %s/s", bytesText(m.done), bytesText(m.total), bytesText(speed))
	if !m.rewrites {
		fmt.Fprintln(m.app.Err, text)
		return
	}
	fmt.Fprintf(m.app.Err, "\r\x1b[K%s", truncate(text, m.app.terminalWidth(m.app.Err)-1))
	m.drawn = true
}

// clear removes the meter's line from the terminal, so that another line can be printed.
func (m *meter) clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.drawn {
		fmt.Fprint(m.app.Err, "\r\x1b[K")
		m.drawn = false
	}
}
