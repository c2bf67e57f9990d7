package sitestatus

import (
	"slices"

	"consort/coordinator/definitions"
	"consort/coordinator/shape"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

func versionOf(d *definition.Definition, digest string) shape.Version {
	code := shape.Code{Definition: d.Name, Version: d.Version, Digest: digest, Key: d.Key}
	return shape.Version{Code: code, Level: d.Level(), Lock: d.Lock}
}

// change sorts the sites by what a new version means for them.
type change struct {
	losing  []string // run the old version, and would not run the new one
	ready   []string // run the new one, and lose nothing
	unknown []string // this node does not know their policy
}

func (s *Service) compare(from, to shape.Version) (c change, err error) {
	all, err := s.cfg.Sites.Shared()
	for _, record := range all {
		switch site := (shape.Site{Name: record.Name, Poll: s.cfg.Sites.LastPoll(record.Name)}); {
		case record.EnrolledUs == 0 || record.RevokedUs > 0:
		case !showsPolicy(site.Poll):
			c.unknown = append(c.unknown, site.Name)
		case site.Loses(from, to):
			c.losing = append(c.losing, site.Name)
		case site.Runs(to):
			c.ready = append(c.ready, site.Name)
		}
	}
	return c, err
}

// LosingSites is a definitions.LosingSites. It also returns the sites whose policy this node does not know.
func (s *Service) LosingSites(current *definitions.Published, next *definition.Bundle) ([]string, error) {
	c, err := s.compare(versionOf(current.Definition, current.Record.Digest), versionOf(next.Definition, next.Digest))
	return slices.Sorted(slices.Values(append(c.losing, c.unknown...))), err
}

// showsPolicy reports whether a poll has the rules of its site. It lacks them if the agent cannot read its policy, and
// in a follower's copy of a very large poll.
func showsPolicy(poll *siteapi.PollRequest) bool {
	return poll != nil && (len(poll.Accepts) > 0 || poll.Boot != "" && poll.Problem == "")
}
