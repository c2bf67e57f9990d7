package attempt

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"time"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/slots"
	"consort/shared/definition"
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

// Try runs an attempt with the steps of Run that need no coordinators and no journal, and keeps its folder. The cache
// must have all files of the lease, and the lease the values of secrets. What the code prints is copied to log.
//
// The result is nil if the code did not start. The error is a Failure if a job would have failed.
func Try(ctx context.Context, rt *Runtime, lease siteapi.Lease, log io.Writer, onPrepared func()) (*Tried, error) {
	a := withoutJournal(rt, lease)
	defer a.deleteSecrets()
	defer func() { a.workspace().Close() }()
	prepared, err := a.prepare(printWaits(ctx, log))
	if err != nil {
		_, _ = log.Write(a.Dir.ReadEnd(jobdir.Stderr, 0, jobdir.MaxSearched)) // of an installation
		return nil, err
	}
	prepared(&a.data)
	onPrepared()

	defer a.leaveBatchJob()
	if err := a.batchJob().Submit(ctx, func(string) {}); err != nil {
		return nil, err
	}
	end := a.copyLogsUntilEnd(ctx, log)
	a.ending(end)(&a.data)
	tried := &Tried{WorkDir: a.work(), Command: a.data.Argv, Software: a.data.Facts.Software}
	bundle, err := a.Definition(ctx)
	if err := errors.Join(err, ctx.Err()); err != nil {
		return tried, err
	}
	return tried, a.checkTried(ctx, end, bundle.Definition, tried)
}

// withoutJournal returns an attempt that has the work folder of rt for itself.
func withoutJournal(rt *Runtime, lease siteapi.Lease) *Attempt {
	dir := jobdir.Dir(filepath.Join(rt.WorkFolder, "job"))
	j := &job.Job{Services: &rt.Services, Lease: lease, Dir: dir, Notes: new(job.Notes), Logger: rt.Logger, Slot: slots.Unlimited()}
	a := &Attempt{Job: j, rt: rt, inputs: &inputs.Stager{Job: j}, wake: make(chan struct{}, 1)}
	return a
}

// checkTried adds the outputs that exist, and decides as checkResult does.
func (a *Attempt) checkTried(ctx context.Context, end batch.Record, d *definition.Definition, tried *Tried) error {
	found, err := a.collect(ctx)
	if err != nil {
		return err
	}
	for _, o := range found.Files {
		tried.Outputs = append(tried.Outputs, TriedOutput{o.Output, a.work() + "/" + o.Path, o.Size})
	}
	defer func() { tried.Notes = a.facts().Notes }()
	err = a.onDisk().ReadWork(d, func(work definition.WorkFolder, values definition.Values) {
		matches, _ := d.MatchOutputs(work, values)
		tried.NotKept = slices.DeleteFunc(d.NotKept(work, matches), func(p string) bool {
			return p == siteapi.ProvenanceFile // it is kept with the logs
		})
	})
	if err != nil {
		return err
	}
	if err := a.failureOf(end, d); err != nil {
		return err
	}
	_, err = a.findOutputs(ctx)
	return err
}

// copyLogsUntilEnd waits for the end of the job. When ctx ends, it cancels the job and still waits.
func (a *Attempt) copyLogsUntilEnd(ctx context.Context, log io.Writer) batch.Record {
	job, stop, copied := a.batchJob(), ctx.Done(), map[string]int64{}
	for {
		record := job.Verdict().Record
		for _, name := range []string{jobdir.Stdout, jobdir.Stderr} {
			if f, size, err := a.Dir.Open(a.Dir.MetaFile(name)); err == nil { // the wrapper may not have made it yet
				n, _ := io.Copy(log, io.NewSectionReader(f, copied[name], max(0, size-copied[name])))
				copied[name] += n
				f.Close()
			}
		}
		if record.Ended {
			return record
		}

		select {
		case <-a.wake:
		case <-time.After(tryLogInterval):
		case <-stop:
			job.Cancel()
			stop = nil
		}
	}
}

// Failure is the error of a job that would have failed.
type Failure = job.Failure
