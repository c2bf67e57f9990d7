// Package reproduce writes the crate of a study, and runs such a crate again.
//
//	export*.go     what goes into a crate, and from where; Export.Prepare has the order
//	table.go       its tables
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
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/shared/filelist"
	"consort/shared/rocrate"
	"consort/shared/siteapi"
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

// temporary is a file that Close removes.
type temporary struct {
	*os.File
	userapi.RecordFile
}

func (t *temporary) Close() error { return errors.Join(t.File.Close(), os.Remove(t.Name())) }

func (t *temporary) reader() *io.SectionReader { return io.NewSectionReader(t, 0, t.Size) }

func (f *Files) write(fill func(io.Writer) error) (*temporary, error) {
	file, err := os.CreateTemp(f.dir, "")
	if err != nil {
		return nil, err
	}
	t, sum := &temporary{File: file}, sha256.New()
	if err = fill(io.MultiWriter(file, sum)); err == nil {
		t.Size, err = file.Seek(0, io.SeekCurrent)
	}
	if t.SHA256 = fmt.Sprintf("%x", sum.Sum(nil)); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// keep is write for a file that is needed later.
func (f *Files) keep(fill func(io.Writer) error) (userapi.RecordFile, error) {
	t, err := f.write(fill)
	if err != nil {
		return userapi.RecordFile{}, err
	}
	f.paths[t.SHA256] = t.Name()
	return t.RecordFile, t.File.Close()
}

// download fetches an input as anybody could, because the coordinators never had it.
func (f *Files) download(ctx context.Context, in *userapi.RecordInput) (*temporary, error) {
	const slowest = 10_000 // bytes per second
	ctx, cancel := context.WithTimeout(ctx, time.Duration(60+in.Size/slowest)*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, siteapi.FetchURL(in.URL, "", ""), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept-Encoding", "identity")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s", in.URL, resp.Status)
	}
	t, err := f.write(func(to io.Writer) error {
		_, err := io.Copy(to, io.LimitReader(resp.Body, in.Size+1))
		return err
	})
	if err == nil && t.SHA256 != in.SHA256 {
		t.Close()
		return nil, fmt.Errorf("the file at %s now differs from what the job downloaded", in.URL)
	}
	return t, err
}

// readStudy calls use with the records of a study at the server.
func (f *Files) readStudy(ctx context.Context, c *userapi.Client, q userapi.StudyQuery, use func(*rocrate.Study) error) error {
	lines, err := f.write(func(io.Writer) error { return nil })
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

// readFiles calls use for each file, which must read all of it.
func readFiles(ctx context.Context, c *userapi.Client, files []userapi.StudyFile, use func(int, io.Reader) error) error {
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

// tally counts things by a reason, and keeps one example of each.
type tally struct {
	reasons  []string
	counts   map[string]int
	examples map[string]string
}

func (t *tally) add(reason, example string) {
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

func (t *tally) lines() (all []string) {
	for _, reason := range t.reasons {
		line := strings.TrimSuffix(reason+": "+t.examples[reason], ": ")
		if more := t.counts[reason] - 1; more > 0 {
			line += fmt.Sprintf(" and %d more", more)
		}
		all = append(all, line)
	}
	return all
}
