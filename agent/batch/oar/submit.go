package oar

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// Submit submits a job.
func (s *System) Submit(ctx context.Context, spec batch.Spec) batch.Result {
	ids, err := s.SubmitArray(ctx, spec, 1) // for OAR, a single job is an array of one
	if err != nil {
		return batch.Result{Err: err}
	}
	return batch.Result{ID: ids[0]}
}

// IndexVariable implements batch.ArraySubmitter.
func (s *System) IndexVariable() string { return "OAR_ARRAY_INDEX" }

// SubmitArray submits an array job. Each member has an ordinary job id.
func (s *System) SubmitArray(ctx context.Context, spec batch.Spec, size int) ([]string, error) {
	script, err := program.OpenWrapper(spec, CheckPlacement)
	if err != nil {
		return nil, err
	}
	script.Close() // only the node reads it
	if err := program.CheckPlainPaths(spec); err != nil {
		return nil, err
	}

	if s.nodes.Load() == nil {
		if _, err := s.Capacity(ctx); err != nil {
			return nil, fmt.Errorf("%w: %w", batch.ErrBusy, err)
		}
	}
	warning := addWarning(&spec)
	wanted, err := request(spec, *s.nodes.Load())
	if err != nil {
		return nil, err
	}

	args := append([]string{
		"--name=" + spec.Name, "--resource=" + wanted, "--array=" + strconv.Itoa(size),
		"--directory=" + spec.Dir, "--stdout=" + batch.LogFile, "--stderr=" + batch.LogFile,
	}, slices.Concat(warning, spec.Placement.Options, avoidOption(spec))...)
	if account := spec.Placement.Account; account != "" {
		args = append(args, "--project="+account)
	}
	args = append(args, "exec env CONSORT_BATCH_ID=$OAR_JOB_ID /bin/sh "+spec.Wrapper)
	return submittedIDs(s.runner.Run(ctx, program.Command{Name: "oarsub", Args: args, IsSubmit: true}), size)
}

var bestEffort = lazyregexp.New(`^--(type|queue)=\s*besteffort\b`)

// addWarning returns the options with which OAR sends USR2 to a best-effort job, and waits before it kills the job. OAR
// also sends it that long before the end of the wall time. So that grows, unless the Tracker has had to shorten it.
func addWarning(spec *batch.Spec) []string {
	if spec.Notice == 0 || !slices.ContainsFunc(spec.Placement.Options, bestEffort.MatchString) {
		return nil
	}
	wait := spec.Notice
	if spec.WallTime > spec.RunLimit {
		spec.WallTime += wait
	} else if spec.WallTime > 0 {
		wait = min(wait, spec.WallTime/2)
	}
	return []string{fmt.Sprintf("--checkpoint=%.0f", wait.Seconds()), fmt.Sprintf("--signal=%d", syscall.SIGUSR2)}
}

// AvoidsNodes implements batch.Avoider. OAR cannot change a job in its queue.
func (*System) AvoidsNodes() {}

// avoidOption returns the option for the nodes that a job avoids, if there are any. The last --property counts, so it
// repeats that of the policy.
func avoidOption(spec batch.Spec) []string {
	if len(spec.Avoid) == 0 {
		return nil
	}
	var terms []string
	for _, o := range spec.Placement.Options {
		if own, found := strings.CutPrefix(o, "--property="); found {
			terms = []string{"(" + own + ")"}
		}
	}
	for _, node := range spec.Avoid {
		terms = append(terms, fmt.Sprintf("network_address <> '%s' AND network_address NOT LIKE '%[1]s.%%'", node))
	}
	return []string{"--property=" + strings.Join(terms, " AND ")}
}

// request returns the value of the option --resource. OAR reserves cores, but no memory. So a job gets as many cores
// as its memory belongs to, or whole nodes if their memory is not known.
func request(spec batch.Spec, has batch.Partition) (string, error) {
	r := spec.Resources
	switch {
	case has.Unavailable != "":
		return "", fmt.Errorf("%w: %s", batch.ErrBusy, has.Unavailable)
	case r.GPUs > 0:
		return "", program.Reject(errors.New("the agent cannot reserve GPUs in OAR"))
	}

	cores := int64(max(1, r.NodeCores()))
	if perCore := has.NodeMemory / int64(has.NodeCores); perCore > 0 {
		cores = max(cores, (r.MemoryBytes-1)/perCore+1)
	} else if r.MemoryBytes > 0 {
		cores = max(cores, int64(has.NodeCores))
	}

	text := fmt.Sprintf("/nodes=%d/resource_id=%d", max(1, r.Nodes), cores)
	if spec.WallTime > 0 {
		text += ",walltime=" + program.Clock(spec.WallTime)
	}
	return text, nil
}

var (
	idLine = lazyregexp.New(`(?m)^OAR_JOB_ID=([1-9][0-9]{0,9})$`) // a refused job has a negative one

	// noAnswer are messages after which OAR may have the job.
	noAnswer = lazyregexp.New(`(?i)DBD::|connect|timed out`)
	// notNow are messages for a job that OAR may take later. Each site writes its own admission rules.
	notNow = lazyregexp.New(`(?i)more than \d+ .*jobs|too many .*jobs|maintenance|try again`)
)

// submittedIDs returns the ids that oarsub printed. They count even if it failed, because it could not reach the server
// afterwards: the jobs are in the database, and start later.
func submittedIDs(a program.Answer, size int) (ids []string, err error) {
	for _, m := range idLine.FindAllStringSubmatch(a.Out, -1) {
		ids = append(ids, m[1])
	}
	switch len(ids) {
	case size:
		return ids, nil
	case 0:
		return nil, a.SubmitError(noAnswer, notNow)
	}
	return nil, fmt.Errorf("%w: oarsub printed %d ids for %d jobs", batch.ErrAmbiguous, len(ids), size)
}

var (
	optionPattern  = lazyregexp.New(`^--(queue|property|type)=[^\x00\n]+$`)
	projectPattern = lazyregexp.New(`^[\w.-]*$`)

	// wrongType are types of jobs that run again, do not run the wrapper on their nodes, or share their cores.
	wrongType = lazyregexp.New(`^--type=\s*(idempotent|deploy|cosystem|noop|container|timesharing|desktop_)`)
)

// CheckPlacement returns an error if OAR cannot run jobs with a placement.
func CheckPlacement(p batch.Placement) error {
	switch {
	case p.Partition != "":
		return fmt.Errorf(`OAR has no partitions; to select a queue, write options = ["--queue=%s"]`, p.Partition)
	case p.QOS != "":
		return errors.New("OAR has no QoS")
	case !projectPattern.MatchString(p.Account):
		return fmt.Errorf("the account %q is not the name of a project in OAR", p.Account)
	}
	for _, o := range p.Options {
		if !optionPattern.MatchString(o) {
			return fmt.Errorf("the option %q of oarsub cannot be used; supported: --queue=, --property=, --type=", o)
		}
		if wrongType.MatchString(o) {
			return fmt.Errorf("the agent cannot run jobs of the OAR job type %s", strings.TrimPrefix(o, "--type="))
		}
	}
	return nil
}
