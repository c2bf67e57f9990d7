package siteapi

// FeatureOnlySandbox is among the capabilities of a rule whose jobs run only in the sandbox. No job needs it.
const FeatureOnlySandbox = "only the sandbox"

// NeedsOutside says why a rule with FeatureOnlySandbox refuses a job, and what its user can do. what is the thing that
// the job needs.
func NeedsOutside(what string) string {
	return "it runs this job only in its sandbox, which cannot use " + what + "; run the job at a personal site " +
		`("consort site connect"), or ask the site's administrator for sandbox = false in the rule, which gives its ` +
		"users the site's whole account"
}

// OutsideNeed returns what a job needs that does not work in the sandbox, or "". hasMPI is whether the rule has a
// launcher that works there.
func OutsideNeed(nodes int, needsMPI, hasMPI bool) string {
	switch {
	case nodes > 1:
		return "several nodes"
	case needsMPI && !hasMPI:
		return "the site's MPI launcher"
	}
	return ""
}
