package pbs

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// Submit submits a job. There are no arrays, because PBS requires that it may run their members again.
func (s *System) Submit(ctx context.Context, spec batch.Spec) batch.Result {
	id, err := s.submitWithinLimits(ctx, spec)
	return batch.Result{ID: id, Err: err}
}

func (s *System) submit(ctx context.Context, spec batch.Spec) (string, error) {
	script, err := program.OpenWrapper(spec, CheckPlacement)
	if err != nil {
		return "", err
	}
	defer script.Close()
	if err := program.CheckPlainPaths(spec); err != nil {
		return "", err
	}

	args := options(spec)
	if s.isRecent.Load() {
		// PBS would copy the log after the end of the job, and keep its cores while that fails for a removed folder.
		args = append(args, "-k", "oed")
	}
	return submittedID(s.runner.Run(ctx, program.Command{
		Name: "qsub", Args: append(args, "/dev/stdin"), Stdin: script, IsSubmit: true,
	}))
}

// options returns the options of qsub.
func options(spec batch.Spec) (args []string) {
	add := func(name, value string) {
		if value != "" {
			args = append(args, name, value)
		}
	}
	for _, o := range spec.Placement.Options {
		name, value, _ := strings.Cut(o, " ")
		add(name, value)
	}
	add("-q", spec.Placement.Partition)
	add("-A", spec.Placement.Account)

	wanted := "select=" + chunks(spec.Resources)
	if spec.Resources.Nodes > 1 {
		wanted += ",place=scatter" // otherwise, several chunks can be on one node
	}
	if spec.WallTime > 0 {
		wanted += ",walltime=" + program.Clock(spec.WallTime)
	}
	return append(args, "-N", spec.Name, "-r", "n", "-m", "n", "-S", "/bin/sh",
		"-j", "oe", "-o", filepath.Join(spec.Dir, batch.LogFile), "-l", wanted)
}

// chunks describes what the job needs on each node. Some nodes can have one task more than the others.
func chunks(r siteapi.Resources) string {
	chunk := func(count, tasks int) string {
		cores := max(1, r.Cores)
		text := fmt.Sprintf("%d:ncpus=%d:mpiprocs=%d:ompthreads=%d", count, tasks*cores, tasks, cores)
		if r.MemoryBytes > 0 {
			text += fmt.Sprintf(":mem=%dmb", (r.MemoryBytes-1)>>20+1)
		}
		if r.GPUs > 0 {
			text += fmt.Sprintf(":ngpus=%d", tasks*r.GPUs)
		}
		return text
	}

	nodes := max(1, r.Nodes)
	tasks, larger := r.TotalTasks()/nodes, r.TotalTasks()%nodes
	if larger == 0 {
		return chunk(nodes, tasks)
	}
	return chunk(larger, tasks+1) + "+" + chunk(nodes-larger, tasks)
}

var (
	idLine = lazyregexp.New(`(?m)^([0-9]+)(\.\S+)?\s*$`) // "ID.SERVER"

	// noAnswer are messages after which PBS may have the job.
	noAnswer = lazyregexp.New(`(?i)connect|communicat|timed out|end of file|end of message|protocol`)
	// notNow are messages for a job that PBS may take later.
	notNow = lazyregexp.New(`(?i)would exceed|maximum number of jobs|not enabled|shutting down|maintenance|` +
		`authenticat|credential`)
)

// submittedID returns the id that qsub printed. A site may have a script in its place, which prints more lines.
func submittedID(a program.Answer) (string, error) {
	lines := idLine.FindAllStringSubmatch(a.Out, -1)
	if len(lines) == 0 {
		return "", a.SubmitError(noAnswer, notNow)
	}
	return lines[len(lines)-1][1], nil
}

var (
	namePattern   = lazyregexp.New(`^(\w[\w.-]*)?$`)
	optionPattern = lazyregexp.New(`^(-P |-p |-W group_list=|-l [\w-]+=)[\w.:@/+-]+$`)

	// reserved are resources that the agent requests itself.
	reserved = lazyregexp.New(`(?i)^-l (select|place|nodes|ncpus|ngpus|mem|mpiprocs|ompthreads|(min_|max_)?walltime)=`)
)

// CheckPlacement returns an error if PBS cannot run jobs with a placement.
func CheckPlacement(p batch.Placement) error {
	switch {
	case p.QOS != "":
		return errors.New("PBS has no QoS")
	case !namePattern.MatchString(p.Partition):
		return fmt.Errorf("the partition %q must be the name of one queue of the default server", p.Partition)
	case !namePattern.MatchString(p.Account):
		return fmt.Errorf("the account %q must have only letters, digits, '.', '_' and '-'", p.Account)
	}
	for _, o := range p.Options {
		if !optionPattern.MatchString(o) {
			return fmt.Errorf("the option %q of qsub cannot be used; supported: "+
				"-l NAME=VALUE, -P PROJECT, -p PRIORITY, -W group_list=GROUP", o)
		}
		if reserved.MatchString(o) {
			return fmt.Errorf("the option %q cannot be used, because the agent requests that resource itself", o)
		}
	}
	return nil
}
