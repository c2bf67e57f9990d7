package attempt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"consort/agent/jobfile"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file finds what a job has written while it still runs. It changes nothing, and reads no file's content.

// ErrNotRunning is the answer to a question about an attempt whose code does not run.
var ErrNotRunning = errors.New("the code has just ended, and its files are being uploaded to the server")

// searchPause is how many times as long as a search has taken its list is reused. It protects the file server.
const searchPause = 10

// writtenFile is a file that would become a result.
type writtenFile struct {
	siteapi.WrittenFile
	local   string // below work/
	stays   bool
	isGiven bool // the script has received a file at this path
}

// lastSearch lets one search run at a time, and keeps its result for a while.
type lastSearch struct {
	mu      sync.Mutex
	isValid bool
	files   []writtenFile
	err     error
}

func (s *lastSearch) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isValid = false
	s.files = nil
}

// CurrentUse answers siteapi.AboutUse.
func (a *Attempt) CurrentUse(ctx context.Context) (siteapi.JobAnswer, error) {
	a.mu.Lock()
	job := a.job
	a.mu.Unlock()
	if job == nil || a.stage() != journal.Running {
		return siteapi.JobAnswer{}, ErrNotRunning
	}
	return siteapi.JobAnswer{Use: job.CurrentUse(ctx)}, nil
}

// ListWritten answers siteapi.AboutFiles.
func (a *Attempt) ListWritten(ctx context.Context, q siteapi.JobQuestion) (answer siteapi.JobAnswer, _ error) {
	files, err := a.visibleFiles(ctx, q)
	for _, f := range files {
		switch {
		case q.Path != "" && q.Path != "." && !strings.HasPrefix(f.Path, q.Path+"/"):
		case len(answer.Files) == siteapi.MaxListedFiles:
			answer.More++
		default:
			answer.Files = append(answer.Files, f.WrittenFile)
		}
	}
	return answer, err
}

// visibleFiles returns the files that a question may see, the newest first.
func (a *Attempt) visibleFiles(ctx context.Context, q siteapi.JobQuestion) ([]writtenFile, error) {
	last := &a.search
	last.mu.Lock()
	defer last.mu.Unlock()
	if !last.isValid && a.stage() == journal.Running {
		began := time.Now()
		last.files, last.err = a.searchWritten(ctx)
		last.isValid = true
		time.AfterFunc(min(searchPause*time.Since(began), 5*time.Minute), last.forget)
	}
	if a.stage() != journal.Running { // from then on, the agent itself puts files there, such as the home archive
		return nil, ErrNotRunning
	}
	isHidden := func(f writtenFile) bool { return f.stays && q.WithoutStaying }
	return slices.DeleteFunc(slices.Clone(last.files), isHidden), last.err
}

func (a *Attempt) searchWritten(ctx context.Context) (files []writtenFile, _ error) {
	b, err := a.Definition(ctx)
	if err != nil {
		return nil, a.withoutDetails("cannot load the job's definition", err)
	}
	d := b.Definition
	if own := d.OwnSite(); own.InPlace != nil || own.Results != "" {
		return nil, errors.New("this job's files are kept at the site and cannot be read from elsewhere")
	}
	given, _, err := a.inputs.ScriptFolder(ctx, b)
	if err != nil {
		return nil, a.withoutDetails("cannot load the list of the job's files", err)
	}

	var searchErr error
	err = a.readWork(d, func(work definition.WorkFolder, values definition.Values) {
		files, searchErr = a.matchRunning(d, given, work, values)
	})
	if errors.Is(searchErr, errTooMany) {
		return nil, searchErr
	}
	if err := errors.Join(err, searchErr); err != nil {
		return nil, a.withoutDetails("cannot read the job's working directory", err)
	}

	slices.SortFunc(files, func(x, y writtenFile) int {
		return cmp.Or(y.Modified.Compare(x.Modified), strings.Compare(x.Path, y.Path))
	})
	return slices.CompactFunc(files, func(x, y writtenFile) bool { return x.Path == y.Path }), nil
}

