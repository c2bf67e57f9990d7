// Package pbs runs jobs in OpenPBS and PBS Professional, by their commands qsub, qstat, qselect, qdel and pbsnodes. It
// reads their text output, because some versions print JSON that is not valid.
//
// No test runs a real PBS. Submit, list and cancel are tested with Slurm's PBS commands, and the rest with samples.
//
//   - pbs.go: what the agent needs for each job
//   - submit.go: the options of qsub, and the meaning of its messages
//   - parse.go: jobs in the output of qstat
//   - capacity.go: queues and nodes
//   - limits.go: what one job may request, and jobs that are over a limit by themselves
package pbs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync/atomic"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// Variables are what a code gets from PBS. mpiexec needs them to start processes on the other nodes of the job. The
// hidden ones describe the environment of the agent.
var Variables = batch.Variables{
	Visible: []string{"PBS_*", "NCPUS", "CUDA_VISIBLE_DEVICES", "CUDA_DEVICE_ORDER", "ROCR_VISIBLE_DEVICES"},
	Hidden:  []string{"PBS_O_*"},
}

// System is a PBS server. It implements batch.System. The id of a job is its number, without the name of the server.
type System struct {
	queues atomic.Pointer[[]attributes] // of the last Capacity; nil: the server has no vnodes

	runner   program.Runner
	user     string
	isRecent atomic.Bool // the server had recentVersion or a later one at the last call of Capacity
}

var _ batch.System = (*System)(nil)

// New returns a System. It starts nothing; see Check.
func New() (*System, error) {
	me, err := program.User()
	if err != nil {
		return nil, err
	}
	env := program.Inherit("PBS_CONF_FILE", "PBS_SERVER", "PBS_DEFAULT")
	return &System{runner: program.Runner{Env: env}, user: me}, nil
}

// maxRefs is the greatest number of jobs in one command.
const maxRefs = 500

var idPattern = lazyregexp.New(`^[0-9]+$`)

// Queue returns the jobs of the agent's account. That needs two commands: the short list cuts names off, and the full
// one cannot select a user.
func (s *System) Queue(ctx context.Context) ([]batch.Status, error) {
	out, err := s.runner.Query(ctx, "qstat", "-u", s.user)
	if err != nil {
		return nil, err
	}
	if err := checkTable(out); err != nil {
		return nil, err
	}
	jobs, err := s.jobs(ctx, listedIDs(out), "-f")
	var list []batch.Status
	for _, j := range jobs {
		list = append(list, j.status())
	}
	return list, err
}

func (s *System) jobs(ctx context.Context, ids []string, options ...string) (jobs []job, err error) {
	if s.isRecent.Load() {
		options = append(options, "-E") // one request for all jobs, instead of a connection for each
	}
	for some := range slices.Chunk(ids, maxRefs) {
		out, err := s.query(ctx, "qstat", slices.Concat(options, some)...)
		if err := cmp.Or(err, checkReadable("qstat", out, "Job_Name", "job_state")); err != nil {
			return nil, err
		}
		jobs = append(jobs, parseJobs(out)...)
	}
	return jobs, nil
}

// History returns what the job history has about jobs. If the site has not switched it on, that is an error as if it
// did not answer, so that no job waits for it.
func (s *System) History(ctx context.Context, refs []batch.Ref) (map[batch.Ref]batch.Record, error) {
	var ids []string
	for _, ref := range refs {
		if idPattern.MatchString(ref.ID) { // a code can write any other text to the file started
			ids = append(ids, ref.ID)
			continue
		}
		out, err := s.runner.Query(ctx, "qselect", "-x", "-u", s.user, "-N", ref.Name)
		if err != nil {
			return nil, err
		}
		ids = append(ids, listedIDs(out)...)
	}

	jobs, err := s.jobs(ctx, ids, "-x", "-f")
	var entries []program.Entry
	for _, j := range jobs {
		entries = append(entries, program.Entry{Ref: j.status().Ref, Record: j.record()})
	}
	return program.FindRecords(entries, refs), err
}

// Cancel requests the end of jobs. PBS sends TERM, and KILL after some time, by default 10 seconds.
func (s *System) Cancel(ctx context.Context, refs []batch.Ref) error {
	return s.runner.CancelByID(ctx, "qdel", refs, gone)
}

// gone are messages about a job that has ended. The command continues with the other jobs.
var gone = lazyregexp.New(`(?i)unknown job id|job has finished|invalid for state of job`)

// unknownJob is the exit code for a job that the server does not have.
const unknownJob = 153

// query runs a command for which a job that has ended is no error.
func (s *System) query(ctx context.Context, name string, args ...string) (string, error) {
	a := s.runner.Run(ctx, program.Command{Name: name, Args: args})
	var exit *exec.ExitError
	isGone := gone.MatchString(a.Message) || errors.As(a.Err, &exit) && exit.ExitCode() == unknownJob
	if a.Err == nil || a.IsComplete && isGone && !noAnswer.MatchString(a.Message) {
		return a.Out, nil
	}
	return "", fmt.Errorf("%w: %w", batch.ErrUnavailable, a.Err)
}

// Check reports whether the commands of PBS are there and answer, and which queues start no jobs.
func (s *System) Check(ctx context.Context) []batch.Finding {
	list, allFound := program.CheckCommands("PBS", "qsub", "qstat", "qselect", "qdel", "pbsnodes")
	if !allFound {
		return list
	}
	list = append(list, program.CheckQueue(ctx, s, "PBS server",
		"run qstat as the agent's user on this machine. If PBS needs PBS_CONF_FILE, set it for the agent, too"))

	if server, err := s.server(ctx); err == nil && !isTrue(server["job_history_enable"]) {
		list = append(list, batch.Finding{
			Subject: "PBS job history",
			Detail: "is switched off. Jobs run, but the agent cannot find out their peak memory, or why PBS " +
				"ended a job",
		})
	}
	return append(list, program.CheckPartitions(ctx, s, "qstat -Q and pbsnodes -l")...)
}
