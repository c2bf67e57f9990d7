package sites

import (
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// records are the records of all sites, at a version of the state's sites.
type records struct {
	version uint64
	all     []*state.Site
}

// All returns every site by name, as this node knows them. Neither the list nor the records may be changed.
func (s *Service) All() ([]*state.Site, error) {
	version := s.cfg.State.SitesVersion()
	if known := s.records.Load(); known != nil && known.version == version {
		return known.all, nil
	}
	read := &records{version: version}
	err := s.cfg.State.View(func(v *state.View) (err error) {
		read.all, err = v.Sites()
		return err
	})
	if err != nil {
		return nil, err
	}
	s.records.Store(read)
	return read.all, nil
}

// Shared is All without the personal sites.
func (s *Service) Shared() ([]*state.Site, error) {
	all, err := s.All()
	return slices.DeleteFunc(slices.Clone(all), func(r *state.Site) bool { return r.Owner != "" }), err
}

// Shows reports whether p may read the downtimes and tests of a site: p may use it, or looks after it.
func (s *Service) Shows(p auth.Principal, site *state.Site) bool {
	return s.cfg.Guard.Allow(p, auth.UseSite, auth.Site(site.Name)) == nil || s.SeesWeaknesses(p, site.Name)
}

// LastPoll returns a copy of the newest poll of a site, also if it is offline. It is nil if this process knows none.
func (s *Service) LastPoll(name string) *siteapi.PollRequest {
	p := s.cfg.Presence
	p.mu.Lock()
	defer p.mu.Unlock()
	if st := p.sites[name]; st != nil {
		return new(*st.answers())
	}
	return nil
}

// AnyRunsTests reports whether the newest poll of some site agrees to test jobs.
func (s *Service) AnyRunsTests() bool {
	p := s.cfg.Presence
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, st := range p.sites {
		if st.poll.Tests != "" {
			return true
		}
	}
	return false
}
