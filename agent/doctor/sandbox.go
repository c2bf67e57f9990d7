package doctor

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"consort/agent"
	"consort/agent/batch"
	"consort/agent/policy"
)

// checkSandbox tries the sandbox where the jobs of some rules run.
func (t *trials) checkSandbox(ctx context.Context, site agent.Config) (result Result, works bool) {
	const check = "sandbox"
	ctx, cancel := context.WithTimeout(ctx, t.cfg.TrialTimeout)
	defer cancel()
	err := t.system.TrySandbox(ctx, t.where)
	switch {
	case err == nil && site.Batch.System == "local":
		return ok(check, "bubblewrap keeps jobs away from the agent's files and from each other"), true
	case err == nil:
		return ok(check, "a trial job in it"+t.forRule()+" could reach neither the agent's files nor the batch system"), true
	case !errors.Is(err, agent.ErrNoSandbox):
		return t.problemUnlessWaiting(check, err), false
	}

	blocked := t.rulesInSandbox(site)
	switch {
	case blocked != "":
		return problem(check, fmt.Sprintf("%v. So there are no jobs for %s", err, blocked), agent.SandboxAdvice), false
	case site.Batch.System == "local":
		return problem(check, err.Error(), agent.SandboxAdvice), false
	}
	return ok(check, fmt.Sprintf("note: %v. Rules that trust a key need one. To get it, %s", err, agent.SandboxAdvice)), false
}

// rulesInSandbox names the rules of this placement that demand the sandbox.
func (t *trials) rulesInSandbox(site agent.Config) string {
	return rulesWith(t.policy, func(rule *policy.Rule) bool {
		return site.SandboxOf(rule) == batch.Inside && reflect.DeepEqual(t.where, agent.PlacementOf(rule))
	})
}

// listOutside names the rules whose jobs do not demand the sandbox.
func listOutside(site agent.Config, p *policy.Policy) (all []Result) {
	const check = "rules and sandbox"
	with := func(c batch.Confinement) string {
		return rulesWith(p, func(rule *policy.Rule) bool { return site.SandboxOf(rule) == c })
	}
	if rules := with(batch.Outside); rules != "" {
		all = append(all, ok(check, "note: sandbox = false gives the whole account to the jobs of "+rules))
	}
	if rules := with(batch.ByDefault); rules != "" {
		where := "run outside the sandbox, and can read the files of all other jobs"
		if site.Batch.System == "local" {
			where = "use the sandbox only if there is one, and can write to the rest of this machine"
		}
		all = append(all, ok(check, fmt.Sprintf("warning: the key sandbox is missing in %s. Their jobs %s. Add "+
			"sandbox = true, or sandbox = false if a code needs that", rules, where)))
	}
	return all
}

// rulesWith returns a text such as "rules 1, 3", or "" if no rule is wanted. The policy may be nil.
func rulesWith(p *policy.Policy, isWanted func(*policy.Rule) bool) string {
	var numbers []string
	for i := 0; p != nil && i < len(p.Allow); i++ {
		if isWanted(&p.Allow[i]) {
			numbers = append(numbers, strconv.Itoa(i+1))
		}
	}
	switch len(numbers) {
	case 0:
		return ""
	case 1:
		return "rule " + numbers[0]
	}
	return "rules " + strings.Join(numbers, ", ")
}

// allDemandSandbox reports whether no job of the site runs outside the sandbox. The policy may be nil.
func allDemandSandbox(site agent.Config, p *policy.Policy) bool {
	return p != nil && !slices.ContainsFunc(p.Allow, func(rule policy.Rule) bool { return site.SandboxOf(&rule) != batch.Inside })
}
