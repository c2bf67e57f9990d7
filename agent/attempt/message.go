package attempt

import (
	"cmp"
	"path/filepath"
	"slices"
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

// exitMessage returns why a code has failed with an exit status.
func (a *Attempt) exitMessage(status int, d *definition.Definition) string {
	exit := cause.Exit{
		Status:   status,
		IsListed: slices.Contains(d.Run.Exit.User, status) || slices.Contains(d.Run.Exit.Transient, status),
	}
	if d.Run.Launcher != "" && batch.HasTaskFailed(a.Dir.Meta(), status) {
		stderr, errors := batch.TaskFiles(status)
		exit.ErrorFile, exit.Stderr = a.Dir.ReadStart(errors, 2*maxMessage), a.Dir.ReadEnd(stderr, 0, jobdir.MaxSearched)
	} else {
		exit.IsMPI = d.Run.Launcher != ""
		exit.ErrorFile = a.Dir.ReadStart(jobdir.ErrorFile, 2*maxMessage)
		exit.IsMerged = a.Dir.ErrorLog() == jobdir.Stdout
		exit.Stderr = a.Dir.ReadEnd(a.Dir.ErrorLog(), launchOffset(a.Dir), jobdir.MaxSearched)
	}
	return a.general(exit.Message())
}

// general returns a message without what belongs to only this job, and with at most maxMessage bytes.
func (a *Attempt) general(message string) string {
	if message == "" {
		return ""
	}
	facts := a.facts()
	job := cause.Job{ID: a.Lease.Job, Dirs: []string{string(a.Dir)}, Nodes: facts.Node}
	job.End = cmp.Or(facts.Ended, time.Now())
	job.Start = cmp.Or(facts.Started, job.End)
	if dir, err := filepath.EvalSymlinks(string(a.Dir)); err == nil {
		job.Dirs = append(job.Dirs, dir)
		slices.SortFunc(job.Dirs, func(a, b string) int { return len(b) - len(a) })
	}

	message = strings.ReplaceAll(message, "/work/"+catchingDirs, "/work")
	message = job.General(strings.ReplaceAll(message, "/work/"+unnamedDir, "/work"))
	if len(message) > maxMessage {
		message = usertext.ShortenBytes(message, maxMessage-len("…"))
	}
	return message
}
