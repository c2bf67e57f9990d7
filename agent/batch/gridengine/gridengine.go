// Package gridengine runs jobs in Grid Engine, by its commands qsub, qstat, qacct, qalter, qdel, qselect and qconf. A job
// runs on one node, without GPUs.
//
//   - gridengine.go: queue, accounting, cancels and checks
//   - submit.go: the options of qsub, and the meaning of its messages
//   - jobs.go: the output of qstat and qacct
//   - queues.go: queues, the parallel environment, and how memory is reserved
//   - limits.go: the queues whose limits are high enough for a job; avoid.go: without some nodes
package gridengine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// Variables are what a code gets from Grid Engine's job.
var Variables = batch.Variables{Visible: []string{
	"JOB_ID", "QUEUE", "NSLOTS", "NHOSTS", "PE", "PE_HOSTFILE", "SGE_TASK_ID", "SGE_BINDING", "CUDA_VISIBLE_DEVICES",
}}

// System is a Grid Engine cell. It implements batch.System.
type System struct {
	runner   program.Runner
	user     string
	parallel string
}

var (
	_ batch.ArraySubmitter = (*System)(nil)
	_ batch.IDSharer       = (*System)(nil)
)

// New returns a System. It does not contact Grid Engine; see Check. parallel is the name of the parallel environment
// for jobs with several cores; empty: smp.
func New(parallel string) (*System, error) {
	user, err := program.User()
	if err != nil {
		return nil, err
	}
	env := program.Inherit("SGE_ROOT", "SGE_CELL", "SGE_QMASTER_PORT", "SGE_EXECD_PORT")
	return &System{runner: program.Runner{Env: env}, user: user, parallel: cmp.Or(parallel, "smp")}, nil
}

// Queue returns the jobs of the agent's account. Grid Engine does not list a job after its end.
func (s *System) Queue(ctx context.Context) ([]batch.Status, error) {
	out, err := s.runner.Query(ctx, "qstat", "-xml", "-u", s.user, "-s", "prs", "-g", "d", "-r", "-f", "-ne")
	if err != nil {
		return nil, err
	}
	list, err := parseQueue(out, time.Now())
	s.explainErrors(ctx, list)
	return list, err
}

// maxExplained is for how many jobs in the error state the reason is fetched.
const maxExplained = 100

// explainErrors adds the reason to jobs in the error state. If that fails, they keep a general one.
func (s *System) explainErrors(ctx context.Context, list []batch.Status) {
	var numbers []string
	for _, st := range list {
		if st.State == batch.Stuck && len(numbers) < maxExplained && !slices.Contains(numbers, jobNumber(st.ID)) {
			numbers = append(numbers, jobNumber(st.ID))
		}
	}
	if len(numbers) == 0 {
		return
	}

	out, _ := s.runner.Query(ctx, "qstat", "-j", strings.Join(numbers, ","))
	reasons := parseErrors(out)
	for i, st := range list {
		if st.State == batch.Stuck {
			list[i].Reason = cmp.Or(reasons[jobNumber(st.ID)], st.Reason)
		}
	}
}

// noRecords is the message of qacct if it has found nothing.
var noRecords = lazyregexp.New(`job name .* not found`)

// History returns what the accounting has about jobs. By default, it has a job up to 15 seconds after its end. It never
// has one that was deleted while it waited. qacct reads the whole accounting file, so it is called once for all jobs.
func (s *System) History(ctx context.Context, refs []batch.Ref) (map[batch.Ref]batch.Record, error) {
	if len(refs) == 0 {
		return nil, nil
	}
	prefix := refs[0].Name
	for _, r := range refs {
		for !strings.HasPrefix(r.Name, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
	}

	a := s.runner.Run(ctx, program.Command{Name: "qacct", Args: []string{
		"-o", s.user, "-b", program.Since(refs).UTC().Format("200601021504"), "-j", prefix + "*",
	}})
	if a.Err != nil && !noRecords.MatchString(a.Message) {
		return nil, fmt.Errorf("%w: %w", batch.ErrUnavailable, a.Err)
	}
	return program.FindRecords(parseHistory(a.Out), refs), nil
}

// alreadyGone are the messages of qdel for a job that has ended.
var alreadyGone = lazyregexp.New(`job.* (does not exist|already in deletion)`)

// Cancel deletes jobs. Grid Engine sends KILL at once, so the wrapper writes no file exit.
func (s *System) Cancel(ctx context.Context, refs []batch.Ref) error {
	return s.runner.CancelByID(ctx, "qdel", refs, alreadyGone)
}

// Check reports whether Grid Engine's commands are there and answer, and what jobs can get.
func (s *System) Check(ctx context.Context) []batch.Finding {
	list, allFound := program.CheckCommands("Grid Engine", "qsub", "qstat", "qacct", "qdel", "qselect", "qconf")
	if !allFound {
		return list
	}
	master := program.CheckQueue(ctx, s, "Grid Engine qmaster",
		"run qstat as the agent's user on this machine. If it needs SGE_ROOT or SGE_CELL, set them for the agent, too")
	if master.Problem != "" {
		return append(list, master)
	}
	list = append(list, master, s.checkAccounting(ctx), s.checkParallel(ctx), s.checkMemory(ctx), s.checkKill(ctx))
	return append(list, program.CheckPartitions(ctx, s, "qstat -f -explain E")...)
}

func (s *System) checkAccounting(ctx context.Context) batch.Finding {
	f := batch.Finding{Subject: "Grid Engine accounting", Detail: "answers"}
	if _, err := s.History(ctx, []batch.Ref{{Name: "consort-check", Submitted: time.Now()}}); err != nil {
		f.Detail, f.Problem = "", err.Error()
		f.Fix = "make the accounting file readable on this machine. Jobs also run without it"
	}
	return f
}

var killsAll = lazyregexp.New(`(?i)ENABLE_ADDGRP_KILL=(true|1)`)

// checkKill reports whether qdel reaches the code, which is not in the process group of the wrapper.
func (s *System) checkKill(ctx context.Context) batch.Finding {
	f := batch.Finding{Subject: "end of jobs"}
	out, err := s.runner.Query(ctx, "qconf", "-sconf")
	switch {
	case err != nil:
		f.Problem, f.Fix = err.Error(), "run qconf -sconf as the agent's user"
	case killsAll.MatchString(out):
		f.Detail = "qdel kills all processes of a job"
	default:
		f.Problem = "a code may continue to run after qdel"
		f.Fix = "run qconf -mconf, and add ENABLE_ADDGRP_KILL=true to execd_params"
	}
	return f
}
