package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"consort/agent/batch"
	"consort/agent/rest"
	"consort/shared/definition"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
)

const (
	// maxRefusals is how many jobs of a rule the batch system may refuse in a row before the rule gets no more.
	maxRefusals = 3
	// refusalTrialTimeout limits the wait for the batch system's answer to a trial job.
	refusalTrialTimeout = 3 * time.Minute
)

// refusalTrialGap is the time between two trial jobs for a rule that gets no jobs.
var refusalTrialGap = failpoint.Shorten(10 * time.Minute)

// refusals stops the rules whose jobs the batch system always refuses. Otherwise the site would take all waiting jobs
// of such a rule, and each would lose an attempt.
//
// One user's oversized jobs must not stop a rule for everybody. So a stopped rule gets trial jobs at once: one like the
// last accepted job, or with the code's defaults, and one no larger than any refused job. The zero value is ready.
type refusals struct {
	mu    sync.Mutex
	rules map[ruleKey]*refusedRule
}

// ruleKey is what the batch system can notice of a rule.
type ruleKey struct{ definition, placement string }

func keyOf(definition string, where batch.Placement) ruleKey { return ruleKey{definition, where.Key()} }

type refusedRule struct {
	count           int    // of refusals in a row
	reason          string // of the last one
	usual, smallest Trial
	nextTrial       time.Time
}

func (r *refusedRule) trials() []Trial {
	if r.usual.Resources == r.smallest.Resources && r.usual.RunLimit == r.smallest.RunLimit {
		return []Trial{r.usual}
	}
	return []Trial{r.usual, r.smallest}
}

// allowed is called for each job that a rule allows.
func (r *refusals) allowed(d *definition.Definition, where batch.Placement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if key := keyOf(ruleName(d), where); r.rules[key] == nil {
		if r.rules == nil {
			r.rules = map[ruleKey]*refusedRule{}
		}
		defaults, _ := d.Resources(nil)
		usual := Trial{
			Command: []string{"/bin/true"}, Placement: where,
			Resources: siteapi.Resources(defaults),
			RunLimit:  definition.LeastWallTime(d.Duration.Default.Std(), d.ShortestPart()),
		}
		r.rules[key] = &refusedRule{usual: usual, smallest: usual}
	}
}

// submitted gets the answer to each submit.
func (r *refusals) submitted(lease *siteapi.Lease, where batch.Placement, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rule := r.rules[keyOf(siteapi.RuleName(lease.Definition.Name), where)]
	switch {
	case rule == nil: // the policy has changed since the job was allowed
	case err == nil:
		rule.count, rule.nextTrial = 0, time.Time{}
		rule.usual.Resources, rule.usual.RunLimit = lease.Resources, time.Duration(lease.RunLimitSeconds)*time.Second
	case errors.Is(err, batch.ErrRejected):
		rule.count, rule.reason = rule.count+1, err.Error()
		rule.smallest.shrinkTo(lease)
	}
}

// shrinkTo makes the trial job no larger than a real job.
func (t *Trial) shrinkTo(lease *siteapi.Lease) {
	r, job := &t.Resources, lease.Resources
	r.Nodes, r.Tasks, r.Cores = min(r.Nodes, job.Nodes), min(r.Tasks, job.Tasks), min(r.Cores, job.Cores)
	r.GPUs, r.MemoryBytes = min(r.GPUs, job.GPUs), min(r.MemoryBytes, job.MemoryBytes)
	t.RunLimit = min(t.RunLimit, time.Duration(lease.RunLimitSeconds)*time.Second)
}

// problem returns why a rule gets no jobs. It is empty if it does.
func (r *refusals) problem(definition string, where batch.Placement) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	rule := r.rules[keyOf(definition, where)]
	if rule == nil || rule.count < maxRefusals {
		return ""
	}
	return fmt.Sprintf("jobs of %s are not accepted until the policy changes or a trial job passes, because %s",
		definition, rule.reason)
}

// forget is called when the policy has changed.
func (r *refusals) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rules = nil
}

// due returns the stopped rules that are to be tried now, or all of them, with their trial jobs.
func (r *refusals) due(all bool) map[*refusedRule][]Trial {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := map[*refusedRule][]Trial{}
	for _, rule := range r.rules {
		if rule.count >= maxRefusals && (all || !time.Now().Before(rule.nextTrial)) {
			due[rule], rule.nextTrial = rule.trials(), time.Now().Add(refusalTrialGap)
		}
	}
	return due
}

// watch submits trial jobs for stopped rules until ctx ends: from time to time, and when the file changes that the
// doctor writes after a trial job of its own.
func (r *refusals) watch(
	ctx context.Context, resting *rest.State, doctor watchedFile, offer func(context.Context, Trial) error,
	logger *slog.Logger,
) {
	doctor.remember()
	for resting.Sleep(ctx, policyCheckInterval, longRestingGap) == nil {
		hasRun := doctor.hasChanged()
		if hasRun {
			doctor.remember()
		} else if resting.IsResting() {
			continue
		}
		for rule, trials := range r.due(hasRun) {
			if err := offerUntilAccepted(ctx, trials, offer); err != nil {
				logger.Warn("the site accepts no jobs under one rule of its policy, because the trial job for "+
					`that rule failed; run "consort-agent doctor"`, "error", err)
				continue
			}
			logger.Info("the batch system accepted a trial job, so the site again accepts jobs under that rule of " +
				"its policy")
			r.mu.Lock()
			rule.count, rule.nextTrial = 0, time.Time{}
			r.mu.Unlock()
		}
	}
}

// offerUntilAccepted returns nil if the batch system accepts one of some trial jobs.
func offerUntilAccepted(ctx context.Context, trials []Trial, offer func(context.Context, Trial) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, refusalTrialTimeout)
	defer cancel()
	for _, trial := range trials {
		if err = offer(ctx, trial); err == nil {
			break
		}
	}
	return err
}
