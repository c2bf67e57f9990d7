package htcondor

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
)

// Submit submits a job.
func (s *System) Submit(ctx context.Context, spec batch.Spec) batch.Result {
	ids, err := s.SubmitArray(ctx, spec, 1)
	if err != nil {
		return batch.Result{Err: err}
	}
	return batch.Result{ID: ids[0]}
}

const indexVariable = "CONSORT_ARRAY_INDEX"

// IndexVariable returns the variable that has the index of a member.
func (*System) IndexVariable() string { return indexVariable }

var (
	idLine = lazyregexp.New(`(?m)^([0-9]+)\.0 - [0-9]+\.[0-9]+\s*$`) // the first and the last job

	// noAnswer are messages after which HTCondor may have the job. If the schedd refuses a commit, a reason follows.
	noAnswer = lazyregexp.New(`(?i)connect|timed? ?out|CEDAR|find address|Failed to commit[^;]*$|` +
		`Failed (to set|to queue|submission)`)
	// notNow are messages for a job that HTCondor may take later.
	notNow = lazyregexp.New(`(?i)MAX_JOBS_|Failed to create (cluster|proc)|authenticat|disabled`)
)

// SubmitArray submits a cluster of jobs. One of the size 1 is a single job.
func (s *System) SubmitArray(ctx context.Context, spec batch.Spec, size int) ([]string, error) {
	if err := checkSpec(spec); err != nil {
		return nil, program.Reject(err)
	}
	if err := s.checkFit(ctx, spec); err != nil {
		return nil, err
	}

	if err := s.checkOthersFit(ctx, spec); err != nil {
		return nil, err
	}

	// With -disable, condor_submit opens none of the job's files. A code could have put links in their place.
	a := s.runner.Run(ctx, program.Command{
		Name: "condor_submit", Args: []string{"-terse", "-disable", "-"}, IsSubmit: true,
		Stdin: strings.NewReader(description(spec, size)),
	})
	cluster := idLine.FindStringSubmatch(a.Out)
	if cluster == nil {
		return nil, a.SubmitError(noAnswer, notNow)
	}
	ids := make([]string, size)
	for i := range ids {
		ids[i] = fmt.Sprintf("%s.%d", cluster[1], i)
	}
	return ids, nil
}

// special are the characters that begin a macro, or end or continue a line, in a submit description.
const special = "$\\\n\r\x00"

func checkSpec(spec batch.Spec) error {
	script, err := program.OpenWrapper(spec, CheckPlacement)
	if err != nil {
		return err
	}
	defer script.Close()

	switch {
	case spec.Resources.Nodes > 1:
		return fmt.Errorf("it needs %d nodes, but HTCondor jobs can use only one", spec.Resources.Nodes)
	case strings.ContainsAny(spec.Dir+spec.Wrapper, special):
		return fmt.Errorf("HTCondor cannot use the directory %q, because it contains one of the characters %q", spec.Dir, special)
	}
	return nil
}

// withoutFolder is the expression for a job that cannot open its log file at a second start, or for an hour.
// A schedd that crashes can forget the first start, after which the agent has removed the folder.
const withoutFolder = "JobStatus == 5 && HoldReasonCode =?= 7 && " +
	"(NumShadowStarts > 1 || time() - EnteredCurrentStatus > 3600)"

// notInOwner are the characters that are replaced in the name of an owner.
var notInOwner = lazyregexp.New(`[^\pL\pN@._:/ -]`)

