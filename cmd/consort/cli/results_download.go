package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"consort/shared/userapi"
)

// resultDownload is one run of "results get".
type resultDownload struct {
	app     *App
	client  *userapi.Client
	job     string
	dir     string
	root    *os.Root
	replace bool
	names   *localNames
	meter   *meter
	files   []fetchedFile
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

	f := &resultDownload{app: a, client: c, job: job.ID, dir: dir, root: root, replace: replace, meter: a.newMeter()}
	f.names = newLocalNames(root, func(message string) {
		f.meter.clear()
		a.notify("%s", safeLine(message))
	})
	for _, r := range wanted {
		f.meter.total += r.Size
	}
	for _, r := range wanted {
		if r.Collection {
			err = f.fetchCollection(ctx, r)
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
	d := f.download(f.names.add("", cmp.Or(r.FileName, r.ID)), r.URL, r.SHA256, r.Size)
	fetched, err := f.client.Download(ctx, f.root, d)
	if err != nil {
		return err
	}
	return f.printPaths(f.finish(r, d, fetched))
}

// fetchCollection fetches a collection into a folder. A result that is a folder has its own name, any other its id.
func (f *resultDownload) fetchCollection(ctx context.Context, r userapi.Result) error {
	name := r.ID
	if r.Folder {
		name = cmp.Or(r.FileName, r.ID)
	}
	folder, offset := f.names.add("", name), 0
	for page, err := range f.client.MemberPages(ctx, f.job, r.ID) {
		if err != nil {
			return err
		}
		for _, path := range page.Folders {
			local := f.names.folder(folder, strings.TrimSuffix(strings.TrimPrefix(path, page.Root), "/"))
			if err := f.root.MkdirAll(local, 0o777); err != nil {
				return fmt.Errorf("create the folder %s: %w", local, err)
			}
		}
		if err := f.fetchMembers(ctx, r, folder, page, offset); err != nil {
			return err
		}
		offset += len(page.Members)
	}

	if r.Folder {
		f.meter.clear()
		f.app.notify("Result %s is the folder %s", r.ID, filepath.Join(f.dir, folder))
	}
	return nil
}

// fetchMembers fetches the files of one page. offset is the number of files in the pages before it.
func (f *resultDownload) fetchMembers(
	ctx context.Context, r userapi.Result, folder string, page *userapi.MemberList, offset int,
) error {
	files, done := make([]userapi.Download, len(page.Members)), make([]*fetchedFile, len(page.Members))
	for i, m := range page.Members {
		files[i] = f.download(f.names.file(folder, strings.TrimPrefix(m.Path, page.Root)), m.URL, m.SHA256, m.Size)
	}
	err := f.client.DownloadMembers(ctx, f.root, userapi.MemberDownloads{
		Job: f.job, Result: r.ID, Offset: offset, Files: files,
		Done: func(i int, fetched bool) { done[i] = f.finish(r, files[i], fetched) },
	})
	return errors.Join(err, f.printPaths(done...))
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
func (f *resultDownload) finish(r userapi.Result, d userapi.Download, fetched bool) *fetchedFile {
	d.Progress(d.Size)
	return &fetchedFile{
		Result: r.ID, Path: filepath.Join(f.dir, d.Name), Size: d.Size, SHA256: d.SHA256, Fetched: fetched,
	}
}

// printPaths prints the paths of fetched files, or keeps them for the JSON output.
func (f *resultDownload) printPaths(files ...*fetchedFile) error {
	f.meter.clear()
	raw, closeRaw := f.app.rawOutput()
	out := bufio.NewWriter(raw)
	for _, file := range files {
		switch {
		case file == nil: // it was not fetched, and the caller returns the error
		case f.app.output == jsonFormat:
			f.files = append(f.files, *file)
		default:
			fmt.Fprintln(out, file.Path)
		}
	}
	return errors.Join(out.Flush(), closeRaw())
}
