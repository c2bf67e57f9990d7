package command

import (
	"context"
	"errors"
)

// MaxJobs is the greatest number of jobs that one command deletes, archives or purges. Such a command takes a few
// milliseconds, for which other commands wait.
const MaxJobs = 32

// DoForJobs changes many jobs with few commands, one after the other. build makes the command for some of the jobs. If
// a command would write too much, fewer jobs are tried. After an error, only ids[:done] are known to be changed.
func DoForJobs(ctx context.Context, log Log, ids []string, build func(ids []string) *Command) (done int, err error) {
	for size := MaxJobs; done < len(ids); {
		part := ids[done:min(done+size, len(ids))]
		_, err := Do(ctx, log, build(part))
		switch {
		case err == nil:
			done += len(part)
		case errors.Is(err, ErrTooLarge) && len(part) > 1:
			size = len(part) / 2
		default:
			return done, err
		}
	}
	return done, nil
}
