package state

import (
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/shared/config"
	"consort/shared/ids"
)

// An owner can have a longest run limit. The state lowers the limit of a job when the job is created, when a draft is
// run, and when its limit is changed, so that no way to make a job is left out. Package jobs refuses a longer limit
// beforehand, where the interface allows that.

// longestRunLimit is that of any definition, in seconds.
const longestRunLimit = 366 * 24 * 3600

func durationText(seconds int64) string {
	return config.Duration(time.Duration(seconds) * time.Second).Text()
}

// IsOnlyPersonal reports whether a job that wants these sites can run only at personal sites. Such a job takes nothing
// from other users, so the limits of time and core hours do not apply to it.
func IsOnlyPersonal(wanted []string) bool {
	isShared := func(site string) bool { return !ids.IsPersonal(site) }
	return len(wanted) > 0 && !slices.ContainsFunc(wanted, isShared)
}

func (l ownerLimits) runSecondsAt(wanted []string) int64 {
	if IsOnlyPersonal(wanted) {
		return 0
	}
	return l.runSeconds
}

// MaxRunSeconds returns the longest run limit that an owner may have for a job that wants some sites, or any site. 0
// is no limit.
func (a *Accounts) MaxRunSeconds(owner string, wanted []string) int64 {
	return a.allLimitsOf(owner).runSecondsAt(wanted)
}

// allowedRunLimit returns the run limit that a job gets if it asks for some seconds.
func (t *tx) allowedRunLimit(j *Job, sites *command.SiteChoice, seconds int64) int64 {
	trial := &Job{Owner: j.Owner, MaxRunLimitSeconds: j.MaxRunLimitSeconds}
	t.setRunLimit(trial, sites, seconds)
	return trial.RunLimitSeconds
}

// setRunLimit gives a job a run limit, as far as its definition and the limit of its owner allow.
func (t *tx) setRunLimit(j *Job, sites *command.SiteChoice, seconds int64) {
	j.RunLimitSeconds, j.AskedRunLimitSeconds = clampRunLimit(seconds, j), 0
	t.lowerRunLimit(j, sites)
}

// lowerRunLimit applies the present limit of its owner to a job.
func (t *tx) lowerRunLimit(j *Job, sites *command.SiteChoice) {
	greatest := t.allLimitsOf(j.Owner).runSecondsAt(sites.GetWanted())
	if greatest == 0 || j.RunLimitSeconds > 0 && j.RunLimitSeconds <= greatest {
		return
	}
	j.AskedRunLimitSeconds = max(j.AskedRunLimitSeconds, j.RunLimitSeconds)
	j.RunLimitSeconds = greatest
}

// limitOfAllParts returns the longest run limit of the owner if a further part of a script could exceed it, or 0.
// Each part of a script has the job's whole run limit.
func (t *tx) limitOfAllParts(j *Job, a *Attempt) int64 {
	if !j.continuesScript() {
		return 0
	}
	greatest := t.allLimitsOf(j.Owner).runSecondsAt([]string{a.Site})
	if j.StoppedPartsMs/1000+j.RunLimitSeconds <= greatest {
		return 0
	}
	return greatest
}
