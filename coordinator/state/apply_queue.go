package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

const (
	// MaxPriority is the greatest priority of a job; the least one is -MaxPriority.
	MaxPriority = 10
	// MaxChosenSites is the greatest number of sites and tags that a job wants, and that it avoids.
	MaxChosenSites = 20

	maxFailedSites = 10
)

// queueJob puts a job into the queue. If it was there before, it gets its old place.
func (t *tx) queueJob(j *Job) {
	setPhase(j, uws.Queued)
	j.QueuedUs = t.now
	if j.PlaceUs == 0 {
		j.PlaceUs = t.now
	}
}

func checkPriority(priority int32) *command.Result {
	if priority < -MaxPriority || priority > MaxPriority {
		return refuse(command.Result_INVALID, "the priority must be %d to %d", -MaxPriority, MaxPriority)
	}
	return nil
}

func checkSiteChoice(p *command.SiteChoice) *command.Result {
	for _, names := range [][]string{p.GetWanted(), p.GetAvoided()} {
		if len(names) > MaxChosenSites {
			return refuse(command.Result_TOO_LARGE, "a job can list at most %d sites and tags to use, and the "+
				"same number to avoid", MaxChosenSites)
		}
		for _, name := range names {
			if !ids.ValidSite(name) {
				return refuse(command.Result_INVALID, "%.64q cannot be the name of a site or tag", name)
			}
		}
	}
	return nil
}

// putFirst puts a job before the jobs of all owners, or back to its place.
func (t *tx) putFirst(c *command.PutFirst) *command.Result {
	j := t.job(c.Id)
	switch {
	case j == nil || j.Deleted:
		return refuseNoJob(c.Id)
	case isFinal(j):
		return refuseJob(j, command.Result_ILLEGAL_PHASE, "a job that is %s has no place in the queue", j.Phase)
	case j.First == c.First:
		return jobResult(j)
	}
	before, after := j, proto.CloneOf(j)
	after.First = c.First
	t.saveJob(before, after)
	action := "put back"
	if c.First {
		action = "put first"
	}
	t.audit(&AuditEntry{Action: action, Kind: "job", Name: j.Id, User: j.Owner,
		Details: "of " + j.Definition + "@" + j.DefinitionVersion})
	return jobResult(after)
}

// IsFaultOfSite reports whether an attempt failed because of its site, so that another site may do better.
func IsFaultOfSite(c definition.Class) bool {
	return slices.Contains([]definition.Class{definition.ClassSiteTransient, definition.ClassSiteConfig,
		definition.ClassTransfer, definition.ClassLost}, c)
}

// FailureCode returns the code by which to treat the end of an attempt, also if its record has only a message.
func (a *Attempt) FailureCode() string { return siteapi.FailureCode(a.Code, a.Message, a.Site) }

// IsAboutJob reports whether an attempt failed because an input could not or may not be fetched, or because the job is
// over a limit of the site. For a single owner, that says nothing about the site.
func (a *Attempt) IsAboutJob() bool {
	class := definition.Class(a.Class)
	code := a.FailureCode()
	return IsOverLimit(class, code) || class == definition.ClassTransfer && isAboutInput(code)
}

// IsOverLimit reports whether a failure is a site's refusal of a job's size or input, which it would repeat.
func IsOverLimit(class definition.Class, code string) bool {
	switch class {
	case definition.ClassSiteConfig:
		return code == siteapi.FailureJobSize || isAboutInput(code)
	case definition.ClassSiteTransient:
		return code == siteapi.FailureJobSize || code == siteapi.FailureInputTooLarge
	}
	return false
}

func isAboutInput(code string) bool {
	return code == siteapi.FailureInput || code == siteapi.FailureInputTooLarge
}

// MayTryElsewhere reports whether a job that a site cannot take may go to another one without a retry. Each site has
// only one such chance, and so has to fit into FailedSites.
func (j *Job) MayTryElsewhere(site string) bool {
	return !slices.Contains(j.FailedSites, site) && len(j.FailedSites) < maxFailedSites
}

// addFailedSite adds a site as the newest. It drops the oldest of too many.
func addFailedSite(sites []string, name string) []string {
	sites = append(slices.DeleteFunc(sites, func(s string) bool { return s == name }), name)
	return sites[max(0, len(sites)-maxFailedSites):]
}