// description returns the submit description. The last of two equal commands counts, so the policy's come
// before those that it must not replace.
func description(spec batch.Spec, size int) string {
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if spec.Notice > 0 { // the time from TERM to KILL; HTCondor takes what exceeds the machine's from the retirement time
		add("job_max_vacate_time = max({%.0f, TARGET.MachineMaxVacateTime ?: 0})", spec.Notice.Seconds())
		add("want_graceful_removal = true")
	}
	lines = append(lines, spec.Placement.Options...)
	if spec.Placement.Account != "" {
		add("accounting_group = %s", spec.Placement.Account)
	}

	add("universe = vanilla\nshould_transfer_files = no\ntransfer_executable = false\nnotification = never")
	add("executable = /bin/sh\narguments = \"'%s'\"", strings.NewReplacer(`'`, `''`, `"`, `""`).Replace(spec.Wrapper))
	// The agent removes the job's folder when the code has ended, also while the schedd is down. Without its initial
	// directory, the schedd could not connect to the job again, and would hold it for ever.
	add("initialdir = /\nerror = %s", filepath.Join(spec.Dir, batch.LogFile))
	add("batch_name = %s\n+ConsortOwner = \"%s\"", spec.Name, notInOwner.ReplaceAllString(spec.Owner, "_"))
	// The members of an array have indexes from 1. A single job has the index 0.
	add("index = $(Process) + %d\n+ConsortIndex = $INT(index)", min(1, size-1))
	add(`environment = "%s=$(Cluster).$(Process) %s=$INT(index)"`, batch.IDVariable, indexVariable)

	r := spec.Resources
	add("request_cpus = %d", r.TotalCores())
	if r.MemoryBytes > 0 {
		add("request_memory = %dM", mebibytes(r.MemoryBytes))
	}
	if r.GPUs > 0 {
		add("request_gpus = %d", r.TotalGPUs())
	}

	add("+%s = %s", avoidAttribute, avoidPattern(spec.Avoid))
	add("requirements = NumJobStarts == 0 && %s && %s\nperiodic_remove = %s || %s",
		notAvoided("MY."+avoidAttribute), requirements(spec.Placement), interrupted, withoutFolder)
	if spec.WallTime > 0 {
		add("periodic_hold = JobStatus == 2 && time() - JobCurrentStartDate - CumulativeSuspensionTime > %.0f",
			math.Ceil(spec.WallTime.Seconds()))
	}
	add("queue %d\n", size)
	return strings.Join(lines, "\n")
}

// requirements returns the expression that the machines of a placement must meet.
func requirements(p batch.Placement) string {
	all := []string{"true"}
	for _, o := range p.Options {
		if m := optionPattern.FindStringSubmatch(o); m != nil && m[1] == "requirements" {
			all = append(all, "("+m[2]+")")
		}
	}
	return strings.Join(all, " && ")
}

// option returns the value of a submit command in the options of a placement, or "". The last one counts.
func option(p batch.Placement, name string) (value string) {
	for _, o := range p.Options {
		if m := optionPattern.FindStringSubmatch(o); m != nil && m[1] == name {
			value = strings.TrimSpace(m[2])
		}
	}
	return value
}

var (
	optionPattern = lazyregexp.New(`^(\+?[A-Za-z]\w*) *= *(\S.*)$`)

	// allowed are the submit commands that the policy can set.
	allowed = []string{
		"accounting_group_user", "concurrency_limits", "job_max_vacate_time", "nice_user", "priority", "rank",
		"request_disk", "require_gpus", "requirements",
	}
	// reserved are the attributes that the agent sets or depends on.
	reserved = lazyregexp.New(`(?i)^\+(Consort.*|Periodic.*|OnExit.*|Request(Cpus|Memory|Gpus)|Requirements|` +
		`Job(BatchName|Status|Universe)|NumJobStarts|LeaveJobInQueue|Owner|Cmd|Args|Arguments|Env|Environment|Iwd)$`)
)

// CheckPlacement returns an error if HTCondor does not support what a rule of the policy sets.
func CheckPlacement(p batch.Placement) error {
	if p.Partition != "" || p.QOS != "" {
		return errors.New(`HTCondor has no partitions and no QoS; select machines by options = ["requirements = ..."]`)
	}
	if strings.ContainsAny(p.Account, special) {
		return fmt.Errorf("the account %q is not the name of an accounting group", p.Account)
	}
	for _, o := range p.Options {
		m := optionPattern.FindStringSubmatch(o)
		switch {
		case m == nil || strings.ContainsAny(o, special):
			return fmt.Errorf(`the option %q must have the form "name = value", in one line, without $ and \`, o)
		case reserved.MatchString(m[1]):
			return fmt.Errorf("the option %s cannot be used, because the agent sets it or depends on it", m[1])
		case o[0] != '+' && !slices.Contains(allowed, m[1]):
			return fmt.Errorf("the option %s cannot be used; supported: +Attribute, %s", m[1], strings.Join(allowed, ", "))
		}
	}
	return nil
}