// withoutDetails logs an error, and returns a text for all readers of the job, who need not know the site's paths.
func (a *Attempt) withoutDetails(problem string, err error) error {
	a.Logger.Warn(problem, "error", err)
	var number syscall.Errno
	if errors.As(err, &number) {
		return fmt.Errorf("%s: %w", problem, number)
	}
	return errors.New(problem)
}

var errTooMany = fmt.Errorf("the job has written more than %d files, which is the limit for results", definition.MaxOutputFiles)

// matchRunning searches all of work/, because collectAbove has not moved a script's files into one tree yet.
func (a *Attempt) matchRunning(
	d *definition.Definition, given script.Folder, work definition.WorkFolder, values definition.Values,
) (files []writtenFile, _ error) {
	if info, err := os.Lstat(a.Dir.Work()); err != nil || !info.IsDir() {
		return nil, jobfile.ErrIrregular
	}
	root, err := a.Dir.OpenFolder(a.Dir.Work())
	if err != nil {
		return nil, err
	}
	defer root.Close()

	a.mu.Lock()
	nest := a.data.Nest
	placed := a.data.InputTime
	a.mu.Unlock()

	view := &writtenView{
		FS: jobfile.FS(root), givenBefore: placed.Add(-writtenGap),
		givenSizes: map[string]int64{}, modified: map[string]time.Time{},
	}
	start := ""
	if d.Script != nil {
		start = path.Join(nest, d.Script.Directory)
		for _, f := range given {
			view.givenSizes[path.Join(nest, script.ResultPath("", f.Path))] = f.Size
		}
		_, unwritten := chainedInputs(work, d.Script.Directory, placed)
		for _, p := range append(unwritten, siteapi.ProvenanceFile, siteapi.HomePath) {
			if !filelist.IsFolder(p) {
				work.Unchanged = append(work.Unchanged, path.Join(nest, p))
			}
		}
	}

	work.FS = view
	matches, err := d.MatchOutputs(work, values)
	if errors.Is(err, definition.ErrUnreadable) { // other errors are about outputs that are not complete yet
		return nil, err
	}
	for _, m := range matches {
		for _, f := range m.Files {
			if filelist.IsFolder(f.Path) {
				continue
			}
			file := writtenFile{local: cmp.Or(f.Name, f.Path), stays: d.Output(m.Output).Stay}
			file.Path = script.ResultPath(start, f.Path)
			file.Size = f.Size
			file.Modified = view.modified[file.local]
			_, file.isGiven = view.givenSizes[file.local]
			files = append(files, file)
		}
	}
	if len(files) > definition.MaxOutputFiles {
		return nil, errTooMany
	}
	return files, nil
}

// writtenView is a directory tree without symbolic links, and without the files that a script has only received.
type writtenView struct {
	fs.FS
	givenSizes  map[string]int64
	givenBefore time.Time
	modified    map[string]time.Time // of all that it has shown
}

func (v *writtenView) shows(p string, info fs.FileInfo) bool {
	size, isGiven := v.givenSizes[p]
	isUnwritten := isGiven && info.Size() == size && info.ModTime().Before(v.givenBefore)
	if !info.IsDir() && (isUnwritten || !info.Mode().IsRegular()) {
		return false
	}
	v.modified[p] = modifiedTime(info)
	return true
}

// modifiedTime replaces a time that JSON cannot hold, because a code can set any time.
func modifiedTime(info fs.FileInfo) time.Time {
	t := info.ModTime().UTC()
	if t.Year() < 1970 || t.Year() > 9999 {
		return time.Unix(0, 0).UTC()
	}
	return t
}

func (v *writtenView) ReadDir(dir string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(v.FS, dir)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		info, err := e.Info()
		return err != nil || !v.shows(path.Join(dir, e.Name()), info)
	}), err
}

func (v *writtenView) Lstat(p string) (fs.FileInfo, error) {
	info, err := fs.Lstat(v.FS, p)
	if err == nil && !v.shows(p, info) {
		return nil, fs.ErrNotExist
	}
	return info, err
}

func (v *writtenView) ReadLink(string) (string, error) { return "", fs.ErrInvalid }
