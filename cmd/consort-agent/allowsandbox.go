package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"consort/agent"
	"consort/agent/allow"
	"consort/agent/batch"
	"consort/agent/policy"
	"consort/shared/definition"
)

// chooseSandbox sets the key sandbox of the new rule, and returns what the administrator should know about it. code is
// nil for a rule that trusts keys.
func (f *allowFlags) chooseSandbox(cmd *cobra.Command, site agent.Config, code *definition.Definition) (note string) {
	const outside = "Its jobs can read and change everything that this account can, including the files of other jobs."
	if p, err := policy.Load(site.Policy); err == nil && p.HasRestrictedData() {
		return f.demandSandbox(cmd, site, p, code)
	}
	if site.IsPersonal() {
		return ""
	}
	if f.noSandbox {
		f.rule.Sandbox = new(false)
		return "This rule does not use the sandbox. " + outside
	}
	if code == nil && site.SandboxOf(&f.rule) == batch.ByDefault {
		return "This is your own key, so its jobs use the sandbox only if there is one."
	}
	if need := declaredNeed(site, code); need != "" {
		return "This rule does not demand the sandbox, because the code declares " + need + ". " + outside
	}

	err := f.trySandbox(cmd, site)
	switch {
	case err == nil:
		f.rule.Sandbox = new(true)
		return "Its jobs run in the sandbox, which keeps them away from the agent's files and from other jobs."
	case code == nil && errors.Is(err, agent.ErrNoSandbox):
		return fmt.Sprintf("Warning: this rule gets no jobs, because %v.\nTo correct that, %s.\nThese users can also "+
			"connect a personal site. Or repeat this command with --no-sandbox, which gives them the whole account.",
			err, agent.SandboxAdvice)
	case code == nil:
		return "Its jobs run only in the sandbox. They start when the agent's trial job has proved that it works."
	case errors.Is(err, agent.ErrNoSandbox):
		return fmt.Sprintf("Warning: this rule does not demand the sandbox, because %v. %s", err, outside)
	}
	return fmt.Sprintf("Warning: this rule does not demand the sandbox, because that is not proved yet (%v). %s\n"+
		`To use the sandbox, run "consort-agent doctor" first.`, err, outside)
}

// demandSandbox is chooseSandbox for a policy with restricted data.
func (f *allowFlags) demandSandbox(cmd *cobra.Command, site agent.Config, p *policy.Policy, code *definition.Definition) string {
	f.rule.Sandbox = new(!f.noSandbox)
	if f.noSandbox {
		return "" // the policy refuses this rule, and says why
	}

	note := "Its jobs run only in the sandbox, because the policy gives some data only to certain codes."
	if need := declaredNeed(site, code); need != "" {
		note += " The code declares " + need + ", and the sandbox cannot use several nodes, srun or Podman."
	}
	if err := f.trySandbox(cmd, site); errors.Is(err, agent.ErrNoSandbox) {
		note += fmt.Sprintf("\nWarning: this rule gets no jobs, because %v.\nTo correct that, %s.", err, agent.SandboxAdvice)
	}
	return strings.TrimSpace(note + "\n" + allow.DescribeData(p, &f.rule))
}

// trySandbox returns nil if the sandbox works where the jobs of the rule run.
func (f *allowFlags) trySandbox(cmd *cobra.Command, site agent.Config) error {
	check, where := agent.NewBatchCheck(site), agent.PlacementOf(&f.rule)
	if site.Batch.System == "local" {
		return check.TrySandbox(cmd.Context(), where)
	}
	if check.HasSandbox(where) {
		return nil
	}
	if f.wait == 0 {
		return errors.New("--wait 0 skips the trial job")
	}

	fmt.Fprintln(cmd.OutOrStdout(), "Checking the sandbox with a trial job.")
	ctx, cancel := context.WithTimeout(cmd.Context(), f.wait)
	defer cancel()
	return check.TrySandbox(ctx, where)
}

// declaredNeed returns what a code declares that may not work in the sandbox, or "".
func declaredNeed(site agent.Config, code *definition.Definition) string {
	switch {
	case code == nil:
		return ""
	case code.Limits.Nodes.Max > 1:
		return "several nodes"
	case code.Run.Launcher != "":
		return "a launcher"
	case code.NeedsContainer() || hasContainer(site, code):
		return "a container"
	}
	return ""
}

// hasContainer reports whether the site provides some software of a code in a container.
func hasContainer(site agent.Config, code *definition.Definition) bool {
	p, err := policy.Load(site.Policy)
	if err != nil {
		return false // the rule cannot be added either
	}
	for _, s := range code.Software {
		if p.Software[s.Name].Container != "" {
			return true
		}
	}
	return false
}
