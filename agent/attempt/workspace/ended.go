package workspace

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/cause"
	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/environment"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// This file has what is said about an ended job: what has changed at the site meanwhile, and why its code has failed.

// CheckUnchanged returns a Failure if an input or the image has changed since its hash was taken for the provenance. It
// notes the site's other files that have changed, because the job itself may have written them.
func (e *Ended) CheckUnchanged(ctx context.Context) error {
	e.noteSiteFiles(ctx)
	var changed []string
	for _, l := range e.Linked {
		if !inputs.IsUnchanged(ctx, e.Job, l) {
			changed = append(changed, l.Input)
		}
	}
	imageErr := e.Image.CheckUnchanged(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	if changed != nil {
		return job.Failf(definition.ClassSiteTransient, "the site's copies of these inputs changed while the job waited or "+
			"ran, so the code may have read a mixture of two versions: %.500s", strings.Join(slices.Compact(changed), ", "))
	}
	if imageErr != nil {
		e.Logger.Warn("a job's container image has changed", "image", e.Image.Path, "error", imageErr)
		return job.Failf(definition.ClassSiteTransient, "the site's copy of the container image %s changed while the job "+
			"waited or ran", e.Image.Digest)
	}
	return nil
}

// noteSiteFiles marks the paths of the site that have changed since.
func (e *Ended) noteSiteFiles(ctx context.Context) {
	all, changed := slices.Clone(e.Facts.SiteFiles), []string{}
	for i, before := range all {
		now, _ := inplace.Describe(ctx, e.Site, before.Path)
		if ctx.Err() != nil {
			return
		}
		if now.Stamp == before.Stamp {
			continue
		}
		if all[i].After = now.Stamp; before.Files > 0 {
			changed = append(changed, strconv.Quote(before.Path))
		}
	}
	e.Notes.List("these paths were changed while the job waited or ran, by the job or by another program", changed, "")
	e.Facts.SiteFiles = all
}

// CheckPackages looks whether the packages of an ended job have changed. Then its results get a note. A failure of the
// code becomes one of the site, so that another attempt gets a new installation.
func (e *Ended) CheckPackages(result error) error {
	failure, _ := errors.AsType[*job.Failure](result)
	mayBeCause := failure != nil && slices.Contains(
		[]definition.Class{definition.ClassDefinition, definition.ClassUser, definition.ClassSiteTransient}, failure.Class)
	if e.Packages == "" || !errors.Is(e.Environments.Check(e.Packages, mayBeCause), environment.ErrChanged) {
		return result
	}
	const changed = "some files in the code's packages were changed or deleted at the site, so the site will " +
		"reinstall the packages"
	if mayBeCause {
		return job.Failf(definition.ClassSiteTransient, "%s; the job failed with: %s", changed, failure.Message)
	}
	e.Notes.AddAs(siteapi.NoteDoubt, "%s", changed)
	return result
}

// maxMessage is the greatest size in bytes of the message about a failed code.
const maxMessage = 2000

// ExitMessage returns why a code has failed with an exit status.
func (e *Ended) ExitMessage(status int, d *definition.Definition) string {
	exit := cause.Exit{
		Status:   status,
		IsListed: slices.Contains(d.Run.Exit.User, status) || slices.Contains(d.Run.Exit.Transient, status),
	}
	if d.Run.Launcher != "" && batch.HasTaskFailed(e.Dir.Meta(), status) {
		stderr, errors := batch.TaskFiles(status)
		exit.ErrorFile, exit.Stderr = e.Dir.ReadStart(errors, 2*maxMessage), e.Dir.ReadEnd(stderr, 0, jobdir.MaxSearched)
	} else {
		exit.IsMPI = d.Run.Launcher != ""
		exit.ErrorFile = e.Dir.ReadStart(jobdir.ErrorFile, 2*maxMessage)
		exit.IsMerged = e.Dir.ErrorLog() == jobdir.Stdout
		exit.Stderr = e.Dir.ReadEnd(e.Dir.ErrorLog(), launchOffset(e.Dir), jobdir.MaxSearched)
	}
	return e.Generalize(exit.Message())
}

// Generalize returns a message without what belongs to only this job, and with at most maxMessage bytes.
func (e *Ended) Generalize(message string) string {
	if message == "" {
		return ""
	}
	job := cause.Job{ID: e.Lease.Job, Dirs: []string{string(e.Dir)}, Nodes: e.Facts.Node}
	job.End = cmp.Or(e.Facts.Ended, time.Now())
	job.Start = cmp.Or(e.Facts.Started, job.End)
	if dir, err := filepath.EvalSymlinks(string(e.Dir)); err == nil {
		job.Dirs = append(job.Dirs, dir)
		slices.SortFunc(job.Dirs, func(a, b string) int { return len(b) - len(a) })
	}

	message = strings.ReplaceAll(message, "/work/"+script.CatchingDirs, "/work")
	message = job.General(strings.ReplaceAll(message, "/work/"+script.UnnamedDir, "/work"))
	if len(message) > maxMessage {
		message = usertext.ShortenBytes(message, maxMessage-len("…"))
	}
	return message
}

// launchOffset returns where the code's own part of standard error begins.
func launchOffset(dir jobdir.Dir) int64 {
	var sizes []int64
	for line := range strings.FieldsSeq(string(dir.ReadStart(jobdir.LaunchedFile, jobdir.MaxSearched))) {
		if size, err := strconv.ParseInt(line, 10, 64); err == nil && size >= 0 {
			sizes = append(sizes, size)
		}
	}
	if len(sizes) == 0 {
		return 0
	}
	return slices.Min(sizes)
}

// ExitStatus returns the end of a code as a shell reports it.
func ExitStatus(end batch.Record) int {
	if end.Signal != 0 {
		return 128 + end.Signal
	}
	return end.ExitCode
}
