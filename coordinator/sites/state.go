package sites

import (
	"time"

	"consort/coordinator/state"
	"consort/shared/userapi"
)

// State returns the state of a site, one of userapi.SiteOnline and the following. Pages, the command line and the API
// all show this state. Only a site that is online takes jobs.
func (p *Presence) State(site *state.Site, now time.Time) string {
	switch {
	case site.RevokedUs > 0:
		return userapi.SiteRevoked
	case site.EnrolledUs == 0:
		return userapi.SiteInvited
	case site.DowntimeAt(now.UnixMicro()) != nil:
		return userapi.SiteDowntime
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	st := p.sites[site.Name]
	if st == nil || !p.online(st) {
		return userapi.SiteOffline
	}
	if poll := st.answers(); site.ClosedUs > 0 || poll.Drain || poll.Problem != "" {
		return userapi.SitePaused
	}
	return userapi.SiteOnline
}

// State is Presence.State.
func (s *Service) State(site *state.Site, now time.Time) string {
	return s.cfg.Presence.State(site, now)
}
