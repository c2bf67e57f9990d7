package workspace

import (
	"cmp"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/cause"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/usertext"
)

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
	return e.General(exit.Message())
}

// General returns a message without what belongs to only this job, and with at most maxMessage bytes.
func (e *Ended) General(message string) string {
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

	message = strings.ReplaceAll(message, "/work/"+jobdir.CatchingDirs, "/work")
	message = job.General(strings.ReplaceAll(message, "/work/"+jobdir.UnnamedDir, "/work"))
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
