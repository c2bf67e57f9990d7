// Package htcondor runs jobs in HTCondor, by its commands condor_submit, condor_q, condor_history, condor_rm,
// condor_qedit, condor_status and condor_config_val. A job runs on one machine that shares the agent's files.
//
//   - htcondor.go: queue, history and cancels
//   - submit.go: the submit description, and the options of the policy
//   - jobs.go: what the attributes of a job mean
//   - slots.go: the machines of the pool; avoid.go: those that jobs must not get
package htcondor

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// Variables are what a code gets from HTCondor's job.
var Variables = batch.Variables{Visible: []string{
	"_CONDOR_SCRATCH_DIR", "_CONDOR_SLOT", "_CONDOR_JOB_AD", "_CONDOR_MACHINE_AD", "_CONDOR_Assigned*",
	"CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES", "GPU_DEVICE_ORDINAL",
}}

// System is an HTCondor pool, used through the schedd of this machine. It implements batch.System.
type System struct {
	runner program.Runner
	ours   string // expression that selects the agent's jobs

	mu    sync.Mutex
	known map[knownSlot]time.Time // when each was last listed
}

var _ batch.ArraySubmitter = (*System)(nil)

// New returns a System. It does not contact HTCondor; see Check.
func New() (*System, error) {
	user, err := program.User()
	if err != nil {
		return nil, err
	}
	return &System{
		runner: program.Runner{Env: program.Inherit("CONDOR_CONFIG")},
		ours:   fmt.Sprintf("Owner == %q && ConsortIndex =!= undefined", user),
		known:  map[knownSlot]time.Time{},
	}, nil
}

// Queue returns the agent's jobs. HTCondor moves a job to the history soon after its end.
func (s *System) Queue(ctx context.Context) ([]batch.Status, error) {
	jobs, err := s.jobs(ctx, "condor_q", "-constraint", s.ours)
	var list []batch.Status
	for _, j := range jobs {
		list = append(list, j.status())
	}
	return list, err
}

func (s *System) jobs(ctx context.Context, command string, args ...string) ([]job, error) {
	out, err := s.runner.Query(ctx, command, append(args, "-json", "-attributes", attributes[job]())...)
	if err != nil {
		return nil, err
	}
	return parseAds[job](command, out)
}

// maxRefs is the greatest number of jobs in one command.
const maxRefs = 500

// History returns what the history of the schedd has about jobs. It is read backwards, as far as the first submit.
func (s *System) History(ctx context.Context, refs []batch.Ref) (map[batch.Ref]batch.Record, error) {
	var entries []program.Entry
	for some := range slices.Chunk(refs, maxRefs) {
		var names []string
		for _, r := range some {
			names = append(names, strconv.Quote(r.Name))
		}
		jobs, err := s.jobs(ctx, "condor_history",
			"-constraint", fmt.Sprintf("%s && member(JobBatchName, {%s})", s.ours, strings.Join(names, ",")),
			"-since", fmt.Sprintf("%s && EnteredCurrentStatus < %d", s.ours, program.Since(some).Unix()))
		if err != nil {
			return nil, err
		}
		for _, j := range jobs {
			entries = append(entries, program.Entry{Ref: j.ref(), Record: j.record()})
		}
	}
	return program.FindRecords(entries, refs), nil
}

// alreadyGone are the messages of condor_rm for a job that has ended.
var alreadyGone = lazyregexp.New(`Job \S+ (not found|already)|find/remove all jobs in cluster`)

// Cancel removes jobs. HTCondor sends TERM to the wrapper, and later KILL to all processes.
func (s *System) Cancel(ctx context.Context, refs []batch.Ref) error {
	return s.runner.CancelByID(ctx, "condor_rm", refs, alreadyGone)
}

// Check reports whether HTCondor's commands are there and answer, and whether a machine can run jobs.
func (s *System) Check(ctx context.Context) []batch.Finding {
	list, allFound := program.CheckCommands("HTCondor",
		"condor_submit", "condor_q", "condor_history", "condor_rm", "condor_status", "condor_config_val")
	if !allFound {
		return list
	}
	list = append(list, program.CheckQueue(ctx, s, "HTCondor schedd",
		"run condor_q as the agent's user on this machine. If HTCondor needs CONDOR_CONFIG, set it for the agent, too"))
	return append(list, s.checkPool(ctx))
}
