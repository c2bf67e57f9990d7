package attempt

import (
	"cmp"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/cause"
	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/usertext"
)

const (
	maxMessage  = 2000      // bytes of the message about a failed code
	maxSearched = 256 << 10 // bytes at the end of standard error in which its cause is searched
)

// exitMessage returns why a code has failed with an exit status.
func (a *Attempt) exitMessage(status int, d *definition.Definition) string {
	exit := cause.Exit{
		Status:   status,
		IsListed: slices.Contains(d.Run.Exit.User, status) || slices.Contains(d.Run.Exit.Transient, status),
	}
	if d.Run.Launcher != "" && batch.HasTaskFailed(a.dir.meta(), status) {
		stderr, errors := batch.TaskFiles(status)
		exit.ErrorFile, exit.Stderr = a.dir.readStart(errors, 2*maxMessage), a.dir.readEnd(stderr, 0, maxSearched)
	} else {
		exit.IsMPI = d.Run.Launcher != ""
		exit.ErrorFile = a.dir.readStart(errorFile, 2*maxMessage)
		exit.IsMerged = a.dir.errorLog() == stdoutFile
		exit.Stderr = a.dir.readEnd(a.dir.errorLog(), a.dir.launchOffset(), maxSearched)
	}
	return a.general(exit.Message())
}

// general returns a message without what belongs to only this job, and with at most maxMessage bytes.
func (a *Attempt) general(message string) string {
	if message == "" {
		return ""
	}
	facts := a.facts()
	job := cause.Job{ID: a.lease.Job, Dirs: []string{string(a.dir)}, Nodes: facts.Node}
	job.End = cmp.Or(facts.Ended, time.Now())
	job.Start = cmp.Or(facts.Started, job.End)
	if dir, err := filepath.EvalSymlinks(string(a.dir)); err == nil {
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

// readStart reads the first bytes of a file in meta/, which is the agent's or that of an ended job. It returns nothing
// if the file cannot be read.
func (dir folder) readStart(name string, most int64) []byte {
	f, _, err := jobfile.OpenCached(string(dir), dir.metaFile(name))
	if err != nil {
		return nil
	}
	defer f.Close()
	return readSection(f, 0, most)
}

// readEnd reads the last bytes of a file in meta/, but none before an offset.
func (dir folder) readEnd(name string, offset, most int64) []byte {
	f, size, err := dir.open(dir.metaFile(name))
	if err != nil {
		return nil
	}
	defer f.Close()

	if offset > size { // the code has emptied the file
		offset = 0
	}
	return readSection(f, max(offset, size-most), most)
}

func readSection(f io.ReaderAt, start, most int64) []byte {
	data, err := io.ReadAll(io.NewSectionReader(f, start, most))
	if err != nil {
		return nil
	}
	return data
}
