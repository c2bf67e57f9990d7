package attempt

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/agent/attempt/workspace"
	"consort/agent/journal"
	"consort/shared/siteapi"
)

// This file finds what a job has written while it still runs. It changes nothing, and reads no file's content.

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
func (a *Attempt) visibleFiles(ctx context.Context, q siteapi.JobQuestion) ([]workspace.WrittenFile, error) {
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
	isHidden := func(f workspace.WrittenFile) bool { return f.Stays && q.WithoutStaying }
	return slices.DeleteFunc(slices.Clone(last.files), isHidden), last.err
}

func (a *Attempt) searchWritten(ctx context.Context) ([]workspace.WrittenFile, error) {
	b, err := a.steps.Load(ctx)
	if err != nil {
		return nil, a.WithoutDetails("cannot load the job's definition", err)
	}
	return a.steps.Workspace().Written(ctx, b, a.onDisk())
}
