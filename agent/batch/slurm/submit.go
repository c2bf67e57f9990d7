package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// Submit submits a job. A script that is not complete is refused.
func (s *System) Submit(ctx context.Context, spec batch.Spec) batch.Result {
	if spec.JobScript != nil {
		id, warning, err := s.submitScript(ctx, spec)
		return batch.Result{ID: id, Err: err, Warning: warning}
	}
	id, err := s.sbatch(ctx, spec)
	return batch.Result{ID: id, Err: err}
}

// sbatch submits a job with further options, and returns its id.
func (s *System) sbatch(ctx context.Context, spec batch.Spec, more ...string) (string, error) {
	script, err := program.OpenWrapper(spec, func(p batch.Placement) error { return CheckOptions(p.Options) })
	if err != nil {
		return "", err
	}
	defer script.Close()

	l, err := s.layout(ctx)
	if err != nil {
		return "", fmt.Errorf("%w: %w", batch.ErrBusy, err)
	}
	if len(spec.Avoid) > 0 {
		nodes, err := excluded(spec)
		if err != nil {
			return "", program.Reject(err)
		}
		more = append(more, "--exclude="+nodes)
	}
	c := l.command(spec, s.settings, more...)
	c.Stdin = script
	a := s.run(ctx, c)
	return answeredID(a), submitError(a)
}

// command returns the call of sbatch for a job, without its script.
func (l *layout) command(spec batch.Spec, s Settings, more ...string) program.Command {
	spec.Placement.Partition = cmp.Or(spec.Placement.Partition, s.Environment["SBATCH_PARTITION"])
	q := l.request(spec, s)
	warning := l.warning(spec, s)
	args := slices.Concat(warning.options, options(spec), q.options) // the policy can replace the warning
	q.variables = append(q.variables, warning.variables...)
	if wall := l.wallTime(spec); wall != "" {
		args = append(args, "--time="+wall)
	}
	if spec.MinWallTime > 0 {
		args = append(args, "--time-min="+minutes(spec.MinWallTime))
	}

	// When Slurm takes no jobs at the moment, sbatch says "retrying", waits, and tries again for two minutes. It would
	// block the agent for that time. The first wait is a second long, so no job is being submitted when it is stopped.
	return program.Command{
		Name: "sbatch", Args: append(args, more...), Env: q.variables, IsSubmit: true, StopAt: "retrying",
	}
}

// options returns the options of sbatch, apart from resources and time. The last one of two equal options counts, so
// the policy can replace only the first: by default, Slurm would give a job the ulimits of the login node.
func options(spec batch.Spec) []string {
	p := spec.Placement
	args := slices.Concat([]string{"--propagate=NONE"}, p.Options, p.Request)
	add := func(name, value string) { args = append(args, Option(name, value)...) }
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
func (l *layout) wallTime(spec batch.Spec) string {
	if spec.WallTime > 0 {
		return minutes(spec.WallTime)
	}
	return longestWall(l.selected(spec.Placement.Partition))
}

// minutes rounds a wall time up, to Slurm's resolution.
func minutes(wall time.Duration) string {
	return strconv.FormatInt(int64((wall+time.Minute-1)/time.Minute), 10)
}

// longestWall returns the longest time that all partitions of a list allow. It is empty if that is their default.
func longestWall(partitions []partition) string {
	var longest time.Duration
	isDefault := true
	for _, p := range partitions {
		isDefault = isDefault && !p.hasDefaultWall
		longest = siteapi.Lower(longest, p.LongestWall)
	}
	switch {
	case isDefault:
		return ""
	case longest == 0:
		return "UNLIMITED"
	}
	return strconv.Itoa(int(longest / time.Minute))
}

const failedText = `Batch job submission failed|allocation failure`

var (
	idPattern = lazyregexp.New(`^[0-9]+`)
	idLine    = lazyregexp.New(`(?m)^[ \t]*([0-9]+)(;\S+)?\s*$`) // "ID" or "ID;CLUSTER"
	idWords   = lazyregexp.New(`Submitted batch job ([0-9]+)\b`)

	// failed matches a refusal of sbatch, also if a script around it ends with exit code 0.
	failed = lazyregexp.New(failedText)

	// slurmsVerdict matches Slurm's own words in a refusal. Only these are interpreted, because a site's banner or filter
	// can have any word, such as "maintenance".
	slurmsVerdict = lazyregexp.New(`(?:` + failedText + `)[^;]*|\b(?:QOS|Assoc|MaxSubmit)\w+`)

	// noAnswer are messages after which Slurm may have the job.
	noAnswer = lazyregexp.New(`(?i)timed out|no answer after|unable to contact|zero bytes|connect|communicat|` +
		`send failure|receive failure`)

	// notNow are messages for a job that Slurm may take later. The message for a limit on the number of jobs has the
	// same last line as that for a job that is too large. The line before it has the name of the limit.
	notNow = lazyregexp.New(`(?i)Submit\w*Limit|MaxSubmitJobs|retrying|inactive or drain|not available now|` +
		`down, drained or reserved|maintenance|standby|disabled|authentication|munge`)
)

// submittedID returns the job id in what sbatch printed, or nothing. A site may have a script in place of sbatch,
// which ignores --parsable, or prints more lines, such as the hours that are left of a project.
func submittedID(out string) string {
	out = program.WithoutColours(out)
	return cmp.Or(lastMatch(idWords, out), lastMatch(idLine, out))
}

func lastMatch(pattern *lazyregexp.Regexp, text string) string {
	all := pattern.FindAllStringSubmatch(text, -1)
	if len(all) == 0 {
		return ""
	}
	return all[len(all)-1][1]
}

// answeredID returns the job id of an answer, or nothing. A number alone on standard error is an id only after success.
func answeredID(a program.Answer) string {
	id := cmp.Or(submittedID(a.Out), lastMatch(idWords, a.Message))
	if id == "" && a.Err == nil && !failed.MatchString(a.Out+a.Message) {
		return lastMatch(idLine, strings.ReplaceAll(a.Message, "; ", "\n"))
	}
	return id
}

// submitError returns the meaning of an answer of sbatch. It is nil if there is a job id, also if sbatch was killed
// after that.
func submitError(a program.Answer) error {
	if answeredID(a) != "" {
		return nil
	}

	// A site's script may print a refusal to standard output, and may lose the exit code.
	all := a.Message
	if !failed.MatchString(all) {
		all = strings.Trim(all+"; "+program.OneLine("sbatch", a.Out), "; ")
	}
	if a.IsComplete && all != "" && (a.Err != nil || failed.MatchString(all)) {
		a.Err = errors.New("sbatch: " + all)
	}
	if verdict := slurmsVerdict.FindAllString(all, -1); failed.MatchString(all) {
		a.Message = strings.Join(verdict, "; ")
	}
	return a.SubmitError(noAnswer, notNow)
}
