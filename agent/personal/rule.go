package personal

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent"
	"consort/agent/allow"
	"consort/agent/policy"
	"consort/shared/atomicfile"
)

const ruleMark = `the rule that "consort site connect" writes`

// withBlock replaces the lines between two comments with a mark, or adds them. Without lines, the comments go too.
func withBlock(text, mark, lines string) string {
	begin, end := "# Begin of "+mark+"\n", "# End of "+mark+"\n"
	if lines != "" {
		lines = begin + lines + end
	}
	before, rest, _ := strings.Cut(text, begin)
	if _, after, isWhole := strings.Cut(rest, end); isWhole {
		return before + lines + after
	}
	return text + lines
}

// FirstPolicy returns the policy of a new site, without rules. large is a folder that the compute nodes see.
func FirstPolicy(large string) string {
	packages := policy.UsualPackages(filepath.Join(large, "packages"))
	packages.LoginNode = true
	return `# What may run under your account. The server cannot change this file, and you can.

format = 1

[fetch]
urls = ["https://*/", "http://*/"]
` + packages.Text() + "\n"
}

// OwnRule returns the first rule for scripts in a policy, or a new one.
func OwnRule(path string) (policy.Rule, error) {
	p, err := policy.Load(path)
	if err != nil {
		return policy.Rule{}, err
	}
	if i := slices.IndexFunc(p.Allow, func(r policy.Rule) bool { return r.Scripts }); i >= 0 {
		return p.Allow[i], nil
	}
	return policy.Rule{Scripts: true}, nil
}

// AllowKey adds a key to the owner's rule, and sets what p has. It asks for what a new rule needs, and completes p.
func (p *Place) AllowKey(ctx context.Context, site agent.Config, key string) error {
	rule, err := OwnRule(site.Policy)
	if err == nil && len(rule.Keys) == 0 && site.Batch.System == "slurm" {
		err = p.askSlurm(ctx)
	}
	if err != nil {
		return err
	}
	if !slices.Contains(rule.Keys, key) {
		rule.Keys = append(rule.Keys, key)
	}
	p.Account, p.Partition, p.QOS = cmp.Or(p.Account, rule.Account), cmp.Or(p.Partition, rule.Partition), cmp.Or(p.QOS, rule.QOS)
	rule.Account, rule.Partition, rule.QOS = p.Account, p.Partition, p.QOS
	if p.Constraint != "" && site.Batch.System != "slurm" {
		return fmt.Errorf("--constraint needs Slurm, but the batch system is %s", site.Batch.System)
	}
	p.setConstraint(&rule)

	lines, err := allow.Text(rule)
	before, readErr := os.ReadFile(site.Policy)
	text := []byte(withBlock(string(before), ruleMark, lines))
	_, wrong := policy.Parse(site.Policy, text)
	if err := cmp.Or(err, readErr, wrong, site.CheckRule(&rule)); err != nil || bytes.Equal(text, before) {
		return err
	}
	return atomicfile.Write(site.Policy, text, 0o600)
}

const constraintOption = "--constraint="

func isConstraint(option string) bool { return strings.HasPrefix(option, constraintOption) }

// Constraints returns the options of a rule that set a constraint.
func Constraints(rule policy.Rule) []string {
	return slices.DeleteFunc(slices.Clone(rule.Options), func(option string) bool { return !isConstraint(option) })
}

// setConstraint stores p's constraint in a rule, or takes the rule's if p has none.
func (p *Place) setConstraint(rule *policy.Rule) {
	if p.Constraint == "" && !p.DropsConstraint {
		for _, option := range Constraints(*rule) {
			p.Constraint = strings.TrimPrefix(option, constraintOption)
		}
		return
	}

	rule.Options = slices.DeleteFunc(rule.Options, isConstraint)
	if p.Constraint != "" {
		rule.Options = append(rule.Options, constraintOption+p.Constraint)
	}
}
