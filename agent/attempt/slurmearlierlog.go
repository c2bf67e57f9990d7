package attempt

import (
	"io"
	"os"
	"strconv"

	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
)

// Slurm may empty the logs when it starts a requeued job. Readers of Consort's logs count bytes, so these logs must only
// grow: they begin with a copy from before that start.

// earlierLog returns the name of the copy of a log after a number of runs.
func earlierLog(name string, runs int) string { return name + "-after-" + strconv.Itoa(runs) }

// keepEarlierLogs copies the logs of a job that waits for its next start.
func (a *Attempt) keepEarlierLogs() {
	for _, name := range []string{jobdir.Stdout, jobdir.Stderr} {
		f, log, err := openSlurmLog(a.Dir, name, false)
		if err != nil {
			continue // copySlurmLogs reports what matters
		}

		to := earlierLog(name, batch.ReadLogPlace(a.Dir.Meta(), name).Runs)
		if info, err := os.Stat(a.Dir.MetaFile(to)); err != nil || info.Size() < log.Size() {
			if err := writeLog(a.Dir, to, log); err != nil {
				a.Notes.Add("the log from before the requeue could not be kept: %v", err)
			}
		}
		f.Close()
	}
}

// withEarlierLog puts the last copy of the lost runs before a log.
func withEarlierLog(dir jobdir.Dir, name string, lostRuns int, log *io.SectionReader) *io.SectionReader {
	for runs := lostRuns; runs > 0; runs-- {
		path := dir.MetaFile(earlierLog(name, runs))
		if info, err := os.Stat(path); err == nil {
			return io.NewSectionReader(joinedLog{dir, path, info.Size(), log}, 0, info.Size()+log.Size())
		}
	}
	return log
}

// joinedLog is the file at path, followed by rest.
type joinedLog struct {
	dir  jobdir.Dir
	path string
	size int64
	rest io.ReaderAt
}

func (l joinedLog) ReadAt(p []byte, offset int64) (int, error) {
	if offset >= l.size {
		return l.rest.ReadAt(p, offset-l.size)
	}
	f, _, err := l.dir.Open(l.path)
	if err != nil {
		return 0, err
	}
	defer f.Close()

	n, err := f.ReadAt(p[:min(int64(len(p)), l.size-offset)], offset)
	if err != nil || n == len(p) {
		return n, err
	}
	more, err := l.rest.ReadAt(p[n:], 0)
	return n + more, err
}
