package workspace

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file finds what a job has written while it still runs. It changes nothing, and reads no file's content.

// WrittenFile is a file that would become a result.
type WrittenFile struct {
	siteapi.WrittenFile
	Local   string // below work/
	Stays   bool
	IsGiven bool // the script has received a file at this path
}

var errTooMany = fmt.Errorf("the job has written more than %d files, which is the limit for results", definition.MaxOutputFiles)

// ErrKeptAtSite is the answer of Written for a job whose outputs never leave the site.
var ErrKeptAtSite = errors.New("this job's files are kept at the site and cannot be read from elsewhere")

// Received says which files of a running script are not its work. Paths are below work/. It is zero for other codes.
type Received struct {
	Start     string           // the script's working directory
	Sizes     map[string]int64 // of the files of its project
	Unchanged func(definition.WorkFolder) []string
}

// FindWritten does the work of Workspace.Written.
func (o *OnDisk) FindWritten(d *definition.Definition, received Received) (files []WrittenFile, _ error) {
	var searchErr error
	err := o.ReadWork(d, func(work definition.WorkFolder, values definition.Values) {
		files, searchErr = o.matchRunning(d, received, work, values)
	})
	if errors.Is(searchErr, errTooMany) {
		return nil, searchErr
	}
	if err := errors.Join(err, searchErr); err != nil {
		return nil, o.WithoutDetails("cannot read the job's working directory", err)
	}

	slices.SortFunc(files, func(x, y WrittenFile) int {
		return cmp.Or(y.Modified.Compare(x.Modified), strings.Compare(x.Path, y.Path))
	})
	return slices.CompactFunc(files, func(x, y WrittenFile) bool { return x.Path == y.Path }), nil
}

// matchRunning searches all of work/, because a script's files have not been moved into one tree yet.
func (o *OnDisk) matchRunning(
	d *definition.Definition, received Received, work definition.WorkFolder, values definition.Values,
) (files []WrittenFile, _ error) {
	if info, err := os.Lstat(o.Dir.Work()); err != nil || !info.IsDir() {
		return nil, jobfile.ErrIrregular
	}
	root, err := o.Dir.OpenFolder(o.Dir.Work())
	if err != nil {
		return nil, err
	}
	defer root.Close()

	view := &writtenView{
		FS: jobfile.FS(root), givenBefore: o.InputTime.Add(-WrittenGap),
		givenSizes: received.Sizes, modified: map[string]time.Time{},
	}
	if received.Unchanged != nil {
		work.Unchanged = received.Unchanged(work)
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
			file := WrittenFile{Local: cmp.Or(f.Name, f.Path), Stays: d.Output(m.Output).Stay}
			file.Path = script.ResultPath(received.Start, f.Path)
			file.Size = f.Size
			file.Modified = view.modified[file.Local]
			_, file.IsGiven = view.givenSizes[file.Local]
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
	v.modified[p] = ModifiedTime(info)
	return true
}

// ModifiedTime replaces a time that JSON cannot hold, because a code can set any time.
func ModifiedTime(info fs.FileInfo) time.Time {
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
