package slurm

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"consort/agent/batch"
	"consort/agent/batch/program"
)

// Submit submits jobs, one after the other. A script that is not complete is refused.
func (s *System) Submit(ctx context.Context, specs []batch.Spec) []batch.Result {
	return program.SubmitEach(ctx, specs, s.submit)
}

func (s *System) submit(ctx context.Context, spec batch.Spec) (string, error) {
	return s.sbatch(ctx, spec)
}

// sbatch submits a job with further options, and returns its id.
func (s *System) sbatch(ctx context.Context, spec batch.Spec, more ...string) (string, error) {
	script, err := program.OpenWrapper(spec, func(p batch.Placement) error { return CheckOptions(p.Options) })
	if err != nil {
		return "", err
	}
	defer script.Close()

	wall, err := s.wallTime(ctx, spec)
	if err != nil {
		return "", fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}
	// srun does not use the cores per task of the job, but reads this variable, which the job inherits.
	cores := "SRUN_CPUS_PER_TASK=" + strconv.Itoa(max(1, spec.Resources.Cores))

	// When Slurm takes no jobs at the moment, sbatch says "retrying", waits, and tries again for two minutes. It would
	// block the agent for that time. The first wait is a second long, so no job is being submitted when it is stopped.
	a := s.runner.Run(ctx, program.Command{
		Name: "sbatch", Args: append(options(spec, wall), more...), Env: []string{cores}, Stdin: script,
		IsSubmit: true, StopAt: "retrying",
	})
	return submittedID(a.Out), submitError(a)
}

// options returns the options of sbatch. The last one of two equal options counts, so those of the policy come first.
func options(spec batch.Spec, wall string) []string {
	r, p := spec.Resources, spec.Placement
	args := append([]string{}, p.Options...)
	add := func(name, value string) {
		if value != "" {
			args = append(args, "--"+name+"="+value)
		}
	}
	add("partition", p.Partition)
	add("account", p.Account)
	add("qos", p.QOS)

	// With --export=NONE, Slurm would run the user's login scripts, which can take seconds.
	args = append(args, "--parsable", "--no-requeue", "--export=ALL")
	add("job-name", spec.Name)
	add("comment", comment(fmt.Sprintf("Consort job %s, attempt %d", spec.Job, spec.Epoch), spec.Owner))
	add("chdir", spec.Dir)
	add("output", strings.ReplaceAll(spec.Dir, "%", "%%")+"/"+batch.LogFile)
	add("open-mode", "append")

	add("nodes", strconv.Itoa(max(1, r.Nodes)))
	add("ntasks", strconv.Itoa(r.TotalTasks()))
	if nodes := max(1, r.Nodes); r.TotalTasks()%nodes == 0 { // otherwise, Slurm fills one node after the other
		add("ntasks-per-node", strconv.Itoa(r.TotalTasks()/nodes))
	}
	add("cpus-per-task", strconv.Itoa(max(1, r.Cores)))
	if r.MemoryBytes > 0 {
		add("mem", strconv.FormatInt((r.MemoryBytes+1<<20-1)>>20, 10)+"M")
	}
	if r.GPUs > 0 {
		add("gpus-per-task", strconv.Itoa(r.GPUs))
	}
	add("time", wall)
	return args
}

// comment describes the job for people who look at the queue.
func comment(text, owner string) string {
	if owner != "" {
		text += ", for " + owner
	}
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) || r == '|' {
			return '_'
		}
		return r
	}, text)
}

// wallTime returns the value of the option --time, which has a resolution of one minute. If a job needs the longest
// possible time, that is the partition's limit; without the option, Slurm would end the job after the default time.
func (s *System) wallTime(ctx context.Context, spec batch.Spec) (string, error) {
	if spec.WallTime > 0 {
		return minutes(spec.WallTime), nil
	}
	partitions, err := s.partitions(ctx)
	if err != nil {
		return "", err
	}
	return longestWall(partitions, spec.Placement.Partition), nil
}

// minutes rounds a wall time up, to Slurm's resolution.
func minutes(wall time.Duration) string {
	return strconv.FormatInt(int64((wall+time.Minute-1)/time.Minute), 10)
}

// longestWall returns the longest time that all partitions of a list allow. It is empty if that is their default.
func longestWall(partitions []partition, names string) string {
	var longest time.Duration
	isDefault := true
	for i, p := range partitions {
		if names == "" && i > 0 || names != "" && !strings.Contains(","+names+",", ","+p.Name+",") {
			continue
		}
		isDefault = isDefault && !p.hasDefaultWall
		if p.LongestWall > 0 && (longest == 0 || p.LongestWall < longest) {
			longest = p.LongestWall
		}
	}
	switch {
	case isDefault:
		return ""
	case longest == 0:
		return "UNLIMITED"
	}
	return strconv.Itoa(int(longest / time.Minute))
}

var (
	idPattern = regexp.MustCompile(`^[0-9]+`)
	idLine    = regexp.MustCompile(`(?m)^([0-9]+)(;\S+)?\s*$`) // "ID" or "ID;CLUSTER"

	// noAnswer are messages after which Slurm may have the job.
	noAnswer = regexp.MustCompile(`(?i)timed out|unable to contact|zero bytes|connect|communicat|send failure|receive failure`)

	// notNow are messages for a job that Slurm may take later. The message for a limit on the number of jobs has the
	// same last line as that for a job that is too large. The line before it has the name of the limit.
	notNow = regexp.MustCompile(`(?i)Submit\w*Limit|MaxSubmitJobs|retrying|inactive or drain|not available now|` +
		`down, drained or reserved|maintenance|standby|disabled|authentication|munge`)
)

// submittedID returns the job id that sbatch printed, or nothing. A site may have a script in place of sbatch, which
// prints more lines, such as the hours that are left of a project.
func submittedID(out string) string {
	lines := idLine.FindAllStringSubmatch(out, -1)
	if len(lines) == 0 {
		return ""
	}
	return lines[len(lines)-1][1]
}

// submitError returns the meaning of an answer of sbatch. It is nil if there is a job id, also if sbatch was killed
// after that.
func submitError(a program.Answer) error {
	if submittedID(a.Out) != "" {
		return nil
	}
	return a.SubmitError(noAnswer, notNow)
}
