package slurm

import (
	"context"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

// Check reports whether Slurm's commands are there and answer, and which partitions start no jobs.
func (s *System) Check(ctx context.Context) []batch.Finding {
	list, allFound := program.CheckCommands("Slurm", "sbatch", "squeue", "sacct", "scancel", "scontrol", "sinfo")
	if !allFound {
		return list
	}
	for i := range list {
		s.addVersion(ctx, &list[i])
	}

	queue := program.CheckQueue(ctx, s, "Slurm controller",
		"run squeue as the agent's user on this machine. If Slurm needs SLURM_CONF, set it for the agent, too")
	return append(append(list, queue, s.checkAccounting(ctx)), program.CheckPartitions(ctx, s, "sinfo --list-reasons")...)
}

// addVersion adds the version of a command to its finding.
func (s *System) addVersion(ctx context.Context, f *batch.Finding) {
	a := s.runner.Run(ctx, program.Command{Name: f.Subject, Args: []string{"--version"}})
	if a.Err != nil {
		f.Problem, f.Fix = a.Err.Error(), "run "+f.Detail+" --version as the agent's user, and correct what it reports"
		return
	}
	f.Detail += ", " + strings.TrimSpace(a.Out)
}

const accountingOff = "accounting storage is disabled"

func isDisabled(err error) bool { return err != nil && strings.Contains(err.Error(), accountingOff) }

func (s *System) checkAccounting(ctx context.Context) batch.Finding {
	f := batch.Finding{Subject: "Slurm accounting"}
	_, err := s.runner.Query(ctx, "sacct", "--noheader", "--jobs=1", "--format=JobIDRaw")
	switch {
	case isDisabled(err):
		f.Detail = "is switched off. Jobs run, but their peak memory is not known, nor why Slurm ended a job long ago"
	case err != nil:
		f.Problem = err.Error()
		f.Fix = "check that slurmdbd runs. Jobs run without it, too"
	default:
		f.Detail = "answers"
	}
	return f
}
