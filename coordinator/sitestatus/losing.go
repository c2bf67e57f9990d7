package sitestatus

import (
	"consort/coordinator/definitions"
	"consort/coordinator/shape"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// LosingSites is a definitions.LosingSites. It also returns the sites whose policy this node does not know.
func (s *Service) LosingSites(current *definitions.Published, next *definition.Bundle) (names []string, err error) {
	all, err := s.cfg.Sites.All()
	r, d := current.Record, next.Definition
	from := shape.Code{Definition: r.Name, Version: r.Version, Digest: r.Digest}
	to := shape.Code{Definition: d.Name, Version: d.Version, Digest: next.Digest}

	for _, record := range all {
		if record.EnrolledUs == 0 || record.RevokedUs > 0 {
			continue
		}
		site := shape.Site{Name: record.Name, Poll: s.cfg.Sites.LastPoll(record.Name)}
		if !showsPolicy(site.Poll) || site.Loses(from, to, current.Definition.Level(), d.Level()) {
			names = append(names, site.Name)
		}
	}
	return names, err
}

// showsPolicy reports whether a poll has the rules of its site. It lacks them if the agent cannot read its policy, and
// in a follower's copy of a very large poll.
func showsPolicy(poll *siteapi.PollRequest) bool {
	return poll != nil && (len(poll.Accepts) > 0 || poll.Boot != "" && poll.Problem == "")
}
