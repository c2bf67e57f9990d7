package jobs

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file has all that the service does with the settings of package setting: check, store, change and show them.

// checkSettings returns what is wrong with the settings of a request of p.
func (s *Service) checkSettings(p auth.Principal, v setting.Values) []definition.Problem {
	var problems []definition.Problem
	add := func(name, format string, args ...any) {
		problems = append(problems, definition.Problem{Name: name, Why: fmt.Sprintf(format, args...)})
	}
	checkSites := func(field string, sites []string) {
		if len(sites) > state.MaxChosenSites {
			add(field, "can have at most %d values", state.MaxChosenSites)
			return
		}
		for _, name := range sites {
			if name != "" && !ids.ValidName(name) && !ids.ValidSite(name) {
				add(field, "%.64q cannot be the name of a site or tag", name)
			}
		}
	}

	label := orZero(v.Label)
	if utf8.RuneCountInString(label) > setting.MaxLabel || !uws.LegalXML(label) || strings.ContainsFunc(label, unicode.IsControl) {
		add(setting.LabelField, "must be text of at most %d characters, without control characters", setting.MaxLabel)
	}
	if v.Destroy != nil && !v.Destroy.After(s.cfg.WallClock()) {
		add(setting.DestroyField, "%s lies in the past", v.Destroy.UTC().Format(time.RFC3339))
	}
	if limit := orZero(v.RunLimit); limit < 0 || limit > 1<<31-1 {
		add(setting.RunLimitField, "must be 0 to 2147483647 seconds")
	}
	if why := s.NotifyProblem(p, orZero(v.Notify)); why != "" {
		add(setting.NotifyField, "%s", why)
	}
	if priority := orZero(v.Priority); priority < -state.MaxPriority || priority > state.MaxPriority {
		add(setting.PriorityField, "must be a whole number from %d to %d", -state.MaxPriority, state.MaxPriority)
	}
	checkSites(setting.SiteField, v.Sites)
	checkSites(setting.AvoidSiteField, v.AvoidSites)
	return problems
}

// NotifyProblem returns why p cannot get notices of a kind, or "" if it can.
func (s *Service) NotifyProblem(p auth.Principal, notify string) string {
	if notify == "" {
		return ""
	}
	return s.cfg.Notices.Problem(p.Owner(), notify)
}

// setSettings puts settings into the command that creates a job.
func setSettings(body *command.CreateJob, v setting.Values) {
	body.Label, body.Notify, body.Priority = orZero(v.Label), orZero(v.Notify), orZero(v.Priority)
	body.SiteChoice, body.MoreMemory = siteChoice(v, nil), v.MoreMemory
	if v.RunLimit != nil {
		body.RunLimitSeconds = *v.RunLimit
	}
	if v.Destroy != nil {
		body.DestructionUs = v.Destroy.UnixMicro()
	}
}

// changeSettings puts settings into the command that changes the job j.
func changeSettings(body *command.UpdateJob, v setting.Values, j *Job) {
	body.Label, body.RunLimitSeconds, body.Notify, body.Priority = v.Label, v.RunLimit, v.Notify, v.Priority
	body.SiteChoice, body.MoreMemory = siteChoice(v, j.Spec.SiteChoice), v.MoreMemory
	if v.Destroy != nil {
		body.DestructionUs = new(v.Destroy.UnixMicro())
	}
}

// KnownRunLimit returns the run limit in seconds as users see it. It is 0 also if Slurm chooses the limit.
func (j *Job) KnownRunLimit() int64 {
	if j.RunLimitSeconds == j.MaxRunLimitSeconds && j.Definition != nil && j.Definition.IsLeftToSlurm() {
		return 0
	}
	return j.RunLimitSeconds
}

// showSettings puts the settings of the job into its view.
func (j *Job) showSettings(view *userapi.Job) {
	view.Label, view.RunLimitSeconds, view.Notify, view.Priority = j.Label, j.KnownRunLimit(), j.Notify, j.Priority
	view.Sites, view.AvoidSites = j.Spec.SiteChoice.GetWanted(), j.Spec.SiteChoice.GetAvoided()
	view.MoreMemory, view.AskedRunLimitSeconds = j.Spec.MoreMemory, j.AskedRunLimitSeconds
	view.After = AfterTexts(j.Spec.After)
	if j.DestructionUs != 0 {
		view.Destruction = time.UnixMicro(j.DestructionUs).UTC()
	}
}

// siteChoice returns where a job runs after a request, nil if the request does not change that. An empty name only
// removes the old ones.
func siteChoice(v setting.Values, old *command.SiteChoice) *command.SiteChoice {
	if v.Sites == nil && v.AvoidSites == nil {
		return nil
	}
	names := func(given, old []string) []string {
		if given == nil {
			return old
		}
		return slices.DeleteFunc(slices.Clone(given), func(name string) bool { return name == "" })
	}
	return &command.SiteChoice{
		Wanted: names(v.Sites, old.GetWanted()), Avoided: names(v.AvoidSites, old.GetAvoided()),
	}
}
