package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"

	"consort/shared/retry"
	"consort/shared/userapi"
)

// measureSubmits measures the time from the request that runs a job to the agent's call of sbatch. Unlike the start of
// the code, that does not depend on when Slurm looks for jobs.
func (s *slurmSite) measureSubmits(ctx context.Context, b *bench) error {
	var single times
	for range choose(b.quick, 10, 30) {
		waits, err := s.runDissimilar(ctx, 1)
		if err != nil {
			return err
		}
		single = append(single, waits...)
	}
	stream, err := s.runDissimilar(ctx, choose(b.quick, 30, 90))
	if err != nil {
		return err
	}

	b.table.addFigure("RUN → sbatch, single job", single.showLongest())
	b.table.addFigure("RUN → sbatch, 3 dissimilar jobs/s", stream.showLongest())
	return nil
}

// showLongest returns the median and the longest time.
func (t times) showLongest() string {
	return fmt.Sprintf("p50 %s, longest %s", ms(t.quantile(0.5)), ms(t.quantile(1)))
}

// runDissimilar runs three jobs a second, each with another amount of memory. It returns the time until each submit.
func (s *slurmSite) runDissimilar(ctx context.Context, count int) (times, error) {
	var jobs []userapi.Ref
	for i := range count {
		job, err := s.submit(ctx, "stamp", true, fmt.Sprintf("resource_memory=%dMiB", 17+i))
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, job)
	}

	begun := map[string]time.Time{}
	next := time.Now().Add(time.Second) // an equal job just before would count as a partner
	for _, job := range jobs {
		if err := retry.Sleep(ctx, time.Until(next)); err != nil {
			return nil, err
		}
		begun[job.ID], next = time.Now(), next.Add(time.Second/3)
		if err := s.client.Run(ctx, job); err != nil {
			return nil, err
		}
	}
	for _, job := range jobs {
		if err := s.waitCompleted(ctx, job); err != nil {
			return nil, err
		}
	}
	return s.submitTimes(begun)
}

var submitLine = regexp.MustCompile(`(?m)^(\d+) .*--job-name=consort-(\w+)-1\b`)

// submitTimes returns how long after its time in begun each job was submitted. begun is by job id.
func (s *slurmSite) submitTimes(begun map[string]time.Time) (waits times, err error) {
	text, err := os.ReadFile(s.submits)
	if err != nil {
		return nil, err
	}
	for _, m := range submitLine.FindAllStringSubmatch(string(text), -1) {
		if at, found := begun[m[2]]; found {
			ns, _ := strconv.ParseInt(m[1], 10, 64) // only digits, from the command date
			waits = append(waits, time.Unix(0, ns).Sub(at))
		}
	}
	if len(waits) != len(begun) {
		return nil, fmt.Errorf("%s has %d single submits of %d jobs", s.submits, len(waits), len(begun))
	}
	return waits, nil
}
