package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/userapi"
)

// resultOutput is what the jobs of one "results get" share. Only their reports may change it.
type resultOutput struct {
	files []fetchedFile // for the JSON output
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

	job   string
	dir   string
	root  *os.Root
	names *localNames

	step     *history.Step
	received map[string]bool // the SHA-256 of the job's inputs
}

// fetchedFile is an element of the JSON output of "results get".
type fetchedFile struct {
	Result  string `json:"result"`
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

func (f *resultDownload) fetchResults(ctx context.Context, job *userapi.Job, wanted []userapi.Result, dir string) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return fmt.Errorf("create the directory: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("open the directory: %w", err)
	}
	defer root.Close()

	f.job = job.ID
	f.dir = dir
	f.root = root
	f.received = map[string]bool{}
	for _, input := range job.Inputs {
		f.received[input.SHA256] = true
	}
	f.names = newLocalNames(root, f.app.system, func(message string) { f.notify("%s", safeLine(message)) })
	return f.fetchAll(ctx, wanted)
}

func (f *resultDownload) notify(format string, args ...any) {
	f.report(func() { f.app.notify(format, args...) })
}

// plannedResult is a result with the local paths of its files.
type plannedResult struct {
	userapi.Result
	path    string
	files   []plannedFile  // in the order of the server
	folders []*localFolder // the result itself, or those that are items of a collection
}

type plannedFile struct {
	userapi.Download
	folder *localFolder // nil: it is in none
	done   *fetchedFile
	result string // ID or ID/PATH
}

// filesPerStep is how many files of a collection are fetched before their paths are printed.
const filesPerStep = 1000

