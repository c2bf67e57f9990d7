package live

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/agent/attempt/workspace"
	"consort/shared/siteapi"
)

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
	if !last.isValid && v.isRunning() {
		began := time.Now()
		last.files, last.err = v.searchWritten(ctx)
		last.isValid = true
		time.AfterFunc(min(searchPause*time.Since(began), 5*time.Minute), last.forget)
	}
	if !v.isRunning() { // from then on, the agent itself puts files there, such as the home archive
		return nil, ErrNotRunning
	}
	isHidden := func(f workspace.WrittenFile) bool { return f.Stays && q.WithoutStaying }
	return slices.DeleteFunc(slices.Clone(last.files), isHidden), last.err
}

func (v *View) searchWritten(ctx context.Context) ([]workspace.WrittenFile, error) {
	b, err := v.Load(ctx)
	if err != nil {
		return nil, v.WithoutDetails("cannot load the job's definition", err)
	}
	on, _ := v.state()
	return v.Workspace().Written(ctx, b, on)
}
