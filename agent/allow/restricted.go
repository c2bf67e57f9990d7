package allow

import (
	"fmt"
	"slices"
	"strings"

	"consort/agent/policy"
)

// DescribeData says which restricted data the jobs of a new rule get. It is empty if the policy has none for the code.
func DescribeData(p *policy.Policy, rule *policy.Rule) string {
	var paths []string
	for _, d := range p.Data {
		if slices.Contains(d.Definitions, rule.Definition) {
			paths = append(paths, d.Path)
		}
	}
	if paths == nil {
		return ""
	}
	return fmt.Sprintf("The policy gives %s the restricted data in %s. Everybody who may run the code gets whatever "+
		"it returns of these data, so check that it lets its users choose no path and no program.",
		rule.Definition, strings.Join(paths, ", "))
}
