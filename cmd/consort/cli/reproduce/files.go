// Package reproduce runs the crate of a study again. Package crate writes it.
//
//	plan.go        which jobs of a crate can run, and at which sites
//	definition.go  a code of the crate as a script of the user
//	source.go      the record of that script's source
//	sweeps.go      the jobs of a step as sweeps, with the new results of earlier steps
//	project.go     these results among the files of a script
//	absent.go      files that the crate lacks
//	hashseed.go    the PYTHONHASHSEED of the original
//	trust.go       the sites at which the user trusts the crate
//	verdict*.go    compares their results with the recorded ones
//	save.go        fetches the results for which the crate was made
//	files.go       files by their SHA-256
package reproduce

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"consort/shared/filelist"
	"consort/shared/rocrate"
	"consort/shared/userapi"
)

// Files has files of this machine by their SHA-256: those that the user has named, and temporary ones.
type Files struct {
	dir   string
	paths map[string]string
	named map[string]filelist.Entry // the files that the user has named one by one, by their base names
}

// NewFiles reads some files and folders. The caller calls Close.
func NewFiles(ctx context.Context, named []string) (_ *Files, err error) {
	f := &Files{paths: map[string]string{}, named: map[string]filelist.Entry{}}
	for _, name := range named {
		base := filepath.Base(name)
		if name, err = filepath.EvalSymlinks(name); err != nil {
			return nil, err
		}
		err := filepath.WalkDir(name, func(path string, _ fs.DirEntry, err error) error {
			info, statErr := os.Stat(path)
			if err != nil || statErr != nil || !info.Mode().IsRegular() {
				return err
			}
			sha, err := hashOfFile(path)
			f.paths[sha] = path
			if path == name {
				f.named[base] = filelist.Entry{SHA256: sha, Size: info.Size()}
			}
			return cmp.Or(err, ctx.Err())
		})
		if err != nil {
			return nil, err
		}
	}
	f.dir, err = os.MkdirTemp("", "consort-")
	return f, err
}

func hashOfFile(path string) (string, error) {
	sum := sha256.New()
	err := copyFrom(sum, func() (io.ReadCloser, error) { return os.Open(path) })
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}

// Close removes the temporary files.
func (f *Files) Close() { _ = os.RemoveAll(f.dir) }

func copyFrom(to io.Writer, open func() (io.ReadCloser, error)) error {
	from, err := open()
	if err != nil {
		return err
	}
	defer from.Close()
	_, err = io.Copy(to, from)
	return err
}

// Temporary is a file that Close removes.
type Temporary struct {
	*os.File
	userapi.RecordFile
}

// Close also removes the file.
func (t *Temporary) Close() error { return errors.Join(t.File.Close(), os.Remove(t.Name())) }

// Reader reads the file from its start.
func (t *Temporary) Reader() *io.SectionReader { return io.NewSectionReader(t, 0, t.Size) }

// Path returns where a content is, or "".
func (f *Files) Path(sha string) string { return f.paths[sha] }

// Write fills a temporary file. The caller calls Close.
func (f *Files) Write(fill func(io.Writer) error) (*Temporary, error) {
	file, err := os.CreateTemp(f.dir, "")
	if err != nil {
		return nil, err
	}
	t, sum := &Temporary{File: file}, sha256.New()
	if err = fill(io.MultiWriter(file, sum)); err == nil {
		t.Size, err = file.Seek(0, io.SeekCurrent)
	}
	if t.SHA256 = fmt.Sprintf("%x", sum.Sum(nil)); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// Keep is Write for a file that is needed later.
func (f *Files) Keep(fill func(io.Writer) error) (userapi.RecordFile, error) {
	t, err := f.Write(fill)
	if err != nil {
		return userapi.RecordFile{}, err
	}
	f.paths[t.SHA256] = t.Name()
	return t.RecordFile, t.File.Close()
}

// ReadStudy calls use with the records of a study at the server.
func (f *Files) ReadStudy(ctx context.Context, c *userapi.Client, q userapi.StudyQuery, use func(*rocrate.Study) error) error {
	lines, err := f.Write(func(io.Writer) error { return nil })
	if err != nil {
		return err
	}
	defer lines.Close()
	if err := c.QueryStudyJobs(ctx, q, lines.File); err != nil {
		return err
	}
	s, err := rocrate.FromServer(lines)
	if err != nil {
		return err
	}
	return use(s)
}

// ReadFiles calls use for each file, which must read all of it.
func ReadFiles(ctx context.Context, c *userapi.Client, files []userapi.StudyFile, use func(int, io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	r, w := io.Pipe()
	var fetching sync.WaitGroup
	fetching.Go(func() {
		isEmpty := func(f userapi.StudyFile) bool { return f.Size == 0 }
		w.CloseWithError(c.ReadStudyFiles(ctx, slices.DeleteFunc(slices.Clone(files), isEmpty), w))
	})
	defer func() {
		cancel()
		r.Close()
		fetching.Wait()
	}()
	for i, f := range files {
		if err := use(i, io.LimitReader(r, f.Size)); err != nil {
			return err
		}
	}
	_, err := io.Copy(io.Discard, r)
	return err
}

// Tally counts things by a reason, and keeps one example of each.
type Tally struct {
	reasons  []string
	counts   map[string]int
	examples map[string]string
}

// Add counts one thing.
func (t *Tally) Add(reason, example string) {
	const most = 30
	if t.counts == nil {
		t.counts, t.examples = map[string]int{}, map[string]string{}
	}
	if t.counts[reason] == 0 && len(t.reasons) >= most {
		reason = "other reasons"
	}
	if t.counts[reason]++; t.counts[reason] == 1 {
		t.reasons, t.examples[reason] = append(t.reasons, reason), example
	}
}

// Lines returns one for each reason.
func (t *Tally) Lines() (all []string) {
	for _, reason := range t.reasons {
		line := strings.TrimSuffix(reason+": "+t.examples[reason], ": ")
		if more := t.counts[reason] - 1; more > 0 {
			line += fmt.Sprintf(" and %d more", more)
		}
		all = append(all, line)
	}
	return all
}

// set has names or contents of files.
type set map[string]bool
