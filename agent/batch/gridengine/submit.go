package gridengine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// Submit submits a job.
func (s *System) Submit(ctx context.Context, spec batch.Spec) batch.Result {
	id, err := s.submit(ctx, spec, "$JOB_ID")
	return batch.Result{ID: id, Err: err}
}

// IndexVariable returns the variable that has the index of a member.
func (*System) IndexVariable() string { return "SGE_TASK_ID" }

// ArraysShareID implements batch.IDSharer: JOB_ID is the id of the whole array.
func (*System) ArraysShareID() {}

// SubmitArray submits an array job.
func (s *System) SubmitArray(ctx context.Context, spec batch.Spec, size int) ([]string, error) {
	number, err := s.submit(ctx, spec, "$JOB_ID.$SGE_TASK_ID", "-t", fmt.Sprintf("1-%d", size))
	if err != nil {
		return nil, err
	}
	ids := make([]string, size)
	for i := range ids {
		ids[i] = fmt.Sprintf("%s.%d", number, i+1)
	}
	return ids, nil
}

// settings fetches what a submit must know about the cell, at most once.
type settings struct {
	resources func() (string, error) // output of qconf -sc
	queues    func() (string, error) // output of listQueues
	parallel  func() ([]string, error)
}

func (s *System) newSettings(ctx context.Context) settings {
	return settings{
		resources: sync.OnceValues(func() (string, error) { return s.runner.Query(ctx, "qconf", "-sc") }),
		queues:    sync.OnceValues(func() (string, error) { return s.listQueues(ctx) }),
		parallel:  sync.OnceValues(func() ([]string, error) { return s.parallelInstances(ctx) }),
	}
}

var (
	idLine = lazyregexp.New(`(?m)^([0-9]+)(\.[0-9]+-[0-9]+:1)?\s*$`) // "17", or "17.1-5:1" for an array

	// noAnswer are messages after which Grid Engine may have the job.
	noAnswer = lazyregexp.New(`(?i)commlib|unable to (send|contact)|failed receiving|gdi|time ?out`)
	// notNow are messages for a job that Grid Engine may take later.
	notNow = lazyregexp.New(`(?i)jobs are allowed|try again|shutdown|going down`)
)

// submit returns the number of the new job. id is the text from which the job's shell makes its id.
func (s *System) submit(ctx context.Context, spec batch.Spec, id string, more ...string) (string, error) {
	script, err := program.OpenWrapper(spec, CheckPlacement)
	if err != nil {
		return "", err
	}
	defer script.Close()
	cell := s.newSettings(ctx)
	requests, err := s.requests(spec, cell)
	if err != nil {
		return "", err
	}
	if spec.Placement.Partition, err = s.queuesOf(ctx, spec, cell); err != nil {
		return "", err
	}

	header := fmt.Sprintf("#!/bin/sh\nexport %s=%s\n", batch.IDVariable, id)
	a := s.runner.Run(ctx, program.Command{
		Name: "qsub", Args: slices.Concat(options(spec), requests, more), IsSubmit: true,
		Stdin: io.MultiReader(strings.NewReader(header), script),
	})
	lines := idLine.FindAllStringSubmatch(a.Out, -1) // a site's script may print other lines first
	if len(lines) == 0 {
		return "", a.SubmitError(noAnswer, notNow)
	}
	return lines[len(lines)-1][1], nil
}

// notInOwner are the characters that are replaced in the name of an owner.
var notInOwner = lazyregexp.New(`[^\w@.-]`)

// options returns the options of qsub, except those for resources. A job with checkpoints has no -notify: before a
// suspension, which loses nothing, that would send USR1 to all of its processes, and so end its workers.
func options(spec batch.Spec) []string {
	p := spec.Placement
	args := strings.Fields(strings.Join(p.Options, " "))
	if p.Partition != "" {
		args = append(args, "-q", p.Partition)
	}
	if p.Account != "" {
		args = append(args, "-P", p.Account)
	}
	if spec.Owner != "" {
		args = append(args, "-ac", "owner="+notInOwner.ReplaceAllString(spec.Owner, "_"))
	}
	return append(args, "-terse", "-N", spec.Name, "-wd", spec.Dir, "-j", "y", "-o", batch.LogFile,
		"-S", "/usr/bin/env", // /bin/sh would start as a login shell, and read the profile of the account
		"-C", "", // qsub would read options from any line that starts with #$, also inside a user's parameter
		"-w", "e", // refuse a job that no queue could run
		"-r", "n", "-b", "n", "-m", "n")
}

// requests returns the options of qsub for cores, memory and time.
func (s *System) requests(spec batch.Spec, cell settings) (args []string, err error) {
	r := spec.Resources
	if r.Nodes > 1 || r.GPUs > 0 {
		return nil, program.Reject(errors.New("with Grid Engine, jobs can use only one node and no GPUs"))
	}
	if spec.WallTime > 0 {
		args = append(args, "-l", fmt.Sprintf("h_rt=%.0f", math.Ceil(spec.WallTime.Seconds())))
	}

	if r.TotalCores() > 1 {
		instances, err := cell.parallel()
		if err != nil {
			return nil, fmt.Errorf("%w: %w", batch.ErrBusy, err)
		}
		if len(instances) == 0 {
			return nil, program.Reject(fmt.Errorf("the parallel environment %s does not exist or cannot give a "+
				"job %d cores on one node",
				s.parallel, r.TotalCores()))
		}
		args = append(args, "-pe", s.parallel, strconv.Itoa(r.TotalCores()))
	}

	if r.MemoryBytes == 0 {
		return args, nil
	}
	resources, err := cell.resources()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}
	for _, m := range parseMemory(resources) {
		mebibytes := float64(r.MemoryBytes) / (1 << 20)
		if m.isPerSlot {
			mebibytes /= float64(r.TotalCores())
		}
		args = append(args, "-l", fmt.Sprintf("%s=%.0fM", m.name, math.Ceil(mebibytes)))
	}
	return args, nil
}

// allowed are the options of qsub that the policy can set.
var allowed = []string{"-A", "-R", "-ac", "-ar", "-binding", "-js", "-l", "-p"}

// CheckPlacement returns an error if Grid Engine does not support what a rule of the policy sets.
func CheckPlacement(p batch.Placement) error {
	if p.QOS != "" {
		return errors.New("there is no QoS in Grid Engine; use partition for a queue, and account for a project")
	}
	for _, o := range p.Options {
		words := strings.Fields(o)
		if len(words) != 2 || !slices.Contains(allowed, words[0]) {
			return fmt.Errorf(`the option %q must have the form "-name value"; supported: %s`, o, strings.Join(allowed, ", "))
		}
		for request := range strings.SplitSeq(words[1], ",") {
			name, _, _ := strings.Cut(request, "=")
			if words[0] == "-l" && (name == "h_rt" || name == "s_rt" || slices.Contains(memoryNames, name)) {
				return fmt.Errorf("the resource %s cannot be used, because the agent requests time and memory itself", name)
			}
		}
	}
	return nil
}
