package shape

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unique"

	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// Rule is a kind of rule by which a site refuses jobs.
type Rule string

// The rules of a Reason.
const (
	RuleProblem   Rule = "problem"    // the site takes no jobs, and says why
	RuleDrain     Rule = "drain"      // the site takes no new jobs
	RuleDowntime  Rule = "downtime"   // the job would not end before a planned downtime
	RuleUser      Rule = "user"       // the coordinators do not let the owner use the site
	RuleBudget    Rule = "budget"     // the owner's group has used up its budget for the site
	RuleGrant     Rule = "grant"      // the site may not read the draft or restricted code
	RuleNotWanted Rule = "not-wanted" // the user wants other sites
	RuleAvoided   Rule = "avoided"    // the user avoids the site
	RuleTrust     Rule = "trust"      // the owner of a reproduction has not signed it for the site
	RulePolicy    Rule = "policy"     // no rule of the policy is for the code and the owner
	RuleCores     Rule = Rule(siteapi.Cores)
	RuleMemory    Rule = Rule(siteapi.Memory)
	RuleWallTime  Rule = "wall-time"
	RuleGPUs      Rule = Rule(siteapi.GPUs)
	RuleNodes     Rule = Rule(siteapi.Nodes)
	RuleScratch   Rule = "scratch"
	RuleDisk      Rule = "disk"    // inputs and scratch space are larger than the disk
	RuleRoom      Rule = "room"    // they do not fit at the moment
	RuleFeature   Rule = "feature" // such as MPI
	RuleSandbox   Rule = "sandbox" // the job needs what does not work in the sandbox
	RuleSoftware  Rule = "software"
	RulePackages  Rule = "packages"
	RuleURL       Rule = "url"  // the site may not fetch an input
	RuleData      Rule = "data" // the site gives an input only to other codes
	RuleSlots     Rule = "slots"

	RuleCredential Rule = "credential" // the site may not have a credential that an input needs
)

// Reason is why a site cannot run a job.
type Reason struct {
	Rule Rule

	need, limit int64  // bytes, seconds or a number of things; a needed wall time of 0 has no limit
	onNode      bool   // they are those of one node
	definition  string // for which the limit is; empty: for all
	what        string // the URL, the feature, the software, the site's message, the wanted sites, or a kind of node
	installed   string // version of the software
	code        unique.Handle[Code]
}

// IsPassing reports whether the site is expected to accept the job again without a change of its rules.
func (r *Reason) IsPassing() bool {
	return r.Rule == RuleProblem || r.Rule == RuleDrain || r.Rule == RuleDowntime || r.Rule == RuleRoom
}

// maxProblem is the greatest length in bytes of a site's message in a text.
const maxProblem = 500

// Values returns what the job needs and what the site allows, as texts. They are empty for rules without values.
func (r *Reason) Values() (need, limit string) {
	switch r.Rule {
	case RuleCores, RuleGPUs, RuleNodes, RuleSlots:
		return strconv.FormatInt(r.need, 10), strconv.FormatInt(r.limit, 10)
	case RuleMemory, RuleScratch:
		// The limit is rounded down, so that the texts differ as the numbers do.
		return config.Size(r.need).String(), config.Size(r.limit).Text()
	case RuleDisk, RuleRoom:
		return config.Size(r.need).Decimal(), config.Size(r.limit).Decimal()
	case RuleWallTime, RuleDowntime:
		if r.need == 0 {
			return "unlimited", seconds(r.limit)
		}
		return seconds(r.need), seconds(r.limit)
	case RulePolicy, RuleGrant:
		code := r.code.Value()
		return code.Definition + " " + code.Version, ""
	case RuleNotWanted:
		return strings.ReplaceAll(strings.TrimSuffix(r.what, "\n"), "\n", ", "), ""
	case RuleFeature, RuleSandbox:
		return r.what, ""
	case RuleSoftware:
		return r.what, r.installed
	case RuleURL:
		return prov.PublicURL(r.what), ""
	}
	return "", ""
}

