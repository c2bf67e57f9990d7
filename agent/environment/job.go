package environment

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"consort/agent/batch"
	"consort/agent/jobfile"
	"consort/agent/policy"
	"consort/shared/failpoint"
	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/usertext"
	"consort/shared/wake"
)

//go:embed install.sh
var installScript string

const (
	maxLog  = 64 << 10 // bytes that are kept of the end of a log
	logFile = "stdout"

	// CancelTime is how long an installer may need to stop.
	CancelTime = 20 * time.Second
)

// spec describes the batch job of an installation. In a sandbox, it can write only its workshop, which shares no file.
func (r *Request) spec(in *Installation) batch.Spec {
	s, dir := r.Job, r.jobDir(in.Name)
	s.Name, s.Job, s.Epoch, s.OwnBatchJob = ids.BatchName(in.Job, 1), in.Job, 1, true
	s.Dir, s.WorkDir, s.TmpDir = filepath.Join(dir, "meta"), filepath.Join(dir, "work"), filepath.Join(dir, "tmp")
	s.Owner = "the packages of " + r.Code
	s.Wrapper = filepath.Join(s.Dir, batch.WrapperFile)
	s.CacheDir, s.DataFolders = r.dir(in.workshop()), append(slices.Clone(s.DataFolders), r.Dir)
	if !in.installsConda() {
		s.DataFolders = append(s.DataFolders, r.dir(in.Base))
	}
	return s
}

// begin fetches the packages that no layer has, and installs them.
func (s *Store) begin(ctx context.Context, r *Request, in *Installation) error {
	if in.Base != "" && len(in.New) == 0 {
		return nil
	}
	if err := r.placeFiles(ctx, in); err != nil || r.Environment.IsImage() {
		return err
	}
	in.Job = ids.NewJob(time.Now())
	if err := s.writeWrapper(r, in); err != nil {
		return err
	}
	if command, err := s.commandHere(r, in); err != nil {
		return err
	} else if command != nil {
		return r.runHere(ctx, in, command)
	}
	if err := r.save(in); err != nil {
		return err
	}
	return s.follow(ctx, r, in, true)
}

// resume waits for the batch job that another attempt or an earlier process has submitted.
func (s *Store) resume(ctx context.Context, r *Request, in *Installation) error {
	if !ids.ValidJob(in.Job) {
		return &Failure{Problem: "the installation has no batch job", mayPass: true}
	}
	return s.follow(ctx, r, in, false)
}

func (s *Store) writeWrapper(r *Request, in *Installation) error {
	spec, dir, e := r.spec(in), r.dir(in.workshop()), r.Environment
	for _, folder := range []string{r.jobDir(in.Name), spec.Dir, spec.WorkDir, spec.TmpDir} {
		if err := os.Mkdir(folder, 0o700); err != nil {
			return err
		}
	}
	log := filepath.Join(spec.Dir, logFile)
	p := batch.Program{
		Job: spec.Job, Epoch: spec.Epoch, WorkDir: spec.WorkDir, Stdout: log, Stderr: log, IsLocal: s.IsLocal,
		Args: []string{
			"/bin/sh", "-c", "exec 2>&1\n" + installScript, "consort",
			dir, Prefix(r.dir(cmp.Or(in.Base, in.Name))), packages.Machines[e.Platform], e.Glibc,
		},
		Env:  []string{"PATH=" + policy.DefaultPath, "HOME=" + spec.WorkDir, "TMPDIR=" + spec.TmpDir, "LC_ALL=C.UTF-8"},
		Home: dir, // the wrapper syncs its files, and reports those that a file server refuses
	}
	if !s.IsLocal {
		p.RunLimit = spec.RunLimit
	}
	_, err := batch.WriteWrapper(spec.Dir, p)
	return err
}

// follow submits or finds the batch job, and waits for its end.
func (s *Store) follow(ctx context.Context, r *Request, in *Installation, isNew bool) (err error) {
	job, changed := s.watch(r.spec(in), batch.Ref{Submitted: in.Began})
	defer job.Close()
	if isNew {
		err = job.Submit(ctx, func(reason string) { r.waitsFor(installing + ": " + reason) })
		failpoint.Here("agent-after-install-submit")
	}
	if errors.Is(err, batch.ErrRejected) {
		return &Failure{Problem: err.Error()}
	}
	if !isNew || err != nil {
		if isFound, findErr := job.Find(ctx); !isFound && ctx.Err() == nil {
			return &Failure{Problem: cmp.Or(findErr, err, errors.New("the installation's batch job is gone")).Error(), mayPass: true}
		}
	}

	if isNew {
		r.Started(job.Ref().ID)
	}
	s.Logger.Info("a batch job is installing packages", "code", r.Code, "batch", job.Ref().ID, "folder", r.dir(in.Name))
	end := r.await(ctx, job, changed)
	if end.Ended {
		return r.outcome(in, end)
	}
	return context.Cause(ctx)
}

