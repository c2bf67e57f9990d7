package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"consort/shared/retry"
)

// The jobs of other people have these names.
const (
	lastingJobs = "lasting"
	turnJobs    = "turn"
)

const (
	turnSites = 3 // that are free one after the other
	turnCores = 2 // that are free at a site during its turn; with many more, this machine's CPU is the limit
)

// queryTries is how often Slurm is asked, which drops a connection now and then on a busy machine.
const queryTries = 3

// turns says when other people leave turnCores free at a site. The zero value means that their load never changes.
type turns struct {
	length time.Duration
	own    int // number of the site's first turn, from 0
}

// submitOthers submits jobs of other people, which run until they are cancelled. They are ahead of Consort's jobs.
func (c slurmCluster) submitOthers(ctx context.Context, name string, jobs, cores int) error {
	_, err := c.run(ctx, "sbatch", "--job-name="+name, fmt.Sprint("--array=1-", jobs), fmt.Sprint("--cpus-per-task=", cores),
		"--priority=TOP", "--time=60", "--output=/dev/null", "--wrap=exec sleep 3600")
	return err
}

// coresOfOthers returns how many cores the jobs of other people use now.
func (c slurmCluster) coresOfOthers(ctx context.Context) (int, error) {
	query := []string{"squeue", "--noheader", "--states=R", "--name=" + lastingJobs + "," + turnJobs, "--format=%C"}
	out, err := c.run(ctx, query...)
	for try := 1; err != nil && try < queryTries; try++ {
		out, err = c.run(ctx, query...)
	}
	if err != nil {
		return 0, err
	}

	sum := 0
	for word := range strings.FieldsSeq(out) {
		cores, err := strconv.Atoi(word)
		if err != nil {
			return 0, err
		}
		sum += cores
	}
	return sum, nil
}

// fill starts the jobs that other people have at a site when a trial begins.
func (c slurmCluster) fill(ctx context.Context, plan sitePlan) error {
	if plan.taken == 0 {
		return nil
	}

	jobs := choose(plan.taken == plan.cores, 3, 1) // at a full site, two more wait
	if err := c.submitOthers(ctx, lastingJobs, jobs, plan.taken); err != nil {
		return err
	}
	want := plan.taken
	if plan.turns.own > 0 {
		want += turnCores
		if err := c.submitOthers(ctx, turnJobs, turnCores, 1); err != nil {
			return err
		}
	}

	for retry.Sleep(ctx, time.Second) == nil {
		if used, err := c.coresOfOthers(ctx); err != nil || used == want {
			return err
		}
	}
	return ctx.Err()
}

// takeTurns empties and fills the site until ctx ends.
func (c slurmCluster) takeTurns(ctx context.Context, t turns) (err error) {
	for turn := 1; err == nil && retry.Sleep(ctx, t.length) == nil; turn++ {
		switch t.own {
		case turn % turnSites:
			_, err = c.run(context.WithoutCancel(ctx), "scancel", "--name="+turnJobs)
		case (turn - 1) % turnSites:
			err = c.submitOthers(context.WithoutCancel(ctx), turnJobs, turnCores, 1)
		}
	}
	return err
}

// measureIdeal finds the time after which the cores that other people did not use add up to the trial's work.
func (t *trial) measureIdeal(ctx context.Context) error {
	left := t.work.total()
	for left > 0 && retry.Sleep(ctx, time.Second) == nil {
		free := 0
		for i, c := range t.clusters {
			used, err := c.coresOfOthers(context.WithoutCancel(ctx))
			if err != nil {
				return err
			}
			free += t.sites[i].cores - used
		}

		step := time.Since(t.begin) - t.ideal
		if free > 0 {
			step = min(step, left/time.Duration(free)+1)
		}
		left -= step * time.Duration(free)
		t.ideal += step
	}
	return nil
}
