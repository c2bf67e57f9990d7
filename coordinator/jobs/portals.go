package jobs

import (
	"consort/coordinator/auth"
	"consort/coordinator/command"
)

// PortalsOf returns what a request of p adds to the portals of a job: it gets only the credentials that these may use.
// Below the feature level for that, the consent page says that portals can use all credentials.
func (s *Service) PortalsOf(p auth.Principal) []string {
	if p.Portal == "" || s.cfg.State.Level() < command.LevelThirdRelease {
		return nil
	}
	return []string{p.Portal}
}
