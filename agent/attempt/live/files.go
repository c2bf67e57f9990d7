package live

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/workspace"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/filestamp"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// This file lists the files that a running job has written, and sends a copy of one.

// ErrNotRunning is the answer to a question about an attempt whose code does not run.
var ErrNotRunning = errors.New("the code has just ended, and its files are being uploaded to the server")

// searchPause is how many times as long as a search has taken its list is reused. It protects the file server.
const searchPause = 10

// lastSearch lets one search run at a time, and keeps its result for a while.
type lastSearch struct {
	mu      sync.Mutex
	isValid bool
	files   []workspace.WrittenFile
	err     error
}

func (s *lastSearch) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isValid = false
	s.files = nil
}

// ListWritten answers siteapi.AboutFiles.
func (v *View) ListWritten(ctx context.Context, q siteapi.JobQuestion) (answer siteapi.JobAnswer, _ error) {
	files, err := v.visibleFiles(ctx, q)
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
func (v *View) visibleFiles(ctx context.Context, q siteapi.JobQuestion) ([]workspace.WrittenFile, error) {
	last := &v.search
	last.mu.Lock()
	defer last.mu.Unlock()
	if on, isRunning := v.state(); isRunning && !last.isValid {
		began := time.Now()
		if b, err := v.steps.Load(ctx); err != nil {
			last.files, last.err = nil, v.WithoutDetails("cannot load the job's definition", err)
		} else {
			last.files, last.err = v.steps.Workspace().Written(ctx, b, on)
		}
		last.isValid = true
		time.AfterFunc(min(searchPause*time.Since(began), 5*time.Minute), last.forget)
	}
	if _, isRunning := v.state(); !isRunning { // from then on, the agent itself puts files there, such as the home archive
		return nil, ErrNotRunning
	}
	isHidden := func(f workspace.WrittenFile) bool { return f.Stays && q.WithoutStaying }
	return slices.DeleteFunc(slices.Clone(last.files), isHidden), last.err
}

const (
	copyTries = 3
	// quietTime is how long a file must stay unchanged for a whole copy. Programs write a figure in several pieces.
	quietTime = 100 * time.Millisecond
	// smallSnapshot is the size up to which a snapshot does not wait for the large ones.
	smallSnapshot = 16 << 20
)

// These limit the copies in the temporary directory.
var (
	smallCopies = make(chan struct{}, 8)
	largeCopies = make(chan struct{}, 2)
)

// SendSnapshot answers siteapi.AboutSnapshot.
func (v *View) SendSnapshot(ctx context.Context, q siteapi.JobQuestion) (siteapi.JobAnswer, error) {
	files, err := v.visibleFiles(ctx, q)
	i := slices.IndexFunc(files, func(f workspace.WrittenFile) bool { return f.Path == q.Path })
	if i < 0 {
		return siteapi.JobAnswer{}, err
	}

	s := &snapshot{View: v, file: files[i], maxBytes: min(q.MaxBytes, siteapi.MaxSnapshot)}
	var sent *siteapi.SentSnapshot
	if q.Upload == 0 {
		err = s.steps.Workspace().Peek(s.file, s.open, func(*os.File) error { return nil })
	} else {
		sent, err = s.send(ctx, q.Upload)
	}

	switch {
	case err == nil, errors.Is(err, errOutgrown):
		return siteapi.JobAnswer{Files: []siteapi.WrittenFile{s.file.WrittenFile}, Snapshot: sent}, nil
	case errors.Is(err, errVanished):
		return siteapi.JobAnswer{}, nil
	case errors.Is(err, ErrNotRunning), errors.Is(err, errOverPolicy), errors.Is(err, errNoRoom):
		return siteapi.JobAnswer{}, err
	case errors.Is(err, staging.ErrNoRoom), errors.Is(err, staging.ErrOverLimit):
		return siteapi.JobAnswer{}, errors.New("the server has no free space for the snapshot")
	}
	return siteapi.JobAnswer{}, v.WithoutDetails("cannot send a snapshot", err)
}

var (
	errOutgrown   = errors.New("the file has grown beyond the size that was allowed for this snapshot")
	errVanished   = errors.New("the file is gone")
	errOverPolicy = errors.New("the file is larger than the site's limit for the outputs of this job")
	errNoRoom     = errors.New("the agent's temporary directory has no space for a copy of the file")
)

// snapshot copies a file quickly, so that the job's writes cannot disturb the slower transfer.
type snapshot struct {
	*View
	file     workspace.WrittenFile // as it was when it was last opened
	maxBytes int64
}

func (s *snapshot) send(ctx context.Context, upload uint64) (*siteapi.SentSnapshot, error) {
	turns := smallCopies
	if s.maxBytes > smallSnapshot {
		turns = largeCopies
	}
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	copied, err := createUnnamed(s.maxBytes)
	if err != nil {
		return nil, err
	}
	defer copied.Close()

	sent := &siteapi.SentSnapshot{Changed: true}
	for try := 0; try < copyTries && sent.Changed; try++ {
		if sent.Changed, err = s.copyTo(ctx, copied); err != nil {
			return nil, err
		}
	}

	pushed, err := s.Pusher.Push(ctx, staging.Upload{
		Job: s.Lease.Job, Epoch: upload, Reached: func(node string) { sent.Node = node },
		Files: []staging.File{{Unnamed: copied, Remote: siteapi.SnapshotName, Size: s.file.Size}},
	})
	if err != nil {
		return nil, err
	}
	sent.SHA256 = pushed[0].SHA256
	return sent, nil
}

// createUnnamed returns a file that vanishes with the agent. It is not in the work folder, whose quota the job needs.
func createUnnamed(size int64) (*os.File, error) {
	const share = 4 // a copy takes at most this fraction of the free space
	var disk unix.Statfs_t
	if unix.Statfs(os.TempDir(), &disk) == nil && int64(disk.Bavail)*int64(disk.Bsize) < share*size {
		return nil, errNoRoom
	}
	f, err := os.CreateTemp("", "consort-snapshot-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// copyTo reports whether the job has written to the file meanwhile.
func (s *snapshot) copyTo(ctx context.Context, to *os.File) (hasChanged bool, _ error) {
	if err := to.Truncate(0); err != nil {
		return false, err
	}
	err := s.steps.Workspace().Peek(s.file, s.open, func(from *os.File) (err error) {
		before := s.file
		began := time.Now()
		if before.Size > s.maxBytes {
			return errOutgrown
		}
		s.file.Size, err = io.Copy(io.NewOffsetWriter(to, 0), io.LimitReader(from, before.Size))
		if err != nil {
			return err
		}
		if err := retry.Sleep(ctx, quietTime-time.Since(began)); err != nil {
			return err
		}
		after, err := filestamp.Of(from)
		hasChanged = err != nil || after.Size != s.file.Size || after.Modified != before.Modified.UnixNano()
		return nil
	})
	return hasChanged, err
}

func (s *snapshot) open() (*os.File, error) {
	f, info, err := jobfile.OpenWithoutLinks(string(s.Dir), filepath.Join(s.Dir.Work(), s.file.Local))
	on, isRunning := s.state()
	switch {
	case !isRunning:
		err = ErrNotRunning
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, jobfile.ErrIrregular):
		err = errVanished
	case err == nil && on.MaxOutput > 0 && info.Size() > on.MaxOutput:
		err = errOverPolicy
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	s.file.Size = info.Size()
	s.file.Modified = workspace.ModifiedTime(info)
	return f, nil
}
