package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"golang.org/x/sync/errgroup"

	"consort/cmd/consort/cli/streams"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// follow says what a job waits for, and copies its logs until it has ended or is HELD. file is nil unless the
// standard output is an output of the job.
func (r *scriptRun) follow(ctx context.Context, job *userapi.Job, file *streams.Output) error {
	if r.python != nil {
		return r.checkEnded(ctx, job)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var logs errgroup.Group
	var hasEnded atomic.Bool
	startLogs := sync.OnceFunc(func() {
		for stream, to := range map[string]io.Writer{"stdout": r.Out, "stderr": r.Err} {
			if r.output == jsonFormat {
				to = r.Err
			}
			if r.isSbatch { // the logs are in files
				to = io.Discard
			}
			f := logFlags{follow: true, allParts: true, mayFillGap: func() bool { return !isTerminal(to) && !hasEnded.Load() }}
			out, closeOut := forLog(to)
			if stream == "stdout" && file != nil {
				out = file
				f.onGap = func() { file.HasGap = true }
				f.onRestart = file.Rewind
			}
			logs.Go(func() error {
				err := errors.Join(r.copyLog(ctx, r.c, job.ID, stream, f, out), closeOut())
				if _, isLocal := errors.AsType[*fs.PathError](err); isLocal {
					cancel(err)
				}
				return err
			})
		}
	})

	sayDirectory := sync.OnceFunc(func() {
		if r.account.AsWritten {
			running, _ := r.c.Job(ctx, job.ID) // the wait reports an error
			r.sayDirectory(running)
		}
	})
	shown, begun := "", time.Now()
	doc, err := r.c.Wait(ctx, job.Ref(), userapi.WaitOptions{Every: 2 * time.Second, Update: func(doc *uws.Job) {
		info, line := cmp.Or(doc.Info, new(uws.JobInfo)), shown
		if doc.Phase != uws.Queued && info.Site != "" {
			line = fmt.Sprintf("Job %s runs at %s, with %s.", job.ID, info.Site, r.grantText(job))
			defer startLogs()
			defer sayDirectory()
		} else if doc.Phase == uws.Queued && time.Since(begun) > time.Second {
			line = fmt.Sprintf("Job %s waits: %s", job.ID, cmp.Or(info.Reason, "it is queued"))
		}
		if withoutDigits(line) != withoutDigits(shown) { // a reason can have a progress
			shown = line
			r.notify("%s", safeLine(line))
		}
	}})
	if hasEnded.Store(true); err != nil || !doc.Phase.Final() || doc.Phase == uws.Archived {
		err = cmp.Or(context.Cause(ctx), err)
		cancel(nil)
		_ = logs.Wait() // they have been stopped
		return err
	}
	startLogs()
	return logs.Wait()
}

func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}
