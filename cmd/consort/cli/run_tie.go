package cli

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"time"

	"consort/shared/uws"
)

// This file implements --abort-on-exit. After SIGINT, SIGTERM or an error, the command aborts its job itself. For every
// other end, such as SIGKILL or a closed terminal, a second process waits on a pipe from the command.

// envGuard makes "consort run" that second process. It has the same arguments, and so the same server and login.
const envGuard = "CONSORT_INTERNAL_GUARD"

// abortPatience is how long an ending command tries to reach the server.
const abortPatience = 30 * time.Second

// tied is what ends with the command: a job, a sweep or nothing.
type tied struct{ Job, Sweep string }

// tie is the command's side of the pipe. A nil *tie does nothing.
type tie struct {
	current tied
	guard   *exec.Cmd // nil if it could not start
	pipe    io.WriteCloser
}

func (r *scriptRun) startTie() {
	r.tie = new(tie)
	if err := r.tie.startGuard(); err != nil {
		r.insist("Warning: the job will continue if this command is killed: %v", err)
	}
}

func (t *tie) startGuard() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	guard := exec.Command(program, os.Args[1:]...)
	guard.Env = append(os.Environ(), envGuard+"=1")
	guard.SysProcAttr = detachedProcess()

	if t.pipe, err = guard.StdinPipe(); err != nil {
		return err
	}
	if err := guard.Start(); err != nil {
		return err
	}
	t.guard = guard
	return nil
}

func (t *tie) set(to tied) {
	if t == nil {
		return
	}
	t.current = to
	if t.guard != nil {
		_ = json.NewEncoder(t.pipe).Encode(to) // without the guard, endTie still aborts
	}
}

// submitContext lets a submission outlast a signal, because only its response says what must be aborted, or
// which files Python must expect.
func (r *scriptRun) submitContext(ctx context.Context) (context.Context, func()) {
	needsResponse := r.abortOnExit || r.python != nil
	if !needsResponse || ctx.Err() != nil {
		return ctx, func() {}
	}
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(abortPatience, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}

func (r *scriptRun) endTie(ctx context.Context) {
	t := r.tie
	if err := r.abortTied(ctx, t.current); err != nil {
		r.insist("Warning: %s continues, because it could not be aborted: %v", t.current.Job+t.current.Sweep, err)
	}
	if t.guard != nil {
		_ = t.guard.Process.Kill() // it may have ended
		_ = t.guard.Wait()
	}
}

// guard waits for the end of the command, and aborts what the command has named last.
func (r *scriptRun) guard(ctx context.Context) error {
	var last tied
	messages := json.NewDecoder(r.In)
	for messages.More() {
		if err := messages.Decode(&last); err != nil {
			return err
		}
	}
	return r.abortTied(ctx, last)
}

func (r *scriptRun) abortTied(ctx context.Context, what tied) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortPatience)
	defer cancel()

	switch {
	case what.Sweep != "":
		r.insist("Aborting the sweep %s.", r.asked.Sweep)
		return r.c.AbortSweep(ctx, what.Sweep)
	case what.Job == "":
		return nil
	}

	job, err := r.c.Job(ctx, what.Job)
	if err != nil || uws.Phase(job.Phase).Final() {
		return err
	}
	r.insist("Aborting job %s.", job.ID)
	return r.c.Abort(ctx, job.Ref())
}