// watch follows a batch job. The channel reports changes of its verdict.
func (s *Store) watch(spec batch.Spec, ref batch.Ref) (*batch.Job, <-chan struct{}) {
	changed := make(chan struct{}, 1)
	job := s.Batch.Follow(spec, ref, func() { wake.Up(changed) })
	return job, changed
}

func (r *Request) await(ctx context.Context, job *batch.Job, changed <-chan struct{}) batch.Record {
	for {
		switch v := job.Verdict(); {
		case v.Record.Ended || ctx.Err() != nil:
			return v.Record
		case v.WaitsForRoom: // the environment may be what fills the disk
			job.Cancel()
			return batch.Record{Ended: true, Cause: batch.Exited, ExitCode: 1, Reason: "the disk or quota is full"}
		case v.State == batch.Running:
			r.works()
		case v.Reason != "":
			r.waitsFor(fmt.Sprintf("%s in a batch job, which is %s: %s", installing, v.State, v.Reason))
		default:
			r.waitsFor(installing)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// commandHere returns the command that installs on the agent's machine, or nil if a batch job must do that.
func (s *Store) commandHere(r *Request, in *Installation) ([]string, error) {
	spec := r.spec(in)
	switch {
	case !r.LoginNode || s.IsLocal:
		return nil, nil
	case spec.Sandbox != batch.Inside:
		return []string{"/bin/sh", spec.Wrapper}, nil
	case s.SandboxHere() == nil:
		s.Logger.Warn("a batch job installs packages in spite of packages.login_node, because their rule demands the " +
			"sandbox, and this machine has none without a network")
		return nil, nil
	}
	spec.CutNetwork = true
	return s.SandboxHere().Command(spec)
}

// runHere runs the wrapper on the agent's machine.
func (r *Request) runHere(ctx context.Context, in *Installation, command []string) error {
	spec := r.spec(in)
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env, cmd.SysProcAttr = []string{"PATH=" + policy.DefaultPath}, &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, CancelTime
	r.Started("")
	ran := cmd.Run()
	exit, err := batch.ReadExit(spec.Dir)
	if err != nil || ctx.Err() != nil {
		return cmp.Or[error](context.Cause(ctx), r.failure(in, cmp.Or(ran, err).Error()))
	}
	end := batch.Record{Ended: true, Cause: exit.Cause, ExitCode: exit.Code(), Signal: exit.Signal()}
	if end.Reason = exit.Problem(); end.Reason != "" {
		end.Cause = batch.Unknown
	}
	return r.outcome(in, end)
}

// outcome returns nil if the installer has succeeded, and all its files are on disk.
func (r *Request) outcome(in *Installation, end batch.Record) error {
	doubt := batch.DoubtOfFiles(r.spec(in).Dir)
	if end.Succeeded() && doubt == "" {
		return nil
	}
	f := r.failure(in, "")
	f.mayPass = end.Cause == batch.Exited && end.ExitCode == 0 ||
		slices.Contains([]batch.Cause{batch.Cancelled, batch.Preempted, batch.NodeFailed, batch.Unknown}, end.Cause)
	if log := strings.TrimSpace(f.Log); end.Cause == batch.Exited && end.ExitCode != 0 {
		f.Problem = cmp.Or(end.Reason, usertext.Shorten(strings.TrimSpace(log[strings.LastIndex(log, "\n")+1:]), 300))
		f.IsOfBuild = end.ExitCode == buildFailed && end.Reason == ""
	}
	if f.IsOfBuild {
		f.Log = lastBuild(f.Log)
	}
	f.Problem = cmp.Or(f.Problem, doubt,
		strings.TrimSpace(fmt.Sprintf("the installer has not finished (%s) %s", end.Cause, end.Reason)))
	return f
}

// failure returns a Failure with the end of the installer's log.
func (r *Request) failure(in *Installation, problem string) *Failure {
	f := &Failure{Problem: problem}
	if log, info, err := jobfile.Open(r.jobDir(in.Name), filepath.Join(r.spec(in).Dir, logFile)); err == nil {
		defer log.Close()
		text, _ := io.ReadAll(io.NewSectionReader(log, max(0, info.Size()-maxLog), maxLog)) // a part helps, too
		f.Log = strings.ToValidUTF8(string(text), "?")
	}
	return f
}