// fetchAll fetches results. It writes nothing if one of their folders is refused.
func (f *resultDownload) fetchAll(ctx context.Context, wanted []userapi.Result) error {
	var planned []*plannedResult
	for _, r := range wanted {
		p, err := f.plan(ctx, r)
		if err != nil {
			return err
		}
		if err := f.checkFolders(ctx, p); err != nil {
			return err
		}
		planned = append(planned, p)
	}

	for _, p := range planned {
		fetch := f.fetchSingle
		if p.Collection {
			fetch = f.fetchCollection
		}
		if err := fetch(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// plan chooses the paths of a result. A file or a folder has its own name; another collection has its id.
func (f *resultDownload) plan(ctx context.Context, r userapi.Result) (*plannedResult, error) {
	name := cmp.Or(r.FileName, r.ID)
	if r.Collection && !r.Folder {
		name = r.ID
	}
	p := &plannedResult{Result: r, path: f.names.add("", name)}
	if !r.Collection {
		return p, nil
	}

	folders := map[string]*localFolder{} // by their paths
	for page, err := range f.client.MemberPages(ctx, f.job, r.ID) {
		if err != nil {
			return nil, err
		}
		for _, remote := range slices.Sorted(slices.Values(page.Folders)) { // a folder comes before its content
			local := f.names.folder(p.path, strings.TrimPrefix(remote, page.Root))
			if folder := enclosingFolder(folders, local); folder != nil {
				folder.add(local, nil)
				continue
			}
			folders[local] = newLocalFolder(f.root, f.app.system, local)
			p.folders = append(p.folders, folders[local])
		}
		for _, m := range page.Members {
			d := f.download(f.names.file(p.path, strings.TrimPrefix(m.Path, page.Root)), m.URL, m.SHA256, m.Size)
			folder := enclosingFolder(folders, d.Name)
			p.files = append(p.files, plannedFile{Download: d, folder: folder, result: r.ID + "/" + m.Path})
			if folder != nil {
				folder.add(d.Name, &d)
				folder.end = len(p.files)
			}
		}
	}
	return p, nil
}

func enclosingFolder(folders map[string]*localFolder, local string) *localFolder {
	for local != "." && folders[local] == nil {
		local = path.Dir(local)
	}
	return folders[local]
}

// checkFolders compares the folders of a result with what has their names.
func (f *resultDownload) checkFolders(ctx context.Context, p *plannedResult) error {
	for _, folder := range p.folders {
		shown := filepath.Join(f.dir, folder.path)
		if err := folder.compare(ctx); err != nil {
			return fmt.Errorf("look at %s: %w", shown, err)
		}
		if folder.old != nil && !folder.isWhole && !f.replace {
			return &advice{
				fmt.Errorf("%s already exists, and differs from the result %s: %s", shown, p.ID, folder.old),
				"Choose another directory with -d. Or use --replace, which also deletes the files that are not in " +
					"the result.",
			}
		}
	}
	return nil
}

func (f *resultDownload) fetchSingle(ctx context.Context, p *plannedResult) error {
	file := plannedFile{Download: f.download(p.path, p.URL, p.SHA256, p.Size), result: p.ID}
	fetched, err := f.client.Download(ctx, f.root, file.Download)
	if err != nil {
		return err
	}
	f.finish(p, &file, fetched)
	f.reportFiles(file)
	return nil
}

func (f *resultDownload) fetchCollection(ctx context.Context, p *plannedResult) error {
	for _, folder := range p.folders {
		if !folder.isWhole {
			if err := folder.begin(); err != nil {
				return err
			}
		}
	}

	for from, printed := 0, 0; from == 0 || from < len(p.files); from += filesPerStep {
		to := min(from+filesPerStep, len(p.files))
		err := f.fetchMembers(ctx, p, from, to)
		if err == nil {
			err = f.finishFolders(p, to)
		}
		if err != nil {
			f.reportFiles(p.files[printed:to]...)
			return err
		}

		before := printed
		for printed < to && p.files[printed].isThere() {
			printed++
		}
		f.reportFiles(p.files[before:printed]...)
	}

	if p.Folder {
		f.notify("Result %s is the folder %s", p.ID, filepath.Join(f.dir, p.path))
	}
	return nil
}

// fetchMembers fetches the files with the indexes from to to-1, except those whose folder is there already.
func (f *resultDownload) fetchMembers(ctx context.Context, p *plannedResult, from, to int) error {
	for from < to {
		var run []userapi.Download
		for _, file := range p.files[from:to] {
			if file.folder == nil {
				run = append(run, file.Download)
			} else if !file.folder.isWhole {
				run = append(run, file.folder.inPart(file.Download))
			} else {
				break
			}
		}
		if len(run) == 0 {
			f.finish(p, &p.files[from], false)
			from++
			continue
		}

		err := f.client.DownloadMembers(ctx, f.root, userapi.MemberDownloads{
			Job: f.job, Result: p.ID, Offset: from, Files: run,
			Done: func(i int, fetched bool) { f.finish(p, &p.files[from+i], fetched) },
		})
		if err != nil {
			return err
		}
		from += len(run)
	}
	return nil
}

// finishFolders finishes the folders that are whole when a number of files is fetched.
func (f *resultDownload) finishFolders(p *plannedResult, fetched int) error {
	for _, folder := range p.folders {
		if folder.isWhole || folder.end > fetched {
			continue
		}
		shown := filepath.Join(f.dir, folder.path)
		if err := folder.finish(); err != nil {
			return fmt.Errorf("write %s: %w", shown, err)
		}
		if folder.old == nil {
			continue
		}

		message := "Replaced " + shown
		if len(folder.old.extra) > 0 {
			message += ", and removed from it " + somePaths(folder.old.extra)
		}
		f.notify("%s", safeLine(message))
	}
	return nil
}

// download describes the download of a file, which moves the meter.
func (f *resultDownload) download(name, url, sha256 string, size int64) userapi.Download {
	before := int64(0)
	return userapi.Download{Name: name, URL: url, SHA256: sha256, Size: size, Replace: f.replace, Progress: func(n int64) {
		f.meter.add(n - before)
		before = n
	}}
}

// finish counts a file as complete. It may run several times in parallel.
func (f *resultDownload) finish(p *plannedResult, file *plannedFile, fetched bool) {
	file.Progress(file.Size)
	file.done = &fetchedFile{
		Result: p.ID, Path: filepath.Join(f.dir, file.Name), Size: file.Size, SHA256: file.SHA256, Fetched: fetched,
	}
}

// isThere reports whether the file is on the disk under its own path.
func (file *plannedFile) isThere() bool {
	return file.done != nil && (file.folder == nil || file.folder.isWhole)
}

func (f *resultDownload) reportFiles(files ...plannedFile) {
	f.report(func() {
		if err := f.printPaths(files); err != nil {
			f.output.err = err
		}
	})
}

// printPaths records fetched files, and prints their paths or keeps them for the JSON output.
func (f *resultDownload) printPaths(files []plannedFile) error {
	raw, closeRaw := f.app.rawOutput()
	out := bufio.NewWriter(raw)
	for _, file := range files {
		if !file.isThere() { // the caller returns the error
			continue
		}
		f.note(file)
		if f.app.output == jsonFormat {
			f.output.files = append(f.output.files, *file.done)
		} else {
			fmt.Fprintln(out, file.done.Path)
		}
	}
	return errors.Join(out.Flush(), closeRaw())
}
