// Package oar runs jobs in OAR 2.5, by its commands oarsub, oarstat, oardel and oarnodes.
//
//   - oar.go: what the agent needs for each job
//   - submit.go: the options of oarsub, and the meaning of its messages
//   - parse.go: the JSON output of oarstat and oarnodes
package oar

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// Variables are what a code gets from OAR. It must work in the same way in an array and alone.
var Variables = batch.Variables{Visible: []string{"OAR_*"}, Hidden: []string{"OAR_ARRAY*"}}

// System is an OAR cluster. It implements batch.System. The zero value is usable.
type System struct {
	runner program.Runner
	nodes  atomic.Pointer[batch.Partition] // the last answer of oarnodes, which is too slow to be asked for each submit
}

var (
	_ batch.System         = (*System)(nil)
	_ batch.ArraySubmitter = (*System)(nil)
)

// Capacity returns all nodes as one partition. Only administrators can list OAR's queues.
func (s *System) Capacity(ctx context.Context) (batch.Capacity, error) {
	list, err := s.resources(ctx)
	if err != nil {
		return batch.Capacity{}, err
	}
	p := partition(list)
	s.nodes.Store(&p)
	return batch.Capacity{Partitions: []batch.Partition{p}}, nil
}

func (s *System) resources(ctx context.Context) ([]resource, error) {
	out, err := s.runner.Query(ctx, "oarnodes", "--json")
	if err != nil {
		return nil, err
	}
	list, err := decode[resource]("oarnodes", out)
	if slices.ContainsFunc(list, func(r resource) bool { return r.State == "" }) {
		return nil, unreadable("oarnodes", out)
	}
	return list, err
}

// Queue returns the jobs of the agent's account that have not ended.
func (s *System) Queue(ctx context.Context) ([]batch.Status, error) {
	jobs, err := s.jobs(ctx, "--user")
	var list []batch.Status
	for _, j := range jobs {
		list = append(list, j.status())
	}
	return list, err
}

func (s *System) jobs(ctx context.Context, args ...string) ([]job, error) {
	out, err := s.runner.Query(ctx, "oarstat", append([]string{"--json"}, args...)...)
	if err != nil {
		return nil, err
	}
	return parseJobs(out)
}

// maxRefs is the greatest number of jobs in one query.
const maxRefs = 200

// History returns what OAR's database has about jobs.
func (s *System) History(ctx context.Context, refs []batch.Ref) (map[batch.Ref]batch.Record, error) {
	var all []job
	for some := range slices.Chunk(refs, maxRefs) {
		jobs, err := s.jobs(ctx, "--full", "--sql", condition(some))
		if err != nil {
			return nil, err
		}
		all = append(all, jobs...)
	}

	// OAR deletes the jobs of a dead node in the same way as an administrator does. The node's state shows which it was.
	var resources []resource
	if slices.ContainsFunc(all, job.isDeletedBySite) {
		var err error
		if resources, err = s.resources(ctx); err != nil {
			return nil, err
		}
	}
	return program.FindRecords(entries(all, resources), refs), nil
}

// idPattern matches ids. A code can write any other text to the file started.
var idPattern = lazyregexp.New(`^[0-9]{1,10}$`)

// condition selects jobs in SQL. Valid names and ids need no escapes.
func condition(refs []batch.Ref) string {
	terms, since := []string{"1 = 0"}, program.Since(refs).Unix()
	for _, r := range refs {
		switch {
		case idPattern.MatchString(r.ID):
			terms = append(terms, "job_id = "+r.ID)
		case r.ID == "" && batch.ValidName(r.Name):
			terms = append(terms, fmt.Sprintf("job_name = '%s' AND array_index = %d AND submission_time >= %d",
				r.Name, max(1, r.Index), since))
		}
	}
	return strings.Join(terms, " OR ")
}

// Cancel requests the end of jobs. OAR kills their processes without a TERM before.
func (s *System) Cancel(ctx context.Context, refs []batch.Ref) error {
	return s.runner.CancelByID(ctx, "oardel", refs, gone)
}

// gone is the message of oardel for a job that is unknown or has ended. It continues with the other jobs.
var gone = lazyregexp.New(`Cannot frag`)

// Check reports whether OAR's commands are there and answer, and whether memory can be reserved.
func (s *System) Check(ctx context.Context) []batch.Finding {
	list, allFound := program.CheckCommands("OAR", "oarsub", "oarstat", "oardel", "oarnodes")
	if !allFound {
		return list
	}
	list = append(list, program.CheckQueue(ctx, s, "OAR database",
		"run oarstat --json as the agent's user on this machine. It needs the Perl module JSON"))
	list = append(list, program.CheckPartitions(ctx, s, "oarnodes --state")...)

	if p := s.nodes.Load(); p != nil && p.Nodes > 0 && p.NodeMemory == 0 {
		list = append(list, batch.Finding{
			Subject: "memory", Problem: "OAR does not report the memory of all nodes, so each job reserves whole nodes",
			Fix: "give each resource the property memnode, with the memory of its node in MB",
		})
	}
	return list
}

// Idle implements batch.IdleReader. A job gets its memory by cores; see partition.
func (s *System) Idle(ctx context.Context) (batch.Idle, error) {
	list, err := s.resources(ctx)
	if err != nil {
		return nil, err
	}

	freeCores := map[string]int{}
	for _, r := range list {
		if r.isOperating() && r.Jobs == nil {
			freeCores[r.Node]++
		}
	}

	p := partition(list)
	var parts []siteapi.NodeKind
	for _, cores := range freeCores {
		memory := p.MemoryBytes / int64(p.Cores) * int64(cores)
		parts = append(parts, siteapi.NodeKind{Count: 1, Cores: cores, MemoryBytes: memory})
	}
	return batch.Idle{p.Name: parts}, nil
}
