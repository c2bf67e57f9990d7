package pbs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/agent/batch/program"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// jobLimits returns the most that one job of a user can get in a queue.
func jobLimits(user string, server, queue attributes) siteapi.JobLimits {
	return siteapi.JobLimits{
		MinNodes:    parseCount(queue["resources_min.nodect"]),
		Nodes:       lowest(limitsOf("nodect", user, server, queue), parseCount),
		Cores:       lowest(limitsOf("ncpus", user, server, queue), parseCount),
		GPUs:        lowest(limitsOf("ngpus", user, server, queue), parseCount),
		MemoryBytes: lowest(limitsOf("mem", user, server, queue), parseSize),
	}
}

// lowest returns the lowest of some limits, or 0 if there is none.
func lowest[T int | int64](limits []string, parse func(string) T) (least T) {
	for _, text := range limits {
		least = siteapi.Lower(least, parse(text))
	}
	return least
}

// sumLimits are the attributes that limit a resource for many jobs together, and so for each of them.
var sumLimits = []string{"max_queued_res.", "queued_jobs_threshold_res.", "max_run_res."}

// limitsOf returns all limits on a resource. The queue's resources_max replaces the server's; the others all apply.
func limitsOf(resource, user string, server, queue attributes) []string {
	limits := []string{cmp.Or(queue["resources_max."+resource], server["resources_max."+resource])}
	for _, name := range sumLimits {
		limits = slices.Concat(limits, limitsFor(user, server[name+resource]), limitsFor(user, queue[name+resource]))
	}
	return limits
}

var entityLimit = lazyregexp.New(`\[\s*([ougp]):\s*([^=\s]+)\s*=\s*(\w+)\s*\]`)

// limitsFor returns the limits in a text such as "[u:PBS_GENERIC=4],[o:PBS_ALL=64]" that apply to a user for certain.
// The group and the project of a job are not known here, so their limits count only if there is no exception.
func limitsFor(user, text string) (limits []string) {
	byKind := map[string]map[string]string{"o": {}, "u": {}, "g": {}, "p": {}}
	for _, m := range entityLimit.FindAllStringSubmatch(text, -1) {
		byKind[m[1]][m[2]] = m[3]
	}

	const generic = "PBS_GENERIC"
	own, hasOwn := byKind["u"][user]
	if !hasOwn {
		own = byKind["u"][generic]
	}
	limits = []string{byKind["o"]["PBS_ALL"], own}
	for _, kind := range []string{"g", "p"} {
		if len(byKind[kind]) == 1 {
			limits = append(limits, byKind[kind][generic])
		}
	}
	return limits
}

// overSum is the message for a job that would bring the queued jobs over a limit on a resource. It is the same whether
// other jobs are in the way, or this one is too large by itself.
var overSum = lazyregexp.New(`would exceed (.*)limit on resource`)

// submitWithinLimits submits a job. It refuses one that is over a limit by itself, because waiting would not help.
func (s *System) submitWithinLimits(ctx context.Context, spec batch.Spec) (string, error) {
	id, err := s.submit(ctx, spec)
	if !isOverSum(err) {
		return id, err
	}
	if !s.isOverLimit(ctx, spec) {
		if !isUserLimit(err) || !s.hasNoJobs(ctx) {
			return "", err
		}
		if id, err = s.submit(ctx, spec); !isUserLimit(err) { // the last job may have ended just after the first try
			return id, err
		}
	}
	_, message, _ := strings.Cut(err.Error(), ": ") // without the text of ErrBusy
	return "", program.Reject(fmt.Errorf("%s; this job alone exceeds that limit", message))
}

func isOverSum(err error) bool {
	return errors.Is(err, batch.ErrBusy) && overSum.MatchString(err.Error())
}

// isUserLimit reports whether only jobs of the agent's account count for the limit that has caused an error.
func isUserLimit(err error) bool {
	if !isOverSum(err) {
		return false
	}
	whose := overSum.FindStringSubmatch(err.Error())[1]
	return whose == "per-user " || strings.HasPrefix(whose, "user ")
}

// isOverLimit reports whether a job is over a limit that the server and its queue show.
func (s *System) isOverLimit(ctx context.Context, spec batch.Spec) bool {
	c, _ := s.Capacity(ctx) // without an answer, there are no limits
	limits, r := c.Partition(spec.Placement.Partition).Limits, spec.Resources
	isOver := func(wanted, limit int64) bool { return limit > 0 && wanted > limit }
	nodes := int64(max(1, r.Nodes))
	return isOver(nodes, int64(limits.Nodes)) || isOver(int64(r.TotalCores()), int64(limits.Cores)) ||
		isOver(int64(r.TotalGPUs()), int64(limits.GPUs)) || isOver(nodes*r.MemoryBytes, limits.MemoryBytes)
}

// hasNoJobs reports whether the server has no job of the agent's account, not even an array of somebody who shares it.
func (s *System) hasNoJobs(ctx context.Context) bool {
	out, err := s.runner.Query(ctx, "qstat", "-u", s.user)
	return err == nil && strings.TrimSpace(out) == ""
}
