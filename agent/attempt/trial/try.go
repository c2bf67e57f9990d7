package trial

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// tryLogInterval is how often Try looks for new lines of the code.
const tryLogInterval = 200 * time.Millisecond

// Tried is what an attempt of Try has left.
type Tried struct {
	WorkDir  string             `json:"workDir"`
	Command  []string           `json:"command"`
	Software []siteapi.Software `json:"software,omitempty"`
	Outputs  []TriedOutput      `json:"outputs"`
	Notes    []string           `json:"notes,omitempty"`   // as a job would have them
	NotKept  []string           `json:"notKept,omitempty"` // what the code left and no output matches; folders end in "/"
}

// TriedOutput is a file of a declared output.
type TriedOutput struct {
	Name string `json:"name"`
	Path string `json:"path"`
	Size int64  `json:"size"`
}

// Try runs an attempt and keeps its folder. The cache must have all files of the lease, and the lease the values of
// secrets. What the code prints is copied to log.
//
// The result is nil if the code did not start. The error is a Failure if a job would have failed.
func Try(ctx context.Context, site *job.Services, lease siteapi.Lease, log io.Writer, onPrepared func()) (*Tried, error) {
	r := newRun(site, lease)
	defer r.close()
	if err := r.prepare(printWaits(ctx, log)); err != nil {
		_, _ = log.Write(r.Dir.ReadEnd(jobdir.Stderr, 0, jobdir.MaxSearched)) // of an installation
		return nil, err
	}
	onPrepared()

	if err := r.batch.Submit(ctx, func(string) {}); err != nil {
		return nil, err
	}
	e := r.ended(r.copyLogsUntilEnd(ctx, log))
	tried := &Tried{WorkDir: e.Work(), Command: e.Argv, Software: e.Facts.Software}
	bundle, err := r.Definition(ctx)
	if err := errors.Join(err, ctx.Err()); err != nil {
		return tried, err
	}
	return tried, r.checkTried(ctx, e, bundle, tried)
}

// checkTried adds the outputs that exist, and decides as Steps.CheckResult does.
func (r *run) checkTried(ctx context.Context, e *workspace.Ended, b *definition.Bundle, tried *Tried) error {
	d := b.Definition
	found, err := r.Collect(ctx, e)
	if err != nil {
		return err
	}
	for _, o := range found.Files {
		tried.Outputs = append(tried.Outputs, TriedOutput{o.Output, e.Work() + "/" + o.Path, o.Size})
	}
	defer func() { tried.Notes = siteapi.Notes(r.Notes.All()).Texts() }()
	err = e.ReadWork(d, func(work definition.WorkFolder, values definition.Values) {
		matches, _ := d.MatchOutputs(work, values)
		tried.NotKept = slices.DeleteFunc(d.NotKept(work, matches), func(p string) bool {
			return p == siteapi.ProvenanceFile // it is kept with the logs
		})
	})
	if err != nil {
		return err
	}
	if err := r.Judge(ctx, b, r.prepared.Plan, e); err != nil {
		return err
	}
	return e.CheckOutputs(d, found)
}

// copyLogsUntilEnd waits for the end of the job. When ctx ends, it cancels the job and still waits.
func (r *run) copyLogsUntilEnd(ctx context.Context, log io.Writer) batch.Record {
	job, stop, copied := r.batch, ctx.Done(), map[string]int64{}
	for {
		record := job.Verdict().Record
		for _, name := range []string{jobdir.Stdout, jobdir.Stderr} {
			if f, size, err := r.Dir.Open(r.Dir.MetaFile(name)); err == nil { // the wrapper may not have made it yet
				n, _ := io.Copy(log, io.NewSectionReader(f, copied[name], max(0, size-copied[name])))
				copied[name] += n
				f.Close()
			}
		}
		if record.Ended {
			return record
		}

		select {
		case <-r.wake:
		case <-time.After(tryLogInterval):
		case <-stop:
			job.Cancel()
			stop = nil
		}
	}
}

// printWaits returns a context in which each error that is tried again is printed.
func printWaits(ctx context.Context, w io.Writer) context.Context {
	var mu sync.Mutex
	return retry.WithObservers(ctx, func() retry.Observer {
		return func(err error) {
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				fmt.Fprintln(w, "consort:", err)
			}
		}
	})
}