func seconds(n int64) string { return config.Duration(time.Duration(n) * time.Second).Text() }

// Text returns the reason for the job's user, without the name of the site.
func (r *Reason) Text() string {
	need, limit := r.Values()
	switch r.Rule {
	case RuleProblem, RuleBudget, RulePackages, RuleTrust, RuleData:
		return usertext.Clip(r.what, maxProblem)
	case RuleDrain:
		return "it is not accepting new jobs at the moment"
	case RuleDowntime:
		return r.what
	case RuleUser:
		return "the job's owner may not use this site"
	case RuleGrant:
		return fmt.Sprintf("it has no access to %s; an author of the code or an operator can grant that with: %s",
			need, GrantCommand(r.code.Value().Definition, r.what))
	case RuleNotWanted:
		return "the job is only for " + need
	case RuleAvoided:
		return "the job is set to avoid this site"
	case RulePolicy:
		if code := r.code.Value(); ids.IsScript(code.Definition) {
			return "its policy does not allow this user's scripts signed with the key " + code.Key
		}
		if ids.IsDraft(r.code.Value().Version) {
			return "its policy does not allow the draft " + need
		}
		return "its policy does not allow " + need
	case RuleFeature:
		if strings.HasPrefix(r.what, siteapi.FeatureLevelPrefix) {
			return "it needs a newer consort-agent for this code"
		}
		return "it cannot run " + cmp.Or(featureNames[r.what], r.what)
	case RuleSandbox:
		return siteapi.NeedsOutside(need)
	case RuleSoftware:
		return fmt.Sprintf("the job needs %s, but the site has %s", need, limit)
	case RuleURL:
		return "it is not allowed to download " + cmp.Or(need, "an input of the job")
	case RuleCredential:
		return r.credentialText()
	case RuleDisk:
		return fmt.Sprintf("the job's inputs and scratch space need at least %s, but its disk can hold only %s", need, limit)
	case RuleRoom:
		return fmt.Sprintf("the job's inputs and scratch space need at least %s, but its disk has room for only %s at "+
			"the moment", need, limit)
	case RuleSlots:
		return "it offers no slots for jobs"
	}
	return r.limitText(need, limit)
}

// GrantCommand returns the command that gives a site access to a definition.
func GrantCommand(definition, site string) string {
	return "consort definition grant " + definition + " --site " + site
}

// limitText returns which limit the job exceeds.
func (r *Reason) limitText(need, limit string) string {
	text := ""
	switch r.Rule {
	case RuleCores:
		text = countText(r.need, "core")
	case RuleGPUs:
		text = countText(r.need, "GPU")
	case RuleNodes:
		text = countText(r.need, "node")
	case RuleMemory:
		text = "memory " + need + " is"
	case RuleScratch:
		text = "scratch space " + need + " is"
	case RuleWallTime:
		text = "wall time " + need + " is"
		if r.need == 0 {
			text = "unlimited wall time is"
		}
	}

	if r.isMinimum() {
		return text + " below its minimum of " + limit
	}
	text += " over its limit of " + limit
	if r.onNode {
		text += " on one node"
	}
	if r.what != "" {
		text += " " + r.what
	}
	if r.definition != "" {
		text += " for " + r.definition
	}
	return text
}

// isMinimum reports whether the job asks for fewer nodes than the partition gives to a job.
func (r *Reason) isMinimum() bool { return r.Rule == RuleNodes && r.need < r.limit }

func countText(n int64, unit string) string {
	if n == 1 {
		return plural(n, unit) + " is"
	}
	return plural(n, unit) + " are"
}

var featureNames = map[string]string{
	siteapi.FeatureMPI:       "MPI jobs",
	siteapi.FeatureContainer: "containers",
	siteapi.FeatureIsolation: "untrusted code in a sandbox without a network",
	siteapi.FeatureUnpack:    "jobs with inputs to unpack",
}
