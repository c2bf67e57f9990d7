package shape

import (
	"slices"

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
		r.what = "the job's run limit does not end before its " + d.Text
	}
	return r
}

// isOpenTo reports whether the coordinators let an owner use the site. A test job is for the site itself.
func (s *Site) isOpenTo(owner string) bool {
	return s.MayUse == nil || owner == siteapi.TestOwner || s.MayUse(owner)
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
func (s *Site) Excludes(definition, owner string) (excluded bool) {
	jobs := Shape{owner: owner}
	for i := range s.Poll.Accepts {
		if rule := &s.Poll.Accepts[i]; rule.Definition == "" || rule.Definition == definition {
			if jobs.matchesOwner(rule) {
				return false
			}
			excluded = true
		}
	}
	return excluded
}

// Loses reports whether the site runs one version of a code for some owner, and would not run another version for that
// owner: its policy does not allow that version, or its agent is too old.
func (s *Site) Loses(current, next Code, currentLevel, nextLevel int) bool {
	return slices.ContainsFunc(s.ownersWhoRun(current, currentLevel), func(owner string) bool {
		return s.Poll.Level() < nextLevel || !s.Allows(next, owner)
	})
}

// Runs reports whether the site runs a version of a code for some owner.
func (s *Site) Runs(code Code, level int) bool { return len(s.ownersWhoRun(code, level)) > 0 }

func (s *Site) ownersWhoRun(code Code, level int) []string {
	if s.Poll.Level() < level {
		return nil
	}
	owners := []string{""} // whom only rules without owners allow
	for i := range s.Poll.Accepts {
		if rule := &s.Poll.Accepts[i]; rule.Definition == "" || rule.Definition == code.Definition {
			owners = append(owners, rule.Owners...)
		}
	}
	return slices.DeleteFunc(owners, func(owner string) bool { return !s.Allows(code, owner) })
}
