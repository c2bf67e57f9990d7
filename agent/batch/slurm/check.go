package slurm

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// Check reports whether Slurm's commands are there and answer, how it is configured, which partitions start no
// jobs, and which variables the agent does not use.
func (s *System) Check(ctx context.Context) []batch.Finding {
	list, allFound := program.CheckCommands("Slurm", "sbatch", "squeue", "sacct", "scancel", "scontrol", "sinfo")
	if !allFound {
		return list
	}
	for i := range list {
		s.addVersion(ctx, &list[i])
	}

	queue := program.CheckQueue(ctx, s, "Slurm controller",
		"run squeue as the agent's user on this machine. If it needs a variable such as SLURM_CONF or SLURM_CONF_SERVER, "+
			"add that to the table [batch.environment] of agent.toml. If batch.cluster is set, check the name")
	list = append(list, queue, s.checkAccounting(ctx))

	partitions := program.CheckPartitions(ctx, s, "sinfo --list-reasons")
	l := s.last.Load()
	if l == nil {
		return slices.Concat(list, partitions, s.settings.unusedVariables(""))
	}
	l.excuseForbidden(partitions)
	return slices.Concat(list, []batch.Finding{l.describe(s.settings)}, partitions,
		s.settings.unusedVariables(l.global["ClusterName"]))
}

// excuseForbidden changes the findings of partitions that are for others. They are no fault of the site.
func (l *layout) excuseForbidden(findings []batch.Finding) {
	for _, p := range l.partitions[1:] {
		i := slices.IndexFunc(findings, func(f batch.Finding) bool { return f.Subject == "partition "+p.Name })
		if p.isForbidden && i >= 0 {
			findings[i] = batch.Finding{Subject: findings[i].Subject, Detail: p.Unavailable}
		}
	}
}

// describe reports how the cluster selects nodes, and how the agent therefore asks for resources.
func (l *layout) describe(s Settings) batch.Finding {
	example := batch.Spec{Resources: siteapi.Resources{Cores: 2, GPUs: 1, MemoryBytes: 1 << 30}}
	found := "cluster " + l.global["ClusterName"] + ", " + l.global["SelectType"]
	if l.unread != nil {
		found = fmt.Sprintf("cannot be read (%v)", l.unread)
	}
	return batch.Finding{
		Subject: "Slurm configuration",
		Detail: found + "; a job of 2 cores, 1 GiB and 1 GPU asks for " +
			strings.Join(l.request(example, s).options, " "),
	}
}

// addVersion adds the version of a command to its finding.
func (s *System) addVersion(ctx context.Context, f *batch.Finding) {
	a := s.runner.Run(ctx, program.Command{Name: f.Subject, Args: []string{"--version"}})
	if a.Err != nil {
		f.Problem, f.Fix = a.Err.Error(), "run "+f.Detail+" --version as the agent's user, and correct what it reports"
		return
	}
	f.Detail += ", " + cmp.Or(versionLine.FindString(a.Out), program.OneLine(f.Subject, a.Out))
}

// versionLine finds the version among the lines of a site's script.
var versionLine = lazyregexp.New(`(?m)^slurm\S* \d\S*`)

const accountingOff = "accounting storage is disabled"

func isDisabled(err error) bool { return err != nil && strings.Contains(err.Error(), accountingOff) }

func (s *System) checkAccounting(ctx context.Context) batch.Finding {
	f := batch.Finding{Subject: "Slurm accounting"}
	_, err := s.History(ctx, []batch.Ref{{ID: "1"}})
	switch {
	case isDisabled(err):
		f.Detail = "is switched off. Jobs run, but the agent cannot find out their peak memory, or why Slurm " +
			"ended an older job"
	case err != nil:
		f.Problem = err.Error()
		f.Fix = "check that slurmdbd is running. Jobs also run without it"
	default:
		f.Detail = "answers"
	}
	return f
}
