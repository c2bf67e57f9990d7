package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/delivery"
	"consort/shared/userapi"
)

// resultOutput is what the jobs of one "results get" share. Only their reports may change it.
type resultOutput struct {
	files []fetchedFile // those that were not printed
	err   error         // of standard output
}

// resultDownload is the part of "results get" for one job.
type resultDownload struct {
	app     *App
	client  *userapi.Client
	replace bool
	meter   *meter
	output  *resultOutput
	report  inTurn // for all that prints, or changes what jobs share

	isSilent bool // standard output is not for the paths of the files

	step  *history.Step
	paths map[string]string // of the results, by their ids

	provenance *provenanceFile // nil: it is not saved
}

// fetchedFile is an element of the JSON output of "results get".
type fetchedFile struct {
	Result  string `json:"result"` // empty for the provenance
	Path    string `json:"path"`
	Size    int64  `json:"size"`
	SHA256  string `json:"sha256"`
	Fetched bool   `json:"fetched"` // false: the file existed already
}

// downloadResults calls fetch for n jobs in parallel, and returns the files for the JSON output.
func (a *App) downloadResults(
	ctx context.Context, c *userapi.Client, n int, progress *meter, replace bool,
	fetch func(context.Context, int, *resultDownload) error,
) ([]fetchedFile, error) {
	output := &resultOutput{files: []fetchedFile{}}
	err := fetchInParallel(ctx, n, func(ctx context.Context, i int, report inTurn) error {
		f := &resultDownload{app: a, client: c, replace: replace, meter: progress, output: output}
		f.report = func(show func()) {
			report(func() { progress.hideDuring(show) })
		}
		return fetch(ctx, i, f)
	})
	progress.clear()

	if errors.Is(err, context.Canceled) {
		return nil, &advice{err, "Interrupted. To continue, run the same command again."}
	}
	return output.files, cmp.Or(err, output.err)
}

func (f *resultDownload) notify(format string, args ...any) {
	f.report(func() { f.app.notifyLine(format, args...) })
}

// fetchResults saves results in dir. It writes nothing if one of their files or folders is refused.
func (f *resultDownload) fetchResults(ctx context.Context, job *userapi.Job, wanted []userapi.Result, dir string) error {
	d, err := f.describe(ctx, job.ID, wanted, dir)
	if err != nil {
		return err
	}
	var fetched atomic.Int64
	d.Fetch = func(staging string, files []*delivery.File) error {
		files, err := f.provenance.stage(staging, files)
		if err != nil {
			return err
		}
		return receive.Fetch(ctx, f.client, staging, files, func(n int64) {
			fetched.Add(n)
			f.meter.add(n)
		})
	}

	report, err := d.Run(ctx)
	for _, file := range d.Files {
		if !f.provenance.is(file) {
			fetched.Add(-file.Size)
		}
	}
	f.meter.add(-fetched.Load()) // the files that were here already
	f.reportDelivery(job, d, dir, report, err == nil)
	if errors.Is(err, delivery.ErrRefused) {
		return &advice{refusal(dir, report.Refused), "Choose another directory with -d. Or use --replace, which moves " +
			"your version to " + delivery.ReplacedDir + "."}
	}

	for _, r := range wanted {
		if r.Folder && err == nil {
			f.notify("Result %s is the folder %s", r.ID, filepath.Join(dir, f.paths[r.ID]))
		}
	}
	return err
}

// refusal says how a local file or folder differs from the result.
func refusal(dir string, a delivery.Action) error {
	how := "the existing directory is missing " + project.Some(a.Missing)
	switch {
	case !a.Kind.IsDir():
		return fmt.Errorf("%s: %w", filepath.Join(dir, a.Path), delivery.ErrRefused)
	case slices.Contains(a.Changed, a.Path):
		how = "the existing path is a file or a symbolic link"
	case a.Changed != nil:
		how = "the content differs in " + project.Some(a.Changed)
	case a.Extra != nil:
		how = "the existing directory also has " + project.Some(a.Extra)
	}
	return fmt.Errorf("%s already exists, and differs from the result: %s", filepath.Join(dir, a.Path), how)
}

// describe chooses the paths of results. A file or a folder has its own name; another collection has its id.
func (f *resultDownload) describe(ctx context.Context, job string, wanted []userapi.Result, dir string) (*delivery.Delivery, error) {
	if err := checkIDAsName(job); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, fmt.Errorf("create the directory: %w", err)
	}

	d := &delivery.Delivery{Job: job, Dir: realPath(dir), Policy: delivery.Refuse, IsPlain: true}
	d.Waiting = func() { f.app.notify(waitingForDownload, dir) }
	if f.replace {
		d.Policy = delivery.Overwrite
	}

	names := newLocalNames(dir, f.app.system, func(message string) { f.notify("%s", message) })
	f.paths = map[string]string{}
	for _, r := range wanted {
		name := cmp.Or(r.FileName, r.ID)
		if r.Collection && !r.Folder {
			name = r.ID
		}
		f.paths[r.ID] = names.add("", name)
		if !r.Collection {
			d.Files = append(d.Files, receive.ResultFile(job, r, f.paths[r.ID]))
		} else if err := f.addCollection(ctx, d, r.ID, names); err != nil {
			return nil, err
		}
	}
	if p := f.provenance; p != nil {
		p.file.Path = names.add("", job+provenanceEnding)
		d.Files = append(d.Files, p.file)
	}
	return d, nil
}

func (f *resultDownload) addCollection(ctx context.Context, d *delivery.Delivery, result string, names *localNames) error {
	first := len(d.Files)
	for page, err := range f.client.MemberPages(ctx, d.Job, result) {
		if err != nil {
			return err
		}
		for _, remote := range slices.Sorted(slices.Values(page.Folders)) {
			d.Whole = append(d.Whole, names.folder(f.paths[result], strings.TrimPrefix(remote, page.Root)))
		}
		for _, m := range page.Members {
			local := names.file(f.paths[result], strings.TrimPrefix(m.Path, page.Root))
			d.Files = append(d.Files, receive.MemberFile(d.Job, result, len(d.Files)-first, m, local))
		}
	}
	return nil
}

// reportDelivery records the files that are on the disk, and prints their paths or keeps them for the JSON output.
func (f *resultDownload) reportDelivery(job *userapi.Job, d *delivery.Delivery, dir string, report delivery.Report, isWhole bool) {
	if backups := report.Paths[delivery.BackedUp]; backups != nil {
		f.notify("%s: %s", topicOf(delivery.BackedUp).text, project.Some(backups))
	}
	if report.Gone != nil {
		f.notify("These files are not in the result, so only the previous version has them: %s", project.Some(report.Gone))
	}

	f.report(func() {
		raw, closeRaw := f.app.rawOutput()
		out := bufio.NewWriter(raw)
		note := f.noter(job, d.Dir)
		for _, file := range d.Files {
			outcome, isPlaced := report.Placed[file]
			if !isPlaced && !isWhole {
				continue
			}
			if !f.provenance.is(file) { // no job has made it
				note(file)
			}
			shown := filepath.Join(dir, file.Path)
			if f.app.output != jsonFormat && !f.isSilent {
				fmt.Fprintln(out, shown)
				continue
			}
			f.output.files = append(f.output.files, fetchedFile{
				Result: file.Source.(receive.Source).Result, Path: shown, Size: file.Size, SHA256: file.SHA256,
				Fetched: outcome == delivery.Written,
			})
		}
		if err := errors.Join(out.Flush(), closeRaw()); err != nil {
			f.output.err = err
		}
	})
}
