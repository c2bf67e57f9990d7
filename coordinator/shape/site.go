package shape

import (
	"slices"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/siteapi"
)

// Downtime is a planned downtime of a site, as it is at some moment.
type Downtime struct {
	HasBegun bool
	Left     int64  // the greatest run limit of a job that ends before it, in seconds
	Text     string // for users; it begins with "planned downtime"
}

// reason returns why a job with a run limit cannot run.
func (d *Downtime) reason(runLimit int64) Reason {
	r := Reason{Rule: RuleDowntime, need: runLimit, limit: d.Left, what: "it is in a " + d.Text}
	if !d.HasBegun {
		r.what = "the job's time limit does not end before the site's " + d.Text
	}
	return r
}

// isOpenTo reports whether the coordinators let an owner use the site. A test job is for the site itself.
func (s *Site) isOpenTo(owner string) bool {
	if ids.IsPersonal(s.Name) {
		return ids.IsSiteOf(s.Name, owner)
	}
	return s.MayUse == nil || owner == siteapi.TestOwner || s.MayUse(owner)
}

// distrust returns why the site's agent would refuse a reproduction, or "".
func (s *Site) distrust(r *definition.Reproduction) string {
	if r == nil {
		return ""
	}
	return r.Distrust(s.Name)
}

// FailsTest reports whether the test of a code fails at the site.
func (s *Site) FailsTest(code Code) bool {
	return len(s.FailedTests) > 0 && slices.Contains(s.FailedTests, code.Definition+"@"+code.Version)
}

// Allows reports whether the site may read a code, and its policy has a rule for that code and an owner.
func (s *Site) Allows(code Code, owner string) bool {
	if s.MayRead != nil && !s.MayRead(code.Definition, code.Version) {
		return false
	}
	jobs := Shape{owner: owner}
	for i := range s.Poll.Accepts {
		if jobs.matches(&code, &s.Poll.Accepts[i]) {
			return true
		}
	}
	return false
}

// Excludes reports whether the policy has rules for a definition, and all of them are only for other owners.
func (s *Site) Excludes(name, owner string) (excluded bool) {
	jobs := Shape{owner: owner}
	for i := range s.Poll.Accepts {
		if rule := &s.Poll.Accepts[i]; siteapi.IsRuleFor(rule.Definition, name) {
			if jobs.matchesOwner(rule) {
				return false
			}
			excluded = true
		}
	}
	return excluded
}

// EnvironmentAt returns what a site has of the packages of the jobs.
func (s *Shape) EnvironmentAt(site *Site) siteapi.Environment {
	return site.Poll.EnvironmentOf(s.resources.Value().lock)
}

// LacksPackages reports whether a site must install packages before it can run the jobs.
func (s *Shape) LacksPackages(site *Site) bool {
	return s.resources.Value().lock != nil && s.EnvironmentAt(site).State != siteapi.Installed
}

// Version is what decides whether a site runs a version of a code.
type Version struct {
	Code
	Level int
	Lock  *packages.Lock
}

// Loses reports whether the site runs one version of a code for some owner, and would not run another version for that
// owner: its policy does not allow that version or its packages, or its agent is too old.
func (s *Site) Loses(current, next Version) bool {
	return slices.ContainsFunc(s.ownersWhoRun(current), func(owner string) bool {
		return !s.supports(next) || !s.Allows(next.Code, owner)
	})
}

// Runs reports whether the site runs a version of a code for some owner.
func (s *Site) Runs(v Version) bool { return len(s.ownersWhoRun(v)) > 0 }

func (s *Site) supports(v Version) bool {
	return s.Poll.Level() >= v.Level && s.Poll.Packages.Refusal(v.Lock) == ""
}

func (s *Site) ownersWhoRun(v Version) []string {
	if !s.supports(v) {
		return nil
	}
	code := v.Code
	owners := []string{""} // whom only rules without owners allow
	for i := range s.Poll.Accepts {
		if rule := &s.Poll.Accepts[i]; siteapi.IsRuleFor(rule.Definition, code.Definition) {
			owners = append(owners, rule.Owners...)
		}
	}
	return slices.DeleteFunc(owners, func(owner string) bool { return !s.Allows(code, owner) })
}
