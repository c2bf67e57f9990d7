package batch

import (
	"fmt"
	"time"
)

const (
	// maxFailedStarts is how many jobs may end before their wrapper has started, one after the other.
	maxFailedStarts = 3
	// failedStartsPause is how long the site gets no more jobs after that.
	failedStartsPause = 10 * time.Minute
)

// starts notices that no job starts any more, for example because the compute nodes do not see the work folder. Otherwise
// all waiting jobs of the federation would go to this site and fail within minutes.
type starts struct {
	failed int // since the last start
	last   time.Time
}

// note is called at the end of each job. A trusted system reports that end before anybody has looked into the folder.
func (s *starts) note(e evidence, cause Cause, dir string) {
	switch {
	case e.started != nil, e.trusted && hasFile(dir, StartedFile):
		s.failed = 0
	case cause == Unknown && !e.cancelled && !e.isScript: // a wrong --output is no fault of the site
		s.failed, s.last = s.failed+1, time.Now()
	}
}

// problem returns why the site must not get jobs. After a pause it may get some, to try again.
func (s *starts) problem() string {
	if s.failed < maxFailedStarts || time.Since(s.last) > failedStartsPause {
		return ""
	}
	return fmt.Sprintf("the last %d jobs at the site ended before their code started; the site's administrator "+
		"can find the cause with consort-agent doctor", s.failed)
}
