package jobs

import (
	"fmt"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/coordinator/usage"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/siteapi"
)

// This file tells users about the longest run limit and the monthly core hours of their account. Package state lowers
// run limits, and package scheduler lets jobs wait for core hours.

// AccountRunLimit returns the longest run limit in seconds that an owner may have for a job of a definition, if that is
// less than the definition allows. Otherwise it is 0. wanted are the sites that the job asks for.
func (s *Service) AccountRunLimit(owner string, d *definition.Definition, wanted []string) int64 {
	greatest := s.cfg.Accounts.MaxRunSeconds(owner, wanted)
	if greatest >= seconds(d.Duration.Max) {
		return 0
	}
	return greatest
}

// Durations returns the default and the longest run limit of a definition for an owner.
func (s *Service) Durations(owner string, d *definition.Definition, wanted []string) definition.DurationRange {
	greatest := asDuration(s.AccountRunLimit(owner, d, wanted))
	if greatest == 0 {
		return d.Duration
	}
	return definition.DurationRange{Default: min(d.Duration.Default, greatest), Max: greatest}
}

func asDuration(seconds int64) config.Duration {
	return config.Duration(time.Duration(seconds) * time.Second)
}

// checkRunLimit returns what is wrong with the run limit of a request, and what the user should know about it.
func (s *Service) checkRunLimit(owner string, d *definition.Definition, r Request) (problems, doubts []definition.Problem) {
	var wanted []string
	if r.changed != nil {
		owner = r.changed.Owner
		wanted = r.changed.Spec.SiteChoice.GetWanted()
	}
	if r.Sites != nil {
		wanted = siteChoice(r.Values, nil).Wanted
	}
	say := func(format string, args ...any) []definition.Problem {
		return []definition.Problem{{Name: setting.RunLimitField, Why: fmt.Sprintf(format, args...)}}
	}
	whose := "for your account"
	if owner == "" {
		whose = "without a login"
	}
	if lapse := s.cfg.Guard.LapsedLimits(auth.OwnerOf(owner)); lapse != nil {
		whose += ". Your limits were higher as a member of a group, but " + lapse.Error()
	}

	asked, ofAccount := orZero(r.RunLimit), s.AccountRunLimit(owner, d, wanted)
	isLonger := ofAccount > 0 && asked > ofAccount
	isUnlimited := r.RunLimit != nil && asked == 0
	switch {
	case isLonger && !r.LowersRunLimit:
		return say("must be at most %s, the longest time limit %s", asDuration(ofAccount).Text(), whose), nil
	case isLonger, isUnlimited && ofAccount > 0:
		return nil, say("the job gets a time limit of %s, the longest %s", asDuration(ofAccount).Text(), whose)
	case asked > seconds(d.Duration.Max): // UWS lets a service lower it
		return nil, say("the job gets a time limit of %s, the maximum that the code allows", d.Duration.Max.Text())
	}

	ofAllParts := s.cfg.Accounts.MaxRunSeconds(owner, wanted)
	if c := d.Checkpoint; c != nil && ofAllParts > 0 && int64(c.Parts)*seconds(d.Duration.Max) > ofAllParts {
		return nil, say("all parts of the job together get at most %s, the longest time limit %s",
			asDuration(ofAllParts).Text(), whose)
	}
	return nil, nil
}

// loweredNotes says that the account of its owner has lowered the run limit of a job. A lowered default matters only
// when the job has reached it.
func (j *Job) loweredNotes() siteapi.Notes {
	asked := j.GetAskedRunLimitSeconds()
	isDefault := j.Definition != nil && asked == seconds(j.Definition.Duration.Default)
	if asked == 0 || isDefault && !j.OverRunLimit {
		return nil
	}
	return siteapi.Notes{{Text: fmt.Sprintf("the time limit was lowered from %s to %s, the longest that the job's "+
		"owner may have", asDuration(asked).Text(), asDuration(j.RunLimitSeconds).Text())}}
}

// checkMonthlyHours refuses to queue a job that could not start in this month. A job of an owner with a personal site
// may run there.
func (s *Service) checkMonthlyHours(owner string) error {
	if s.cfg.Accounts.MaxCoreMs(owner) == 0 || s.cfg.Accounts.HasSites(owner) {
		return nil
	}
	return s.cfg.State.View(func(v *state.View) error {
		h, err := v.MonthlyHours(s.cfg.Accounts, owner, state.MonthOf(s.cfg.WallClock()))
		if err != nil || !h.IsUsedUp() {
			return err
		}
		return fmt.Errorf("%w: %s", command.ErrOverLimit, usage.MonthlyBudget(h).Text)
	})
}
