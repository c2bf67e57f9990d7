package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"golang.org/x/sync/errgroup"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/receive"
	"consort/cmd/consort/cli/streams"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// follow says what a job waits for, and copies its logs until it has ended or is HELD.
func (r *scriptRun) follow(ctx context.Context, job *userapi.Job, origin *receive.Origin) error {
	file := origin.Stream
	if r.python != nil {
		return r.checkEnded(ctx, job)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.logEnd = new(logEnd)
	var logs errgroup.Group
	var hasEnded atomic.Bool
	hasLogs := false
	startLogs := func(id string) {
		hasLogs = true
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
				f.mayFillGap = nil // the result fills it, and a job that prints without end would never show anything
				f.onGap = func() { r.noteGap(origin, !hasEnded.Load()) }
				f.onRestart = file.Rewind
			} else if stream == "stdout" && r.isData(to) {
				r.watchPipe(&f, job)
			}
			if stream == "stderr" && isTerminal(to) && origin.InPlace == "" {
				out, closeOut = withOwnPaths(out, closeOut, origin)
			}
			if !isTerminal(to) && os.SameFile(streams.Stat(to), streams.Stat(r.Err)) {
				out = io.MultiWriter(out, r.logEnd)
			}
			if stream == "stdout" && file == nil && !isTerminal(to) {
				r.printed = streams.NewDigest()
				out = io.MultiWriter(out, r.printed)
			}
			out = io.MultiWriter(out, &r.logTail)
			logs.Go(func() error {
				err := errors.Join(r.copyLog(ctx, r.c, id, stream, f, out), closeOut())
				if _, isLocal := errors.AsType[*fs.PathError](err); isLocal {
					cancel(err)
				}
				return err
			})
		}
	}

	sayDirectory := sync.OnceFunc(func() {
		if r.account.AsWritten {
			running, _ := r.c.Job(ctx, job.ID) // the wait reports an error
			r.sayDirectory(running)
		}
	})
	waiting := &waitProgress{app: r.App, rewrites: canRewrite(r.Err), isPassing: true}
	begun := time.Now()
	site := ""
	doc, err := r.c.Wait(ctx, job.Ref(), userapi.WaitOptions{Every: 2 * time.Second, Update: func(doc *uws.Job) {
		info := cmp.Or(doc.Info, new(uws.JobInfo))
		switch {
		case doc.Phase != uws.Queued && info.Site != "":
			waiting.end()
			if info.Site != site {
				r.notify("Job %s runs at %s, with %s.", job.ID, safeLine(info.Site), r.grantText(job))
			}
			site = info.Site
			sayDirectory()
			if !hasLogs && !doc.Phase.Final() {
				startLogs(job.ID)
			}
		case doc.Phase == uws.Queued && time.Since(begun) > time.Second:
			line := safeLine(fmt.Sprintf("Job %s waits: %s", job.ID, cmp.Or(info.Reason, "it is queued")))
			waiting.rewrites = waiting.rewrites && site == ""                            // the log has the terminal now
			if waiting.rewrites || withoutDigits(line) != withoutDigits(waiting.shown) { // a reason can have a progress
				waiting.put(line, false)
			}
		}
	}})
	waiting.end()
	if hasEnded.Store(true); err != nil || !doc.Phase.Final() || doc.Phase == uws.Archived {
		err = cmp.Or(context.Cause(ctx), err)
		cancel(nil)
		_ = logs.Wait() // they have been stopped
		return err
	}
	if hasLogs {
		return logs.Wait()
	}

	id, err := r.jobWithLogs(ctx, job.ID)
	if id != "" {
		startLogs(id)
		return logs.Wait()
	}
	if err == nil && r.isData(r.Out) {
		r.pipeFault = &advice{
			errors.New("the standard output is missing, because the job whose results were reused has been deleted or archived"),
			"Repeat the command without --reuse.",
		}
	}
	return err
}

// jobWithLogs returns the id of a job that has ended, or that of the job whose results it has reused. It returns "" if
// the logs of that job are gone.
func (r *scriptRun) jobWithLogs(ctx context.Context, id string) (string, error) {
	job, err := r.c.Job(ctx, id)
	for err == nil && job.ReusedFrom != "" {
		job, err = history.JobThatRan(ctx, r.c, job)
	}
	if err != nil || job.Phase == string(uws.Archived) {
		return "", err
	}
	return job.ID, nil
}

// watchPipe sets pipeFault if the log differs from the job's output. A pipe cannot be completed or rewound.
func (r *scriptRun) watchPipe(f *logFlags, job *userapi.Job) {
	fail := func(why string) {
		r.pipeFault = &advice{errors.New(why), "Write the output into a file of the project: consort run sh -c 'COMMAND >FILE'"}
	}
	f.onGap = func() { fail("a part of the job's standard output is missing, because the log was too long") }
	f.onRestart = func() error {
		if job.MaxParts == 0 && r.printed.Size > 0 {
			fail("the job was started again, so standard output also has what its first attempt printed")
		}
		return nil
	}
}

// withOwnPaths makes a traceback name the user's files.
func withOwnPaths(out io.Writer, closeOut func() error, origin *receive.Origin) (io.Writer, func() error) {
	w := pathsOfJob(origin).Writer(out)
	return w, func() error { return errors.Join(w.Close(), closeOut()) }
}

func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}
