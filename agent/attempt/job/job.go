// Package job has what all parts of an attempt share: the lease, the services of the site, the notes for the user, and
// the failures that end an attempt. It decides nothing; package attempt has the stages.
package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"consort/agent/attempt/jobdir"
	"consort/agent/client"
	"consort/agent/disk"
	"consort/agent/environment"
	"consort/agent/inplace"
	"consort/agent/slots"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// Job is one attempt at a job, as the packages below attempt see it. Its fields never change.
type Job struct {
	*Services
	Lease  siteapi.Lease
	Dir    jobdir.Dir
	Notes  *Notes
	Logger *slog.Logger
	Slot   *slots.Slot
	Room   *disk.Hold
	// WatchInstall sets the hooks of a request for packages, and is followed by a call of end. It is nil for a trial job,
	// which has no agent that would look after an installation.
	WatchInstall func(*environment.Request) (end func())
	// WatcherDir is as in batch.Program. WatchReads sets it, before the wrapper is written.
	WatcherDir string
}

func (j *Job) Ref() siteapi.AttemptRef {
	return siteapi.AttemptRef{Job: j.Lease.Job, Epoch: j.Lease.Epoch}
}

// TimeLeft returns how long the code may run, in all its further parts together.
func (j *Job) TimeLeft() time.Duration { return time.Duration(j.Lease.RunLimitSeconds) * time.Second }

// Scratch returns the scratch space that is reserved for the job. For a job that is left to Slurm, that is none.
func (j *Job) Scratch() int64 {
	if j.Lease.ForSlurm != nil {
		return 0
	}
	return siteapi.ReservedScratch(j.Lease.Resources.ScratchBytes, j.Lease.Resources.Nodes)
}

// InputBytes returns the room that the job's inputs take. placed is what its preparation has stored; if that is zero,
// the sizes in the lease count.
func (j *Job) InputBytes(placed int64) int64 {
	var known int64
	for _, in := range j.Lease.Inputs {
		known += in.Size
	}
	return cmp.Or(placed, known)
}

// Values returns the values of the definition's placeholders, except the inputs. If complete is false,
// secret parameters may be missing.
func (j *Job) Values(
	d *definition.Definition, parameters []siteapi.Parameter, complete bool,
) (definition.ArgvContext, error) {
	given := map[string][]string{}
	for _, p := range parameters {
		given[p.Name] = append(given[p.Name], p.Values...)
	}
	values, problems := d.CheckStored(given, complete)
	if len(problems) > 0 {
		return definition.ArgvContext{}, Failf(definition.ClassUser, "%v", problems[0])
	}
	for _, in := range j.Lease.Inputs {
		values = values.WithoutText(in.Name)
	}
	job := j.ForCode(d)
	return definition.ArgvContext{
		Job:       definition.JobFacts{ID: job.Job, Label: job.Label, RunLimit: j.Lease.RunLimitSeconds},
		Values:    values,
		Script:    d.Run.Script,
		Resources: definition.Resources(j.Lease.Resources),
	}, nil
}

// ForCode returns the job of the lease, or the job that it reproduces.
func (j *Job) ForCode(d *definition.Definition) definition.Original {
	for _, p := range j.Lease.Parameters {
		if d.Reproduction != nil && p.Name == definition.OriginalParameter {
			if original, ok := definition.ParseOriginal(strings.Join(p.Values, "")); ok {
				return original
			}
		}
	}
	return definition.Original{Job: j.Lease.Job, Created: j.Lease.Created, Label: j.Lease.Label}
}

// WithHome puts the path of the account's home directory into a text of the site's owner.
func (j *Job) WithHome(text string) string { return inplace.WithHome(j.Site, text) }

// WithoutDetails logs an error, and returns a text for all readers of the job, who need not know the site's paths.
func (j *Job) WithoutDetails(problem string, err error) error {
	j.Logger.Warn(problem, "error", err)
	var number syscall.Errno
	if errors.As(err, &number) {
		return fmt.Errorf("%s: %w", problem, number)
	}
	return errors.New(problem)
}

// DeleteSecrets deletes the values of secret parameters after the end of the code.
func (j *Job) DeleteSecrets() {
	if err := j.Dir.DeleteSecrets(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		j.Logger.Error("cannot delete the secret parameters of an ended job",
			"file", j.Dir.MetaFile(jobdir.SecretsFile), "error", err)
	}
}

// Fetch fetches a content from the coordinators, unless the site's cache has it.
func (j *Job) Fetch(ctx context.Context, sha256 string, size int64) error {
	meter := transfer.MeterOf(ctx)
	unwatch := meter.Watch(func() int64 { return j.Cache.Fetched(sha256) })
	err := j.Cache.Get(ctx, sha256, size, func(ctx context.Context, w io.Writer, offset int64) error {
		return j.Client.ContentInRanges(ctx, j.Ref(), sha256, w, offset, size)
	})
	if errors.Is(err, staging.ErrMismatch) {
		err = j.Cache.Get(ctx, sha256, size, func(ctx context.Context, w io.Writer, offset int64) error {
			return j.Client.Content(ctx, j.Ref(), sha256, w, offset)
		})
	}
	if unwatch(); err == nil {
		meter.Add(size)
	}

	var refused *client.Error
	if errors.As(err, &refused) && IsRefusal(err) {
		return Failf(definition.ClassTransfer, "the coordinators refused to send the file with the SHA-256 %s: %s",
			sha256, cmp.Or(refused.Message, refused.Error()))
	}
	return err
}

// Prefetch brings the small ones among files into the cache, if they are too many to ask for each of them at once.
// Whatever fails here, Fetch tries again and reports.
func (j *Job) Prefetch(ctx context.Context, files []siteapi.File) {
	if len(files) <= ParallelFetches {
		return
	}
	var small []string
	for _, f := range files {
		if f.SHA256 != "" && f.Size <= siteapi.SmallContent {
			small = append(small, f.SHA256)
		}
	}

	var fetched atomic.Int64
	defer transfer.MeterOf(ctx).Watch(fetched.Load)()
	_ = j.Cache.FetchMissing(ctx, small, func(missing []string) error {
		return j.Client.Contents(ctx, j.Ref(), missing, func(f client.Content) error {
			fetched.Add(f.Size)
			return j.Cache.Put(f.Data)
		})
	})
}
