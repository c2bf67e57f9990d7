package sitestatus

import (
	"cmp"

	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/shape"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// Installations returns what the sites have made of the packages of a version. Only its authors get that, because the
// jobs that began an installation may be those of other users.
func (s *Service) Installations(p auth.Principal, published *definitions.Published) ([]userapi.Installation, error) {
	v := versionOf(published.Definition, published.Record.Digest)
	if v.Lock == nil || s.cfg.Definitions.AllowChange(p, v.Definition) != nil {
		return nil, nil
	}
	var all []userapi.Installation
	sites, err := s.cfg.Sites.Shared()
	for _, record := range sites {
		site := shape.Site{Name: record.Name, Poll: s.cfg.Sites.LastPoll(record.Name)}
		if site.Poll == nil || record.RevokedUs > 0 || !site.Runs(shape.Version{Code: v.Code}) {
			continue
		}
		e := site.Poll.EnvironmentOf(v.Lock)
		found := userapi.Installation{
			Site: site.Name, State: cmp.Or(usertext.Clip(e.State, 20), "absent"),
			Log: usertext.Clip(e.Log, siteapi.MaxInstallLogEnd),
		}
		if site.Poll.Level() < v.Level {
			found.State, found.Reason = "refused", "it needs a newer consort-agent"
		} else if why := site.Poll.Packages.Refusal(v.Lock); why != "" {
			found.State, found.Reason = "refused", why
		}
		all = append(all, found)
	}
	return all, err
}
