// Package slurm runs jobs in Slurm, by its commands sbatch, squeue, sacct, scancel, scontrol and sinfo. It reads their
// text output, because the JSON output differs between versions of Slurm, and has wrong exit codes in some of them.
//
//   - slurm.go: what the agent needs for each job
//   - config.go: the settings of agent.toml
//   - layout.go, partition.go: how the cluster is configured, and what jobs can use in each partition
//   - idle.go: what is free on the nodes
//   - submit.go: the options of sbatch, and the meaning of its messages
//   - scriptsubmit.go, scriptoptions.go, scriptqueue.go: job scripts, which run as under sbatch
//   - handover.go: their arrays, and their dependencies on other jobs of the agent
//   - resources.go: the ways to ask for memory, cores and GPUs
//   - advise.go: the setting with which Slurm takes a job that it has refused
//   - array.go: job arrays and the ids of their members
//   - avoid.go: nodes that jobs must not get
//   - queue.go: how the queue is read; waits.go: who waits for whom in it
//   - parse.go: the output of squeue and sacct
//   - preempt.go: jobs that fail because they are about to be preempted
//   - check.go: problems that an administrator can correct
package slurm

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

// System is a Slurm cluster. It implements batch.System.
type System struct {
	runner   program.Runner
	settings Settings
	siteEnv  []string // see Config.siteVariables
	others   others

	last    atomic.Pointer[layout] // nil until Slurm has answered
	reading singleflight.Group
}

var (
	_ batch.System         = (*System)(nil)
	_ batch.ArraySubmitter = (*System)(nil)
	_ batch.OtherLister    = (*System)(nil)
	_ batch.Steerer        = (*System)(nil)
	_ batch.Adviser        = (*System)(nil)
	_ batch.Shortener      = (*System)(nil)
	_ batch.Redirector     = (*System)(nil)
)

// New returns a System. It starts nothing; see Check.
func New(cfg Config) *System {
	return &System{
		runner:   program.Runner{Timeout: cfg.Timeout, Env: cfg.environment()},
		settings: cfg.Settings, siteEnv: cfg.siteVariables(),
	}
}

// inCluster returns the arguments of a command for the cluster of the settings.
func (s *System) inCluster(args []string) []string {
	if s.settings.Cluster == "" {
		return args
	}
	return append([]string{"--clusters=" + s.settings.Cluster}, args...)
}

func (s *System) run(ctx context.Context, c program.Command) program.Answer {
	c.Args = s.inCluster(c.Args)
	return s.runner.Run(ctx, c)
}

func (s *System) query(ctx context.Context, name string, args ...string) (string, error) {
	return s.runner.Query(ctx, name, s.inCluster(args)...)
}

// Capacity returns the partitions, the default one first. Later submits use the configuration that it has read.
func (s *System) Capacity(ctx context.Context) (batch.Capacity, error) {
	l, err := s.replace(ctx, s.last.Load())
	if err != nil {
		return batch.Capacity{}, err
	}
	var c batch.Capacity
	for _, p := range l.partitions {
		c.Partitions = append(c.Partitions, p.Partition)
	}
	return c, nil
}

// maxRefs is the greatest number of jobs in one command. It keeps the load on Slurm's database low.
const maxRefs = 500

// allStates is for sacct. Without a list of states, it does not find jobs by name that were cancelled while held.
const allStates = "BF,CA,CD,DL,F,NF,OOM,PD,PR,R,RQ,RS,RV,S,TO"

// clockMargin is how much the clocks of the agent and of Slurm's controller may differ.
const clockMargin = time.Hour

