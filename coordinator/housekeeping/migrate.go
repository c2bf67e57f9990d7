package housekeeping

import (
	"context"
	"maps"
	"slices"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// A site that has not reported its policy by the end of the migration has lateTime to do so. Its polls cause no event.
const (
	lateTime = 30 * 24 * time.Hour
	lateGap  = 10 * time.Second
)

// migrate converts the records after the rise to command.LevelSecondRelease. Sites keep the drafts and restricted
// codes that their policies allow, so the end waits until all sites have reported, or had the time to.
func (h *Housekeeper) migrate(ctx context.Context, now time.Time, next *earliest) error {
	step, awaited, beganUs, err := h.readMigration()
	isFinished := step == state.Migration_FINISHED
	if err != nil || isFinished && (len(awaited) == 0 || now.Sub(time.UnixMicro(beganUs)) > lateTime) {
		return err
	}

	polls := maps.Collect(h.cfg.Presence.Online())
	maps.DeleteFunc(polls, func(site string, p *siteapi.PollRequest) bool {
		return !slices.Contains(awaited, site) || p.Problem != "" && len(p.Accepts) == 0 // it cannot read its policy
	})
	if err := h.grantOldCodes(ctx, polls, beganUs); err != nil {
		return err
	}
	late := slices.DeleteFunc(awaited, func(site string) bool { return polls[site] != nil })
	finish := isFinished || len(late) == 0 || h.dates.sinceTermBegan() >= h.cfg.ReportTime
	if !finish {
		next.add(now.Add(time.Second))
	} else if len(late) > 0 {
		next.add(now.Add(lateGap))
	}
	if step == state.Migration_CONVERTED && !finish || isFinished && len(polls) == 0 {
		return nil
	}
	return h.repeat(ctx, &command.Migrate{Finish: finish, LateSites: late})
}

// countStoredUse adds the stored jobs to the sums of use, after the level has risen to command.LevelSecondRelease.
func (h *Housekeeper) countStoredUse(ctx context.Context, _ time.Time, _ *earliest) error {
	var counting bool
	err := h.cfg.State.View(func(v *state.View) (err error) {
		counting, err = v.HasUncountedUse()
		return err
	})
	if err != nil || !counting {
		return err
	}
	return h.repeat(ctx, &command.CountStoredUse{})
}

// readMigration returns the step of the migration, the sites whose policies it needs, and when it began.
func (h *Housekeeper) readMigration() (step state.Migration_Step, awaited []string, beganUs int64, err error) {
	err = h.cfg.State.View(func(v *state.View) (err error) {
		if step, err = v.MigrationStep(); err == nil {
			awaited, beganUs, err = v.LateSites()
		}
		if err != nil || step == state.Migration_FINISHED {
			return err
		}
		sites, err := v.Sites()
		for _, s := range sites {
			if s.Owner == "" && s.EnrolledUs > 0 && s.RevokedUs == 0 {
				awaited = append(awaited, s.Name)
			}
		}
		return err
	})
	return step, awaited, beganUs, err
}

// grantOldCodes gives sites access to the versions from before the migration that their policies allow.
func (h *Housekeeper) grantOldCodes(ctx context.Context, polls map[string]*siteapi.PollRequest, beganUs int64) error {
	if len(polls) == 0 {
		return nil
	}
	var versions []*state.Definition
	err := h.cfg.State.View(func(v *state.View) (err error) {
		versions, err = v.AllDefinitionVersions()
		return err
	})
	if err != nil {
		return err
	}
	versions = slices.DeleteFunc(versions, func(d *state.Definition) bool { return d.PublishedUs > beganUs })
	for _, grant := range h.grantsFor(polls, versions) {
		if err := command.DoIfCurrent(ctx, h.cfg.Log, grant); err != nil {
			return err
		}
	}
	return nil
}

// grantsFor returns the grants that sites lack for the versions that their policies allow.
func (h *Housekeeper) grantsFor(
	polls map[string]*siteapi.PollRequest, versions []*state.Definition,
) (grants []*command.GrantSites) {
	for site, poll := range polls {
		granted := map[string]bool{}
		for _, d := range versions {
			allows := func(r siteapi.AcceptRule) bool {
				return (r.Definition == "" || r.Definition == d.Name) && (r.Drafts || !d.IsDraft())
			}
			if !granted[d.Name] && slices.ContainsFunc(poll.Accepts, allows) &&
				!h.cfg.State.Accounts().SiteMayRead(site, d.Name, d.Version) {
				granted[d.Name] = true
				grants = append(grants, &command.GrantSites{Name: d.Name, Add: []string{site}})
			}
		}
	}
	return grants
}