// History returns what the accounting has about jobs. If the site has switched accounting off, that is an error as if
// it did not answer, so that no job waits for it.
//
// A job can be missing for some seconds after its submit, and for longer after many submits.
func (s *System) History(ctx context.Context, refs []batch.Ref) (map[batch.Ref]batch.Record, error) {
	var withID, withoutID []batch.Ref
	for _, r := range refs {
		if r.ID != "" {
			withID = append(withID, r)
		} else {
			withoutID = append(withoutID, r)
		}
	}

	found := map[batch.Ref]batch.Record{}
	for _, group := range [][]batch.Ref{withID, withoutID} {
		for some := range slices.Chunk(group, maxRefs) {
			if err := s.history(ctx, some, found); err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}

// history adds the records of jobs to found. Either all refs have an id, or none.
func (s *System) history(ctx context.Context, refs []batch.Ref, found map[batch.Ref]batch.Record) error {
	selected := selectNames(refs)
	if refs[0].ID != "" {
		selected = []string{"--jobs=" + joinIDs(withWholeArrays(refs))}
	}
	out, err := s.query(ctx, "sacct", append(selected, "--parsable2", "--noconvert", "--duplicates",
		"--format="+historyFormat)...)
	if err != nil {
		return err
	}
	if err := checkHistory(out); err != nil {
		return err
	}
	findRecords(parseHistory(out), refs, found)
	return nil
}

// withWholeArrays replaces tasks by their arrays, because sacct finds a task that never started only in that way.
func withWholeArrays(refs []batch.Ref) (whole []batch.Ref) {
	for _, r := range refs {
		if r.IsScript {
			r.ID, _, _ = strings.Cut(r.ID, "_")
		}
		whole = append(whole, r)
	}
	return whole
}

func joinIDs(refs []batch.Ref) string {
	var ids []string
	for _, r := range refs {
		ids = append(ids, r.ID)
	}
	slices.Sort(ids)
	return strings.Join(slices.Compact(ids), ",")
}

// selectNames limits the time, because Slurm's database has no index of names.
func selectNames(refs []batch.Ref) []string {
	var names []string
	since := refs[0].Submitted
	for _, r := range refs {
		names = append(names, r.Name)
		if r.Submitted.Before(since) {
			since = r.Submitted
		}
	}
	start := "1970-01-02"
	if !since.IsZero() {
		start = since.Add(-clockMargin).UTC().Format("2006-01-02T15:04:05")
	}
	return []string{"--name=" + strings.Join(names, ","), "--starttime=" + start, "--endtime=now", "--state=" + allStates}
}

// Cancel requests the end of jobs. Slurm sends TERM to all processes of a running job, and KILL after some time, by
// default 30 seconds.
func (s *System) Cancel(ctx context.Context, refs []batch.Ref) error {
	for some := range slices.Chunk(joinTasks(s.keepRecords(ctx, refs)), maxRefs) {
		args := append([]string{"--quiet"}, some...)
		_, err := s.query(ctx, "scancel", args...)
		if err != nil && !strings.Contains(err.Error(), "Invalid job id specified") { // that job has ended
			return err
		}
	}
	return ctx.Err()
}

// Shorten reduces the wall time of waiting jobs. By default, Slurm accepts a job that is over the limit of its QoS or
// account, and lets it wait.
func (s *System) Shorten(ctx context.Context, refs []batch.Ref, wall time.Duration) error {
	for some := range slices.Chunk(refs, maxRefs) {
		_, err := s.query(ctx, "scontrol", "update", "JobId="+joinIDs(some), "TimeLimit="+minutes(wall))
		if err != nil {
			return err
		}
	}
	return nil
}

// Variables are what a code gets from Slurm's batch job.
//
// srun needs them: without SLURM_JOB_ID, it would wait in the queue for a new job. It sets further ones for each of its
// tasks, such as PMI_RANK, and the GPUs of the task. The hidden ones change how srun works: with SLURM_EXPORT_ENV=NONE,
// for example, it would clear the code's environment, also PATH. A code must work in the same way in an array and
// alone, so it does not see the array.
var Variables = batch.Variables{
	Visible: []string{
		"SLURM_*", "SLURMD_NODENAME", "SRUN_CPUS_PER_TASK",
		"CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "GPU_DEVICE_ORDINAL", "ZE_AFFINITY_MASK",
	},
	Hidden: []string{
		"SLURM_EXPORT_ENV", "SLURM_GET_USER_ENV", "SLURM_TIME_FORMAT", "SLURM_BITSTR_LEN", "SLURM_ARRAY_*",
		"SLURM_OPEN_MODE", // from the agent's own option of sbatch
		"SLURM_JWT",       // a secret that the commands may have
	},
}
